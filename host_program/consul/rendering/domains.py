"""Find out for which domains Consul's DNS answers, and what differs from the package's own file for dnsmasq.

The administrator's files may set another domain or port.
"""

from __future__ import annotations

import re
from collections.abc import Mapping

from host_program import state
from host_program.consul import account, discovery
from host_program.consul.config import agent_config, effective, endpoints
from host_program.consul.config.agent_config import LOOPBACK, AgentConfig
from host_program.consul.config.effective import Effective
from host_program.consul.config.endpoints import Endpoint
from host_program.consul.rendering import layers
from host_program.settings import Host, is_address
from host_program.system import sockets
from host_program.system.files import read_text

RECURSOR = "# nameserver "
CONSULS_OWN = "consul"
# The keys that decide for which names, and where, Consul's DNS answers.
KEYS = ("domain", "alt_domain", "ports.dns", "addresses.dns")
DOMAIN = re.compile(r"[A-Za-z0-9_-]+(?:\.[A-Za-z0-9_-]+)*", re.ASCII)


def domain(host: Host, effective_config: Effective) -> str:
    """Return the domain of Consul's names, as its configuration sets it."""
    # A Consul that ran before the package gets none of its built-in values.
    fallback = CONSULS_OWN if state.EXISTING_CONSUL.exists(host) else host.built_in.domain
    return _domain(effective_config, "domain") or fallback


def servers_text(host: Host, theirs: AgentConfig, planned: Mapping[str, bytes]) -> str:
    """Return the lines for dnsmasq, for a Consul that starts with the ``planned`` files."""
    has_reason = state.EXISTING_CONSUL.exists(host) or any(theirs.has(key) for key in KEYS)
    lines = server_lines(host, effective.extend(host, theirs, planned)) if has_reason else []
    return "".join(f"{line}\n" for line in (*lines, *recursor_lines(theirs)))


def server_lines(host: Host, effective_config: Effective) -> list[str]:
    """Return the servers of Consul's domains in dnsmasq's notation, as far as the package's own file differs."""
    ours = f"{host.built_in.address}#{host.built_in.dns_port}"
    shipped = read_text(host.path("/etc/dnsmasq.d/consul.conf"))
    packaged = re.findall(rf"^server=/([^/]+)/{re.escape(ours)}$", shipped, re.MULTILINE)
    server = _server(host, effective_config)
    wanted = [domain(host, effective_config), _domain(effective_config, "alt_domain")]
    if server != ours:
        # Consul refuses the names of a domain that is no longer its own, and dnsmasq would wait for a second answer.
        wanted += [each for each in packaged if each.endswith(".arpa")]
    return [
        f"server=/{each}/{server}"
        for each in dict.fromkeys(wanted)
        if each and (server != ours or each not in packaged)
    ]


def recursor_lines(theirs: AgentConfig) -> list[str]:
    """Return the servers that Consul asks for outside names, as comments for dnsmasq.

    They are used where a firewall leads all queries to Consul, because the host has no others then.
    """
    addresses = [re.sub(r"^\[?([^\[\]]+?)\]?:53$", r"\1", each) for each in theirs.texts("recursors")]
    return [f"{RECURSOR}{address}" for address in addresses if is_address(address)]


def _server(host: Host, effective_config: Effective) -> str:
    endpoint, address = endpoints.dns(host, effective_config), host.built_in.address
    # Without a unit, or behind a command that nobody understands, our address is as likely as any other.
    is_unknown = agent_config.is_unknown(host, effective_config.theirs)
    elsewhere = discovery.other_address(host, host.built_in.dns_port) if is_unknown else ""
    if elsewhere:
        return f"{elsewhere}#{host.built_in.dns_port}"
    if endpoint.port == layers.DNSMASQ_PORT and not endpoint.serves(address, endpoint.port):
        # dnsmasq itself answers there at our address, even if nobody knows what a template yields.
        found = "" if endpoint.is_certain else _templated(host, effective_config.theirs)
        return f"{found or _first(endpoint, LOOPBACK)}#{endpoint.port}"
    if is_unknown or not endpoint.port or endpoint.serves(address, endpoint.port) or not endpoint.is_certain:
        return f"{address}#{endpoint.port or host.built_in.dns_port}"
    return f"{_first(endpoint, address)}#{endpoint.port}"


def _first(endpoint: Endpoint, default: str) -> str:
    """Return the first address at which Consul is asked; dnsmasq does not start with anything else than an address."""
    return next(filter(is_address, endpoint.connectable), default)


def _templated(host: Host, theirs: AgentConfig) -> str:
    """Return the address of Consul's DNS beside dnsmasq's; while Consul is stopped, the one that was written last."""
    # dnsmasq and systemd-resolved open their ports as root and as a user of their own.
    users = account.trusted_with(theirs.unit.file) - {0}
    for each in sockets.read(host.root):
        if each.port == layers.DNSMASQ_PORT and each.user in users:
            return each.address
    saved = state.CONSUL_SERVERS_SAVED.read(host)
    former = re.search(rf"^server=/[^/]+/(.+)#{layers.DNSMASQ_PORT}$", saved, re.MULTILINE)
    return former[1] if former else ""


def _domain(effective_config: Effective, key: str) -> str:
    """Return a domain without its last dot; empty if it cannot be one, and dnsmasq would not start with it."""
    text = effective_config.config.text(key).strip(".")
    return text.lower() if DOMAIN.fullmatch(text) else ""
