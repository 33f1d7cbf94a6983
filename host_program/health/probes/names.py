"""Ask for names: from dnsmasq, by the host's own resolver, and by the variable for Consul's address."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import partial
from types import MappingProxyType
from typing import NamedTuple

from host_program import state
from host_program.consul.rendering import upstream_fallback
from host_program.dns import blockers, dnsmasq_conf, mode, order, plan, resolv_conf
from host_program.dns.dnsmasq_conf import ARGUMENTS, Option
from host_program.dns.port53 import STUBS
from host_program.firewall import firewall_block
from host_program.settings import APPLY, SET, Host
from host_program.system import dns_client
from host_program.system.dns_client import Reply
from host_program.system.files import read_text
from host_program.system.process import have, run
from host_program.system.threads import start_thread

# pam_env accepts lines as for a shell: https://man7.org/linux/man-pages/man8/pam_env.8.html
VARIABLE = re.compile(r"^[ \t]*(?:export[ \t]+)?CONSUL_HTTP_ADDR=", re.MULTILINE)


class Dnsmasq(NamedTuple):
    """Whether dnsmasq is installed, its reply for Consul's ``name``, whether it answers, and the mistake in its files.

    ``limits`` are the texts why it cannot serve the host itself, by their kinds: see dns/blockers.py.
    """

    has_command: bool
    name: str
    reply: Reply | None
    is_answering: bool
    invalid: str
    limits: dict[str, str]
    options: tuple[Option, ...] = ()
    version: str = ""

    @property
    def is_finding(self) -> bool:
        """Whether the reply has Consul's name, also if another program at the address has sent it."""
        return self.reply is not None and self.reply.is_known


class Upstreams(NamedTuple):
    """The servers that dnsmasq asks for outside names, and the code of an answer from them (None: no answer).

    ``forwarded`` has those that it asks through the forwarder, each with whether it answers.
    """

    servers: tuple[str, ...]
    code: int | None
    forwarded: Mapping[str, bool] = MappingProxyType({})

    @property
    def is_resolved(self) -> bool:
        """Whether all of them are systemd-resolved, which may ask dnsmasq again."""
        return bool(self.servers) and set(self.servers).issubset(STUBS)


class Resolver(NamedTuple):
    """How the host's resolver uses dnsmasq, and whether the host finds Consul by name (None: not asked).

    ``bypass`` is the server that programs ask first although systemd-resolved manages the file; empty if they ask it.
    """

    way: str
    owner: mode.Owner
    decision: mode.Decision
    is_finding: bool | None
    bypass: str


def name_to_ask(host: Host, name: str, port: int, *, has_cache: bool) -> str:
    """Return the name of Consul's servers, or that of a node if the agent cannot read the catalogue.

    An agent with a cache then lets a query for a service wait for seconds, while one for a node fails at once.
    """
    if not has_cache or upstream_fallback.are_used(host):
        return name
    node = name.replace(".service.", ".node.", 1)
    reply = dns_client.ask(host.built_in.address, port, node)
    return node if reply and reply.code == dns_client.SERVER_FAILURE else name


def probe_dnsmasq(host: Host, name: str) -> Dnsmasq:
    """Ask dnsmasq, for Consul's name unless it is empty, and run its own test of its files."""
    has_command = have("dnsmasq")
    reply, is_answering = ask(host, name)
    options = tuple(dnsmasq_conf.read(host))
    invalid = _invalid(host, options) if has_command else ""
    version = dns_client.ask_dnsmasq_for_version(host.built_in.address) if reply else ""
    return Dnsmasq(has_command, name, reply, is_answering, invalid, limits(host), options, version)


def limits(host: Host) -> dict[str, str]:
    """Return why dnsmasq cannot serve the host itself, as its start has recorded it."""
    return blockers.by_kind(blockers.recorded(host))


def ask(host: Host, name: str) -> tuple[Reply | None, bool]:
    """Ask port 53 at our address for a name, and without an answer for one of dnsmasq's own names."""
    address = host.built_in.address
    reply = dns_client.resolve(address, 53, name) if name else None
    return reply, reply is not None or dns_client.ask_dnsmasq(address, "cachesize") is not None


def probe_upstreams(host: Host, dnsmasq: Dnsmasq) -> Upstreams | None:
    """Ask dnsmasq for its servers and, through them, for the root, which every site's server answers in some way.

    A repeated question makes dnsmasq ask all its servers. Some servers answer only questions for addresses.
    """
    if not dnsmasq.is_answering:
        return None
    address = host.built_in.address
    listed = dns_client.ask_dnsmasq_for_servers(address)
    forwarded = list_forwarded(host, listed)
    outside = outside_servers(host, listed, forwarded)
    forwards = (option.value for option in dnsmasq.options if option.key == "server" and option.domains)
    of_domains = {value.rpartition("/")[2].removesuffix("#53") for value in forwards}
    servers = tuple(server for server in outside if server in forwarded or server not in of_domains) or outside
    asked = {server: start_thread(partial(_is_answering, server)) for server in forwarded}
    address_future = start_thread(lambda: _ask_twice(address, dns_client.A))
    reply = _ask_twice(address, dns_client.NS)
    if reply is None or reply.code == dns_client.REFUSED:
        reply = address_future.result() or reply
    return Upstreams(servers, reply.code if reply else None, {server: each.result() for server, each in asked.items()})


