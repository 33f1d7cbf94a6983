"""Prepare at a shutdown that Consul and dnsmasq start from the saved copy; shell/saved.sh is the other half.

That is done only if a start would change no file now, and would do nothing besides writing these files.
"""

from __future__ import annotations

import glob
import os
import shlex
from collections.abc import Iterable, Iterator

from host_program import restarts, state
from host_program.consul import advertise, running
from host_program.consul.config import agent_config, effective
from host_program.consul.config.effective import Effective
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.consul.rendering import autojoin, recursors, render, reserved_ports
from host_program.consul.stored import data, identity
from host_program.dns import dnsmasq_conf, resolv_conf, resolved
from host_program.dns import plan as dns_plan
from host_program.dns.files import saved_path
from host_program.dns.mode import Mode
from host_program.firewall import monitor
from host_program.settings import FILE, LIBRARY, Host, membership, shell
from host_program.system import systemd, unit_files
from host_program.system.files import matching, read_bytes, write_private
from host_program.system.output import say
from host_program.system.process import path_of

# With any of these a start depends on other programs, which only Python observes.
UNUSUAL = (
    *(state.EXISTING_CONSUL, state.OTHER_AGENT, state.API_ELSEWHERE, state.API_MOVED, state.UPSTREAM_FALLBACK),
    *(state.DNSMASQ_OFF, state.LOOPBACK_SERVER, state.WILDCARD_SERVER, state.LOCAL_NETWORKS_ONLY),
    *(state.CLUSTER_PORT_PUBLISHED, state.REMOVED),
)
OF_CONSUL = (state.CLOUD_SERVERS, state.LAST_ACCESS)
OF_DNSMASQ = (
    *(state.DNSMASQ_ARGUMENTS, state.DNSMASQ_COMPLETE, state.DNSMASQ_BLOCKERS, state.RESOLVER_MODE),
    *(state.CONSUL_SERVERS, state.UPSTREAM_SERVERS, state.DOMAIN_SERVERS, state.HOSTS),
    *(state.FORWARDED, state.STRAY_RULES),
)
OF_SYSTEM = (
    *("/etc/passwd", "/etc/group", "/etc/sysctl.conf", "/etc/sysctl.d", "/etc/default/dnsmasq"),
    *("/etc/apparmor.d/usr.sbin.dnsmasq", "/etc/systemd/resolved.conf", "/etc/systemd/resolved.conf.d"),
)
INTERFACES = "/sys/class/net/"
# The host changes these as it runs, and no start reads them.
CHANGING = (state.NEXT_BOOT, state.GUARD_RULES_SAVED, state.MEMBERS, state.CONSUL_DATA)


def main(host: Host, arguments: list[str]) -> int:
    """Save the files and the list of inputs, or print why the next boot needs Python."""
    del arguments
    # The script "guard" loads the saved rules if they are newer than the settings.
    monitor.reconcile(host)
    config, dnsmasq = effective.read(host), dns_plan.dnsmasq(host)
    if reason := next(_obstacles(host, config, dnsmasq), ""):
        say(f"the next boot renders the files again, because {reason}")
        return 0

    started = (restarts.consul(host), restarts.consul_ours(host), restarts.consul_reloaded(host))
    _complete_copy(host, (*started, restarts.DNSMASQ), config)
    network, upstreams = advertise.Network(host), dnsmasq.observed.names.upstreams.path
    variables = {
        "uplink": network.default_interface,
        "address": identity.observe(host, config, network).address,
        "data": host.path(data.directory(host, config)),
        "interfaces": " ".join(_interfaces(host)),
        "upstreams": host.path(upstreams) if upstreams and upstreams != state.UPSTREAM_SERVERS else "",
    }
    lines = [f"{name}={shlex.quote(value)}" for name, value in variables.items()]
    lines.append(f"set -- {shlex.join(host.path(path) for path in inputs(host, config))}\n")
    text = "\n".join(lines).encode(errors="surrogateescape")
    write_private(host.path(state.NEXT_BOOT), text, group=-1, mode=0o600)
    return 0


