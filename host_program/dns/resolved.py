"""Make systemd-resolved ask dnsmasq for Consul's names: by resolved.conf, by a delegate, or by our interface."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from functools import partial
from typing import NamedTuple

from host_program import state
from host_program.dns import files, resolv_conf
from host_program.dns.dnsmasq_conf import forwarded_domains
from host_program.dns.mode import RESOLVED, Mode, Resolver, has_delegates
from host_program.dns.order import Upstreams
from host_program.dns.port53 import STUBS
from host_program.settings import Host
from host_program.system.changes import Change, command, optional
from host_program.system.files import read_text
from host_program.system.process import run

# Both files below /usr/lib name dnsmasq to resolved; only one of them may have an effect.
GLOBAL = "systemd/resolved.conf.d/consul-docker-host.conf"
DELEGATE = "systemd/dns-delegate.d/consul-docker-host.dns-delegate"
OUR_DELEGATE = "Delegate consul-docker-host"
# Consul signs and encrypts no answer, but resolved.conf may demand it of every server.
DEMANDS = ("dnssec", "dnsovertls")
# resolved rewrites its file at each restart, which starts us again.
RESTART_SECONDS = 60


class Status(NamedTuple):
    """resolved's servers and domains, by "Global", "Delegate NAME" or the name of an interface."""

    servers: dict[str, list[str]]
    domains: dict[str, list[str]]


def observe() -> Status:
    """Ask resolved."""
    return Status(_ask("dns"), _ask("domain"))


def upstreams(host: Host) -> Upstreams:
    """Return the file with the network's own servers."""
    return Upstreams(resolv_conf.OF_RESOLVED, read_text(host.path(resolv_conf.OF_RESOLVED)))


def list_sources(status: Status) -> list[list[str]]:
    """Return the servers of resolved.conf and of each interface, which resolved asks at the same time."""
    return [[server.partition("#")[0] for server in servers] for servers in status.servers.values()]


def domain_servers(host: Host, status: Status) -> list[tuple[str, str]]:
    """Return the domains of interfaces and delegates, such as those of a VPN, each with a server that knows it."""
    others = {
        name: [server.partition("#")[0] for server in servers if server != host.built_in.address]
        for name, servers in status.servers.items()
        if name not in {host.built_in.interface, OUR_DELEGATE}
    }
    # Servers of resolved.conf do not know the names of an interface either. A single source of servers knows all names.
    sources = len(others.pop("Global", [])) + sum(map(bool, others.values()))
    return [
        (domain.removeprefix("~"), server)
        for name, servers in others.items()
        for domain in status.domains.get(name, [])
        for server in servers
        if sources > 1 and re.fullmatch(r"[0-9.]+|[0-9a-f:]+(%[A-Za-z0-9._-]+)?", server)
    ]


def changes(host: Host, resolver: Resolver, status: Status) -> Iterator[Change]:
    """Yield what resolved lacks to ask dnsmasq."""
    is_by_link, is_delegated = resolver.decision.mode is Mode.RESOLVED_BY_LINK, has_delegates()
    demands = {setting: _ask(setting) for setting in DEMANDS}
    # Only an interface can be excepted from what resolved demands of every server.
    needs_link = not is_delegated or any(each.get("Global") == ["yes"] for each in demands.values())
    # A server of resolved.conf is asked for all names.
    hidden = list(_hide(host, GLOBAL, is_hidden=is_delegated or is_by_link))
    hidden += _hide(host, DELEGATE, is_hidden=needs_link) if is_delegated else ()
    yield from hidden
    # resolved reads its files only at its start or reload, and has no name on the bus if it started before the bus knew
    # its user.
    verb = "reload" if is_delegated else "try-restart"
    is_unknown = not any(host.built_in.address in servers for servers in status.servers.values())
    if hidden and is_by_link:
        # dnsmasq leaves out a server that has led back to it, until it reads its files again.
        restart = optional([_restart(verb, is_awaited=True)])
        yield from files.followed_by(restart, partial(files.reload_dnsmasq, host))
    elif hidden:
        yield _restart(verb)
    elif is_unknown and not (is_delegated and needs_link):
        yield from _restart_rarely(host, state.RESOLVED_RELOADED, verb)
    if needs_link and host.built_in.interface != "lo":
        yield from optional(_name_link(host, resolver, status, demands))
    # A dnsmasq that held every address when resolved started has prevented the stub; ours does not.
    if resolver.seen.is_stub and not resolver.port.is_open(STUBS[0]):
        yield from _restart_rarely(host, state.RESOLVED_RESTARTED, "try-restart")


