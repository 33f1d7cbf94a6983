"""Decide which settings of Consul come from this package, and in which of its two layers they are.

``below`` is given to Consul before the administrator's own files: the values that the package was built with, which any
file of the administrator overrides. ``above`` is given after them: what a line of /etc/default/consul-docker-host sets,
and the addresses that must hold both theirs and ours. Consul takes the last value of a key, and appends lists:
https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file

A pre-existing Consul keeps its identity: from ``below`` it gets only our address.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any, NamedTuple

from host_program import state
from host_program.consul import access, advertise, disposable, private_api
from host_program.consul.advertise import join_addresses
from host_program.consul.config import agent_config
from host_program.consul.config.agent_config import EVERYWHERE, LOOPBACK, AgentConfig
from host_program.consul.rendering import recursors
from host_program.settings import LIBRARY, Host
from host_program.system.files import read_text

Document = dict[str, Any]

# Where dnsmasq answers at our address.
DNSMASQ_PORT = 53
SERVER_KEYS = ("server", "bootstrap", "bootstrap_expect")
# The only source of go-sockaddr's templates that yields link-local addresses, such as ours:
# https://pkg.go.dev/github.com/hashicorp/go-sockaddr/template
SOURCE = re.compile(r"\bGetAllInterfaces\b")
# The servers push changes of services and nodes to the cache. Only prepared queries expire, and without an age they
# would be kept for days. An age below the time of one look-up would never be met.
CACHE = {"use_cache": True, "cache_max_age": "10ms"}
# With one of these set to false the agent gets no cache. A cache always reads stale data; without streaming,
# concurrent queries shuffle one shared list, which loses instances.
CACHE_NEEDS = ("dns_config.allow_stale", "use_streaming_backend", "rpc.enable_streaming")


class Layers(NamedTuple):
    """The documents of both layers, by layer and file name without suffix."""

    below: dict[str, Document]
    above: dict[str, Document]


class Facts(NamedTuple):
    """What the layers depend on, besides the settings.

    ``is_closed``: no container reached the pre-existing Consul. ``shipped`` are the package's files for this agent, and
    ``merged`` the administrator's values over theirs.
    """

    theirs: AgentConfig
    is_existing: bool
    is_closed: bool
    shipped: dict[str, Document]
    merged: dict[str, Any]
    address: advertise.Address
    recursors: list[str]


def observe(host: Host, theirs: AgentConfig, *, mode: str = "render") -> Facts:
    """Gather the facts for a rendering in this mode."""
    is_existing = state.EXISTING_CONSUL.exists(host)
    is_closed = state.CLOSED_BEFORE.exists(host) or (is_existing and access.is_found_closed(host, theirs))
    shipped = {name: _shipped(host, name) for name in (("client",) if is_existing else ("agent", "client", "extra"))}
    merged = agent_config.values_of(shipped.get("agent", {})) | agent_config.values_of(shipped.get("extra", {}))
    merged.update(theirs.given)
    # A file that cannot be read may contradict an address, and an agent with a wrong one leaves its cluster.
    is_cautious = is_existing or bool(theirs.faults)
    address = advertise.observe(host, theirs.given, is_cautious=is_cautious, mode=mode)
    servers = [] if is_cautious else recursors.choose(host, merged)
    return Facts(theirs, is_existing, is_closed, shipped, merged, address, servers)


def decide(host: Host, theirs: AgentConfig) -> Layers:
    """Observe the host and return its layers."""
    return documents(host, observe(host, theirs))


def documents(host: Host, facts: Facts) -> Layers:
    """Return the documents without secrets of both layers; this reads nothing."""
    given, level = facts.theirs.given, access.level_for(host, is_closed=facts.is_closed)
    below, above = {**facts.shipped, "address": facts.address.document}, _above(host, given, facts.address)
    if "CONSUL_ACCESS" in host.lines or not facts.is_existing:
        layer = above if "CONSUL_ACCESS" in host.lines else below
        layer["access"] = access.document(host, facts.theirs, facts.merged, level)
    if not facts.is_existing:
        is_server = _is_server(host, given)
        # Our drop-in restarts Consul with SIGINT, and stops it with SIGTERM, at which a client still leaves its
        # cluster. A server leaves at neither.
        if not is_server and not (
            facts.theirs.unit.is_stopped_by_interrupt or "skip_leave_on_interrupt" in facts.merged
        ):
            below["signals"] = {"skip_leave_on_interrupt": True}
        # Also beside a file that cannot be read: it overrides these values, and may be gone when Consul reads them.
        below["host"] = _host_below(host, given)
        # But such a file may have any of the keys that rule these out.
        if not facts.theirs.faults:
            below["dns"] = _dns(host, facts, is_server=is_server)
        # Whoever asks a server's gRPC port is given private keys, if ACLs are off. No other host reaches it, because
        # it follows client_addr, which has only our address beside this one. An agent that is not a server has no
        # such port unless a file names it.
        if level != access.FULL:
            names = ("grpc", "grpc_tls") if is_server or "ports.grpc_tls" in given else ("grpc",)
            below["grpc"] = {"addresses": dict.fromkeys(names, LOOPBACK)}
        servers = join_addresses(host.built_in.keys["RETRY_JOIN"].value)
        if servers and "RETRY_JOIN" not in host.lines and not given.get("retry_join"):
            below["join"] = {"retry_join": servers}
        # Until the token has brought the gossip key, the agent could only join an unencrypted cluster.
        if host.awaits_join and not is_server and not host.values["GOSSIP_KEY_FILE"]:
            below["join"] = {}
            above.pop("join", None)
    if _is_disposable(host, facts):
        layer = above if disposable.KEY in host.lines else below
        layer["disposable"] = {disposable.SETTING: disposable.TIMEOUT}
    return Layers({name: document for name, document in below.items() if document}, above)


def _is_server(host: Host, given: Mapping[str, Any]) -> bool:
    if "ROLE" in host.lines or not any(key in given for key in SERVER_KEYS):
        return host.values["ROLE"] == "server"
    return bool(given.get("server"))


def _is_disposable(host: Host, facts: Facts) -> bool:
    if host.values[disposable.KEY] != "yes" or (facts.is_existing and disposable.KEY not in host.lines):
        return False
    # A file that cannot be read may make it a server, which would not start.
    is_role_known = "ROLE" in host.lines or not facts.theirs.faults
    return is_role_known and not _is_server(host, facts.theirs.given)


def _shipped(host: Host, name: str) -> Document:
    document: Document = json.loads(read_text(host.path(f"{LIBRARY}/templates/consul.d/{name}.json")) or "{}")
    return document


def _host_below(host: Host, given: Mapping[str, Any]) -> Document:
    """Return the built-in values of what differs between hosts, except where a line sets it."""
    built_in = {name: key.value for name, key in host.built_in.keys.items() if name not in host.lines}
    document: Document = {}
    if "DATACENTER" in built_in:
        document["datacenter"] = built_in["DATACENTER"]
    if built_in.get("NODE_NAME"):
        document["node_name"] = built_in["NODE_NAME"]
    # A number of servers contradicts a client, and the key "bootstrap".
    if not any(key in given for key in SERVER_KEYS):
        if "ROLE" in built_in:
            document["server"] = built_in["ROLE"] == "server"
        servers = int(built_in.get("BOOTSTRAP_EXPECT") or 0)
        if servers and host.values["ROLE"] == "server":
            document["bootstrap_expect"] = servers
    return document


def _above(host: Host, given: Mapping[str, Any], chosen: advertise.Address) -> dict[str, Document]:
    document: Document = {
        key: without_ours(host, str(given[key]))
        for key in agent_config.OWN_ADDRESSES
        if SOURCE.search(str(given.get(key) or ""))
    }
    if "DATACENTER" in host.lines:
        document["datacenter"] = host.values["DATACENTER"]
    if "NODE_NAME" in host.lines and host.values["NODE_NAME"]:
        document["node_name"] = host.values["NODE_NAME"]
    # An agent in a container gets a selected address from its script.
    if advertise.is_by_line(host) and (address := host.fixed_address or chosen.document.get("bind_addr")):
        document["bind_addr"] = address
        # Theirs would contradict the line: it is the address at which other hosts reach this one.
        if "advertise_addr" in given:
            document["advertise_addr"] = address
    document.update(_role(host, given))
    above = {"host": document} if document else {}
    servers = join_addresses(host.values["RETRY_JOIN"]) if "RETRY_JOIN" in host.lines else []
    if servers:
        above["join"] = {"retry_join": servers}
    if "ACL" in host.lines:
        above["acl"] = acl_settings(host.values["ACL"])
    if union := listeners(host, given):
        above["listeners"] = union
    return above


def _role(host: Host, given: Mapping[str, Any]) -> Document:
    if "ROLE" not in host.lines and "BOOTSTRAP_EXPECT" not in host.lines:
        return {}
    is_server = host.values["ROLE"] == "server" if "ROLE" in host.lines else bool(given.get("server"))
    document: Document = {"server": is_server} if "ROLE" in host.lines else {}
    servers = int(host.values["BOOTSTRAP_EXPECT"] or 0) if "BOOTSTRAP_EXPECT" in host.lines else 0
    if is_server and servers:
        document["bootstrap_expect"] = servers
        if given.get("bootstrap"):
            document["bootstrap"] = False
    elif not is_server and "ROLE" in host.lines:
        # Consul refuses a client that has these.
        if given.get("bootstrap"):
            document["bootstrap"] = False
        if given.get("bootstrap_expect"):
            document["bootstrap_expect"] = 0
    return document


def listeners(host: Host, given: Mapping[str, Any]) -> Document:
    """Return their listening addresses with ours added; empty where ours is included already.

    Consul's DNS at port 53 leaves our address to dnsmasq, because the second of two programs could not start. A value
    may be a template of go-sockaddr, so the texts are joined and not parsed. A private API stays as it is, unless a
    line opens it: see private_api.py.
    """
    document: Document = {}
    if "client_addr" in given and not _includes(host, str(given["client_addr"])):
        document["client_addr"] = _with_ours(host, str(given["client_addr"]))
    addresses = {
        name: _with_ours(host, str(given[f"addresses.{name}"]))
        for name in ("http", "dns")
        if given.get(f"addresses.{name}") and not _includes(host, str(given[f"addresses.{name}"]))
    }
    if private_api.is_private(given) and not private_api.is_opened(host, given):
        addresses.pop("http", None)
    if given.get("ports.dns") == DNSMASQ_PORT:
        own = str(given.get("addresses.dns") or given.get("client_addr") or LOOPBACK)
        if not EVERYWHERE.intersection(own.split()):
            addresses["dns"] = _only_theirs(host, own)
    if addresses:
        document["addresses"] = addresses
    # Whoever asks at our address on this host has it as well, and wrote from 127.0.0.1 before. Consul joins both lists.
    if given.get("http_config.allow_write_http_from"):
        document["http_config"] = {"allow_write_http_from": [f"{host.built_in.address}/32"]}
    return document


def our_address_template(host: Host) -> str:
    """Return the template that yields our address, or nothing while no interface has it."""
    pattern = _pattern(host)
    return f'{{{{ GetAllInterfaces | include "address" "{pattern}" | unique "address" | join "address" " " }}}}'


def without_ours(host: Host, text: str) -> str:
    """Return a template that yields what it yielded before any interface had our address."""
    return SOURCE.sub(f'(GetAllInterfaces | exclude "address" "{_pattern(host)}")', text)


def _with_ours(host: Host, text: str) -> str:
    """Return their addresses and ours, but ours only once, because Consul cannot bind an address twice."""
    return f"{without_ours(host, text)} {our_address_template(host)}".strip()


def _only_theirs(host: Host, text: str) -> str:
    """Return their addresses without ours; without any, Consul would listen at those for all clients."""
    words = re.sub(rf"(?<!\S){re.escape(host.built_in.address)}(?!\S)", "", text)
    return without_ours(host, words).strip() or LOOPBACK


def _pattern(host: Host) -> str:
    """Return the regular expression of our address for a template, in which a backslash would need another one."""
    return f"^{re.escape(host.built_in.address)}$".replace("\\.", "[.]")


def _includes(host: Host, value: str) -> bool:
    words = set(value.split())
    return bool(words & EVERYWHERE) or host.built_in.address in words


def acl_settings(policy: str) -> Document:
    """Return the settings of an ACL policy."""
    return {"acl": {"enabled": False}} if policy == "off" else {"acl": {"enabled": True, "default_policy": policy}}


def _dns(host: Host, facts: Facts, *, is_server: bool) -> Document:
    """Return the agent's cache and its recursors.

    https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/dns
    """
    # A server has the catalogue itself.
    cache = {"dns_config": CACHE} if not is_server and _may_cache(host, facts.merged) else {}
    return {**cache, "recursors": facts.recursors} if facts.recursors else cache


def _may_cache(host: Host, given: Mapping[str, Any]) -> bool:
    # Without servers a query waits for the cache, instead of failing at once.
    has_servers = bool(host.member or host.values["RETRY_JOIN"] or given.get("retry_join"))
    # Each name in the cache takes memory on the servers, which containers that get only DNS must not fill.
    is_trusting = host.values["CONSUL_ACCESS"] != access.NAMES_ONLY
    return has_servers and is_trusting and not any(given.get(key) is False for key in CACHE_NEEDS)
