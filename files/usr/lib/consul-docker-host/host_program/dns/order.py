"""Decide whether dnsmasq asks its upstream servers in their order.

libc asks them in order and accepts the first "no such name", so a later server may know less. By itself, dnsmasq
prefers the fastest one. The order has two costs, which a host with a single server is spared: dnsmasq waits for a
silent server at each query (see shell/failover.sh), and it sends no answer if the last server reports an error.
"""

from __future__ import annotations

from collections.abc import Sequence

from host_program import state
from host_program.dns import files, resolv_conf
from host_program.dns.backends import Upstreams
from host_program.dns.dnsmasq_conf import Config
from host_program.dns.port53 import LOOPBACK
from host_program.settings import Host
from host_program.system.files import read_text

STRICT = "--strict-order"


def list_servers(host: Host, found: Upstreams, arguments: Sequence[str]) -> list[str]:
    """Return the different servers that the settings or the host's resolver give to a dnsmasq with these arguments."""
    servers = host.values["UPSTREAMS"].split() or resolv_conf.servers(found.text)
    if not servers and not found.path:
        # dnsmasq reads its default file, in which resolvconf may have registered dnsmasq itself.
        path = resolv_conf.OF_DNSMASQ if resolv_conf.OF_DNSMASQ in arguments else resolv_conf.FILE
        text = read_text(host.path(path))
        servers = [server for server in resolv_conf.servers(text) if server != LOOPBACK]
    return [server for server in dict.fromkeys(servers) if server != host.built_in.address]


def choose_arguments(host: Host, config: Config, servers: Sequence[str]) -> list[str]:
    """Return the arguments that keep the order; with all-servers the administrator says that it does not matter.

    Without any server the last choice stays. That is so before a lease, and under resolvconf at each start of dnsmasq.
    """
    last = state.DNSMASQ_ARGUMENTS.read(host) or read_text(host.path(files.saved_path(state.DNSMASQ_ARGUMENTS)))
    has_several = len(servers) > 1 if servers else STRICT in last
    return [STRICT] if has_several and not config.has("all-servers") else []


def may_change(servers: Sequence[str], arguments: Sequence[str]) -> bool:
    """Return whether the arguments may not fit these servers."""
    return bool(servers) and (len(servers) > 1) != (STRICT in arguments)
