"""Add our line to a resolv.conf that is a plain file, or that NetworkManager or a VPN writes."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator

from host_program import state
from host_program.dns import files, mode, resolv_conf
from host_program.dns.mode import Mode, Owner, Resolver
from host_program.dns.order import Upstreams
from host_program.dns.port53 import LOOPBACK, STUBS, is_loopback
from host_program.dns.resolv_conf import FILE
from host_program.settings import Host
from host_program.system import systemd
from host_program.system.changes import Change
from host_program.system.files import read_text
from host_program.system.output import Failure
from host_program.system.sockets import EVERY_IPV4

OF_NETWORK_MANAGER = "/run/NetworkManager/no-stub-resolv.conf"
TAILSCALE = "100.100.100.100"
# The copies from which VPNs take their own upstream servers:
# https://github.com/tailscale/tailscale/blob/main/net/dns/direct.go
# https://github.com/netbirdio/netbird/blob/main/client/internal/dns/file_unix.go
COPIES = {
    Owner.TAILSCALE: "/etc/resolv.pre-tailscale-backup.conf",
    Owner.NETBIRD: "/etc/resolv.conf.original.netbird",
}


def upstreams(host: Host, resolver: Resolver) -> Upstreams:
    """Return NetworkManager's list, which changes with the lease, or else our copy of the file's servers."""
    named = resolv_conf.servers(resolver.seen.text or "")
    # Such as the dnsmasq that NetworkManager starts.
    has_local_server = any(is_loopback(server) for server in _foreign(host, resolver, named))
    is_listed = resolver.seen.owner is Owner.NETWORK_MANAGER and os.access(host.path(OF_NETWORK_MANAGER), os.R_OK)
    if is_listed and not has_local_server:
        return Upstreams(OF_NETWORK_MANAGER, read_text(host.path(OF_NETWORK_MANAGER)))
    return Upstreams(state.UPSTREAM_SERVERS, other_servers(host, resolver))


def other_servers(host: Host, resolver: Resolver) -> str:
    """Return a resolv.conf with the servers that the host would ask without dnsmasq."""
    named = _servers_before(host, resolver)
    # libc asks this host itself where the file names no server, or 0.0.0.0: resolv.conf(5).
    servers = _foreign(host, resolver, [LOOPBACK if each == EVERY_IPV4 else each for each in named or [LOOPBACK]])
    if not servers and STUBS[0] in named:
        servers = _foreign(host, resolver, resolv_conf.servers(read_text(host.path(resolv_conf.OF_RESOLVED))))
    if not servers:
        # A firewall may lead all queries for 127.0.0.1 to Consul, which asks its recursors:
        # https://developer.hashicorp.com/consul/docs/discover/dns/forwarding#iptables
        recursors = resolv_conf.servers(resolver.consul_servers.replace("# nameserver ", "nameserver "))
        servers = _foreign(host, resolver, recursors)
    return resolv_conf.render(servers)


def domain_servers(resolver: Resolver) -> list[tuple[str, str]]:
    """Return the domains of Tailscale, each with its server."""
    if resolver.seen.owner is not Owner.TAILSCALE:
        return []
    searched = " ".join(re.findall(r"(?m)^search[ \t](.*)", resolver.seen.text or "")).split()
    return [(domain, TAILSCALE) for domain in ("ts.net", *searched)]


def changes(host: Host, resolver: Resolver) -> Iterator[Change]:
    """Yield the change that adds our line, or removes it if dnsmasq is blocked."""
    seen, is_wanted = resolver.seen, resolver.decision.mode is Mode.LINE
    text: str | None
    if is_wanted:
        # openresolv recognises its own file by the first line.
        position = int(seen.owner is Owner.RESOLVCONF and seen.has_resolvconf)
        text = resolv_conf.marked(seen.text, host.built_in.address, position=position, is_alone=_is_alone(host, seen))
    else:
        text = seen.text and resolv_conf.unmarked(seen.text)
        text = None if not text and resolv_conf.NEW in (seen.text or "") else text
    if text == seen.text:
        return
    servers = other_servers(host, resolver)

    def write() -> None:
        # If its owner has written the file meanwhile, that has started the resolver's unit.
        if read_text(host.path(FILE)) != (seen.text or ""):
            return
        if is_wanted and state.UPSTREAM_SERVERS.read(host) != servers:
            raise Failure(f"{FILE} is unchanged, because dnsmasq does not have its servers")
        for change in files.put(host, FILE, text):
            change.execute()

    if resolv_conf.OUR_LINE.search(text or ""):
        done = f"resolver: {mode.explain(seen._replace(text=text), resolver.decision)}"
        yield Change(files.SUBJECT, f"add our nameserver line to {FILE}", write, FILE, done)
    else:
        yield Change(files.SUBJECT, f"remove our nameserver line from {FILE}", write, FILE)


def _is_alone(host: Host, seen: mode.Evidence) -> bool:
    """Return whether ours must be the only server, because glibc takes turns; not while dnsmasq is stopped."""
    rotates = re.search(r"(?m)^[ \t]*options[ \t].*rotate", seen.text or "")
    return bool(rotates) and files.is_active(host, systemd.DNSMASQ)


def _foreign(host: Host, resolver: Resolver, servers: list[str]) -> list[str]:
    return [server for server in servers if not resolver.port.leads_to_dnsmasq(server, host.built_in.address)]


def _servers_before(host: Host, resolver: Resolver) -> list[str]:
    """Return the servers that led out of this host before ours was added."""
    owner, own = resolver.seen.owner, resolv_conf.servers(resolv_conf.unmarked(resolver.seen.text or ""))
    if owner not in COPIES:
        return own
    if owner is Owner.TAILSCALE and not os.path.exists(host.path(COPIES[owner])):
        return [each for each in resolv_conf.servers(state.UPSTREAM_SERVERS.read(host)) if each != TAILSCALE] or own
    # If the VPN's copy has our line, its server leads back to us.
    copy = read_text(host.path(COPIES[owner]))
    return (
        resolv_conf.servers(resolv_conf.unmarked(copy)) if host.built_in.address in resolv_conf.servers(copy) else own
    )