def is_plain(host: Host) -> bool:
    """Return whether resolved needs no more than our files below /usr, and the domain on our interface."""
    is_hidden = any(os.path.exists(host.path(f"/run/{file}")) for file in (GLOBAL, DELEGATE))
    return not is_hidden and not any(_ask(setting).get("Global") == ["yes"] for setting in DEMANDS)


def withdraw(host: Host) -> Iterator[Change]:
    """Yield the changes after which resolved asks dnsmasq for nothing."""
    hidden = [change for file in (GLOBAL, DELEGATE) for change in _hide(host, file, is_hidden=True)]
    if hidden:
        yield from hidden
        yield from optional([_resolvectl("revert", host.built_in.interface)])
        yield _restart("reload" if has_delegates() else "try-restart")


def _ask(setting: str) -> dict[str, list[str]]:
    # resolvectl continues a long line after spaces.
    text = run("resolvectl", setting).out.replace("\n ", " ")
    found = re.findall(r"(?m)^(?:Link \d+ \((.+?)\)|(Global|Delegate \S+?)):(.*)", text)
    return {link or other: values.split() for link, other, values in found}


def _hide(host: Host, file: str, *, is_hidden: bool) -> Iterator[Change]:
    """Yield the change of an empty file in /run, which makes resolved ignore ours of the same name until the next boot.

    At a link to /dev/null, which also hides a file, systemd 262 drops all of resolved.conf.
    """
    if os.path.exists(host.path(f"/run/{file}")) != is_hidden:
        yield from files.put(host, f"/run/{file}", "" if is_hidden else None)


def _name_link(
    host: Host, resolver: Resolver, status: Status, demands: dict[str, dict[str, list[str]]]
) -> Iterator[Change]:
    """Yield the settings of our interface, as networkd sets them where it manages it.

    Beside a server of the administrator's (DNS= in resolved.conf) resolved asks ours only if an interface has it too.
    """
    link = host.built_in.interface
    further = [f"~{domain}" for domain in forwarded_domains(resolver.consul_servers)]
    # The cloud-init snippet writes the file below /etc.
    text = "".join(read_text(host.path(f"{directory}/{GLOBAL}")) for directory in ("/etc", "/usr/lib"))
    domains = re.search(r"(?m)^Domains=(.+)", text)
    if domains and not {f"~{host.built_in.domain}", *further}.issubset(status.domains.get(link, [])):
        yield _resolvectl("dns", link, host.built_in.address)
        yield _resolvectl("domain", link, *domains[1].split(), *further)
        yield _resolvectl("default-route", link, "no")
    yield from (_resolvectl(setting, link, "no") for setting in DEMANDS if demands[setting].get(link) != ["no"])


def _resolvectl(*arguments: str) -> Change:
    return command(files.SUBJECT, f"run resolvectl {' '.join(arguments)}", "resolvectl", *arguments, seconds=5)


def _restart(verb: str, *, is_awaited: bool = False) -> Change:
    text, options = f"{verb.removeprefix('try-')} systemd-resolved", () if is_awaited else ("--no-block",)
    return command(files.SUBJECT, text, "systemctl", *options, verb, RESOLVED, seconds=20)


def _restart_rarely(host: Host, record: state.StateFile, verb: str) -> Iterator[Change]:
    if not files.is_recent(record.read(host), RESTART_SECONDS):
        yield from files.put(host, record, f"{files.uptime()}\n")
        yield _restart(verb)
