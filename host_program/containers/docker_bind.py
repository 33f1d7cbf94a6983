"""Make Docker publish ports only at this host's address in the cluster, unless a container names another one.

https://docs.docker.com/engine/network/port-publishing/#setting-the-default-bind-address-for-containers
"""

from __future__ import annotations

import os
import re
from typing import Any

from host_program.consul import advertise, api, missing
from host_program.containers import docker_dns
from host_program.settings import SET, Host, is_ipv4
from host_program.system import docker
from host_program.system.chroot import is_chroot
from host_program.system.files import read_text, replace_file
from host_program.system.output import PROGRAM, Failure, say, shorten, warn
from host_program.system.process import run

ON = f"{PROGRAM} docker-bind on"
DEFAULTS, BINDING = "default-network-opts", "com.docker.network.bridge.host_binding_ipv4"
OPTION = re.compile(r"--(ip|default-network-opt)([ =]|$)", re.MULTILINE)
# It also marks the keys as ours. Waiting for the address instead would never start a VPN that runs in a container.
SYSCTL = f"/etc/sysctl.d/60-{PROGRAM}-docker-bind.conf"
NONLOCAL = f"""# By "{ON}": containers may start before the interface with their address is up.
net.ipv4.ip_nonlocal_bind = 1
"""
_IS_NONLOCAL = re.compile(r"^[ \t]*-?net[./]ipv4[./]ip_nonlocal_bind[ \t]*=[ \t]*1[ \t]*$", re.MULTILINE)


def main(host: Host, *, action: str) -> int:
    """Run on, off or status."""
    if action == "status":
        say(f"docker-bind: {f'on, at {bound}' if (bound := address(host)) else 'off'}")
    else:
        say(f"docker-bind: {_turn_on(host) if action == 'on' else _turn_off(host)}")
    return 0


def address(host: Host) -> str:
    """Return the address that this command has written into Docker's file; empty if it is off."""
    if not os.path.exists(host.path(SYSCTL)):
        return ""
    try:
        return shorten(str(docker_dns.read_settings(host).get("ip") or ""))
    except Failure:
        return ""


def restart(host: Host) -> str:
    """Return how Docker is restarted so that its default bridge follows its file.

    Docker keeps that bridge as it is if a container has outlived the restart: initNetworkController in
    https://github.com/moby/moby/blob/master/daemon/daemon_unix.go
    """
    command = docker_dns.RESTARTS[docker_dns.find_file(host)]
    if not docker.has_live_restore(host, is_running=docker.may_ask()):
        return f"Docker is restarted: {command}"
    stopped = f"ids=$(docker ps -q); docker stop $ids; {command}; docker start $ids"
    return f"Docker starts while no container runs, because it has live-restore; reboot, or: {stopped}"


def _effect(host: Host) -> str:
    return f"takes effect when {'Docker is installed' if not host.root and missing.engine() else restart(host)}"


def _turn_on(host: Host) -> str:
    if is_chroot(host.root):
        raise Failure(f"an image would get the address of its build machine; run this at its first boot: {ON}")
    file, settings = docker_dns.find_file(host), docker_dns.read_settings(host)
    wanted = advertise.required(host) or api.ask(host, "agent/self").text("Member", "Addr")
    if not is_ipv4(wanted):
        reason = missing.consul(host) or "Consul advertises no IPv4 address; start it"
        raise Failure(f"{reason}; or: {SET} HOST_INTERFACE=NAME")
    bridge = _bridge_options(file, settings)
    theirs = {settings.get("ip"), bridge.get(BINDING)} - {None, wanted, address(host)}
    if theirs:
        raise Failure(f"{file} already binds ports to {shorten(str(theirs.pop()))}; remove that key, and repeat")
    if docker_dns.has_option(host, OPTION):
        raise Failure("dockerd gets --ip or --default-network-opt on its command line; remove that option first")
    changed = {**settings, "ip": wanted}
    usage = run("dockerd", "--help")
    if usage.is_ok and "--default-network-opt" not in usage.out:
        warn(f'Docker before 24 has no default for other networks: give each of them the option {BINDING}="{wanted}"')
    else:
        changed[DEFAULTS] = {**settings.get(DEFAULTS, {}), "bridge": {**bridge, BINDING: wanted}}
    content = docker_dns.dump(changed)
    docker_dns.validate(host, content)
    if not _IS_NONLOCAL.search(read_text(host.path(SYSCTL))):
        _write(host, SYSCTL, NONLOCAL.encode())
    if changed != settings:
        _write(host, file, content)
    if not host.root:
        _allow_early_bind()
    _name_other_networks(host, wanted)
    return f"on, at {wanted}; {_effect(host)}"


def _write(host: Host, place: str, content: bytes) -> None:
    os.makedirs(host.path(os.path.dirname(place)), exist_ok=True)
    replace_file(host.path(place), content, name=place)


def _allow_early_bind() -> None:
    try:
        with open("/proc/sys/net/ipv4/ip_nonlocal_bind", "w", encoding="ascii") as setting:
            setting.write("1")
    except OSError as error:
        warn(f"cannot set ip_nonlocal_bind ({error.strerror}): a container fails if it starts before its address is up")


def _turn_off(host: Host) -> str:
    if not os.path.exists(host.path(SYSCTL)):
        return "already off"
    file, settings = docker_dns.find_file(host), docker_dns.read_settings(host)
    if BINDING in _bridge_options(file, settings) or "ip" in settings:
        _remove_keys(host, file, settings)
    os.unlink(host.path(SYSCTL))
    _name_other_networks(host, "")
    return f"off; {_effect(host)}"


def _remove_keys(host: Host, file: str, settings: dict[str, Any]) -> None:
    bridge = {key: value for key, value in _bridge_options(file, settings).items() if key != BINDING}
    defaults = {key: value for key, value in {**settings.get(DEFAULTS, {}), "bridge": bridge}.items() if value}
    kept = {key: value for key, value in settings.items() if key not in {"ip", DEFAULTS}}
    if kept or defaults:
        replace_file(host.path(file), docker_dns.dump({**kept, DEFAULTS: defaults} if defaults else kept), name=file)
    else:
        os.unlink(host.path(file))


def _bridge_options(file: str, settings: dict[str, Any]) -> dict[str, str]:
    defaults = settings.get(DEFAULTS, {})
    bridge = defaults.get("bridge", {}) if isinstance(defaults, dict) else None
    if not isinstance(bridge, dict) or not all(
        isinstance(each, str) for each in (*bridge.values(), settings.get("ip", ""))
    ):
        raise Failure(f'{file}: "ip" must be a text, and "{DEFAULTS}" must have texts by driver and name; correct that')
    return bridge


def _name_other_networks(host: Host, wanted: str) -> None:
    """Warn of networks that keep the default with which they were created."""
    path = '/networks?filters={"driver":["bridge"],"type":["custom"]}'
    networks = docker.ask_socket(host, path, seconds=docker.SECONDS) if docker.may_ask() else []
    if not isinstance(networks, list):
        warn("Docker does not answer; its networks may go on publishing as before, so recreate them after the restart")
        return
    names = [str(each.get("Name")) for each in networks if (each.get("Options") or {}).get(BINDING, "") != wanted]
    if names:
        again = "after the restart, recreate them, such as by: docker compose down && docker compose up -d"
        warn(f"these networks go on publishing as before: {shorten(' '.join(sorted(names)))}; {again}")