def _is_answering(server: str) -> bool:
    address, _, port = server.partition("#")
    return dns_client.ask(address, int(port or 53), ".") is not None


def list_forwarded(host: Host, servers: tuple[str, ...]) -> list[str]:
    """Return the forwarder's servers, if it is among those that dnsmasq has listed."""
    return order.read(host).addresses if order.FORWARDER in servers else []


def outside_servers(host: Host, servers: tuple[str, ...], forwarded: list[str]) -> tuple[str, ...]:
    """Return the servers that dnsmasq has listed, without Consul, and with those of the forwarder in its place."""
    others = (each for each in servers if each != order.FORWARDER and not each.startswith(f"{host.built_in.address}#"))
    return tuple(dict.fromkeys(each.removesuffix("#53") for each in (*forwarded, *others)))


def _ask_twice(address: str, kind: int) -> Reply | None:
    return dns_client.ask(address, 53, ".", record_type=kind) or dns_client.ask(address, 53, ".", record_type=kind)


def unfit_remedy(host: Host, limits: dict[str, str]) -> str:
    """Return how to go on where resolv.conf is not changed because dnsmasq would answer less."""
    if not limits:
        return "systemctl unmask dnsmasq && consul-docker-host apply"
    if limits.keys() & {"off", "port", "held", "command"}:
        return 'fix "dnsmasq" first'
    if "servers" in limits:
        return f"{SET} UPSTREAMS=ADDRESSES"
    if limits.keys() & {"pods", "firewall", "lan"}:
        return _remedy_for_containers(host, limits)
    if "loop" in limits:
        return f"remove that line, then: {SET} UPSTREAMS=ADDRESSES (the servers of your network)"
    return f"remove that line, then: {APPLY}; or, if this host needs none of these answers, {_put_first(host)}"


def _remedy_for_containers(host: Host, limits: dict[str, str]) -> str:
    """Return how to go on where containers that get the servers of resolv.conf do not reach dnsmasq."""
    if "pods" in limits:
        return f"name {state.UPSTREAM_SERVERS} as the kubelet's resolvConf (k3s: resolv-conf), then: {APPLY}"
    if "firewall" in limits:
        return f"{firewall_block.remedy(host)}, then: {APPLY}"
    return f"start these containers with a server of their own (--dns), and {_put_first(host)}"


def _put_first(host: Host) -> str:
    return f"put nameserver {host.built_in.address} first in /etc/resolv.conf"


def probe_resolver(host: Host, name: str, *replies: Reply | None) -> Resolver:
    """Return the resolver's decision and, if Consul answers for its name, whether the host finds it."""
    seen, decision, *_ = plan.observe_resolver(host)
    is_known = any(reply and reply.is_known for reply in replies)
    is_finding = run("getent", "ahosts", name).is_ok if is_known else None
    first = "".join(resolv_conf.servers(seen.text or "")[:1])
    is_bypassed = decision.mode in plan.BY_RESOLVED and first not in {host.built_in.address, *STUBS}
    return Resolver(mode.explain(seen, decision), seen.owner, decision, is_finding, first if is_bypassed else "")


def servers_of_resolv_conf(host: Host) -> tuple[str, ...]:
    """Return the name servers of /etc/resolv.conf and, behind resolved's own address, those that resolved asks."""
    for path in (resolv_conf.FILE, resolv_conf.OF_RESOLVED):
        named = resolv_conf.servers(read_text(host.path(path)))
        if addresses := [each for each in named if each not in {host.built_in.address, STUBS[0]}]:
            return tuple(dict.fromkeys(addresses))
    return ()


def has_variable(host: Host) -> bool:
    """Return whether /etc/environment has the variable for Consul's address."""
    return VARIABLE.search(read_text(host.path("/etc/environment"))) is not None


def _invalid(host: Host, options: tuple[Option, ...]) -> str:
    """Return why dnsmasq cannot start, as dnsmasq reports it, or as we know it if dnsmasq's test does not find it."""
    files = {each.key: each.place.rpartition(":")[0] for each in reversed(options) if each.place != ARGUMENTS}
    static, dynamic = files.get("bind-interfaces"), files.get("bind-dynamic")
    if static and dynamic:
        return f"bind-interfaces in {static} and bind-dynamic in {dynamic} exclude each other"
    return dnsmasq_conf.validate(host)