def inputs(host: Host, config: Effective) -> list[str]:
    """Return the files and directories that a start reads, also those that it looks for in vain."""
    theirs, options = agent_config.read(host), dnsmasq_conf.read_for(host, dnsmasq_conf.current_arguments(host))
    named = [
        *(FILE, membership.DIRECTORY, LIBRARY, *OF_SYSTEM),
        *(path for path in state.WRITERS if path.startswith(state.STATE) and path not in CHANGING),
        *(host.values[key] for key in host.built_in.secrets),
        *(path_of("consul") or "", path_of("dnsmasq") or ""),
        *agent_config.paths(theirs),
        f"{data.directory(host, config)}/{data.LAN_KEYRING}",
        *(each.value.partition(",")[0] for each in options.options if each.key in {"conf-dir", "conf-file"}),
        *(file for file in options.values("resolv-file") if not file.startswith(("/run/", resolv_conf.FILE))),
        *(path for unit in (host.built_in.consul_unit, systemd.DNSMASQ) for path in _unit_inputs(host, unit)),
    ]
    # The script sees a new file in a directory by the directory's time.
    paths = [path for path in named if path.startswith("/")]
    return sorted({*paths, *matching(host, *(f"{glob.escape(path)}/*" for path in paths)), *options.files})


def _obstacles(host: Host, config: Effective, dnsmasq: dns_plan.DnsmasqPlan) -> Iterator[str]:
    """Yield why the present files are not all that the next start needs."""
    yield from (f"this host has {path}" for path in UNUSUAL if path.exists(host))
    if host.built_in.consul_unit != PACKAGED_UNIT:
        yield "Consul runs in a container"
    if autojoin.PROVIDER in host.values["RETRY_JOIN"]:
        yield "the cloud is asked for the servers"
    consul = render.plan(host, mode="start")
    if host.problems or consul.problems or config.config.faults:
        yield "the settings have a mistake"
    if consul.changes or dnsmasq.changes or any(shell.save(host)):
        yield "a change is not applied yet"
    network = advertise.Network(host)
    if not network.default_interface or identity.recorded(host) != identity.observe(host, config, network):
        yield "Consul has not started with this name and address"
    if data.read_keyring(host, config) not in ([], [config.config.text("encrypt")]):
        yield "the gossip key is being changed"
    if reserved_ports.wanted(host):
        yield "Consul's ports have to be reserved"
    if not _is_dns_plain(host, config, dnsmasq):
        yield "DNS depends on other programs of this host"


def _is_dns_plain(host: Host, config: Effective, dnsmasq: dns_plan.DnsmasqPlan) -> bool:
    """Return whether dnsmasq follows the name servers by itself, and the scripts can give it to the resolver."""
    mode = dnsmasq.observed.resolver.decision.mode
    has_listed_servers = "--no-resolv" in dnsmasq_conf.current_arguments(host) and not host.values["UPSTREAMS"]
    if dnsmasq.holder or has_listed_servers or state.DNSMASQ_BLOCKERS.read(host):
        return False
    if recursors.way_back(host, config.config.given, dnsmasq_conf.read(host)):
        return False
    return mode is Mode.LINE or (mode is Mode.RESOLVED and resolved.is_plain(host))


def _unit_inputs(host: Host, name: str) -> Iterator[str]:
    """Yield the places of a unit, its drop-ins and its variables; generators write theirs again at each boot."""
    for directory in unit_files.DIRECTORIES:
        if "/generator" not in directory:
            yield from (f"{directory}/{name}", f"{directory}/{name}.d")
    unit = unit_files.load(host, name)
    for entry in unit.all("EnvironmentFile") if unit else ():
        yield entry.value.lstrip("-").strip("\"'")


def _interfaces(host: Host) -> list[str]:
    """Return the interfaces and the ports of bridges without those of containers; the script "watch" compares them."""
    paths = matching(host, f"{INTERFACES}*", f"{INTERFACES}*/brif/*")
    return [path.removeprefix(INTERFACES) for path in paths if not os.path.basename(path).startswith("veth")]


def _complete_copy(host: Host, started: Iterable[restarts.Inputs], config: Effective) -> None:
    """Add the small files that a start writes below /run to the saved copy, and the records of that start."""
    contents = {path: read_bytes(host.path(path)) for path in (*OF_CONSUL, *OF_DNSMASQ)}
    records = {each.record: restarts.fingerprint(host, each).encode() for each in started}
    records[state.CONSUL_SETTINGS] = running.recorded_form(config.config)
    for path, content in {**contents, **records}.items():
        saved = state.StateFile(saved_path(path))
        if content is None:
            saved.remove(host)
        else:
            mode = 0o600 if path in records else os.stat(host.path(path)).st_mode & 0o777
            write_private(host.path(saved), content, group=-1, mode=mode)
