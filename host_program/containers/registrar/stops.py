"""What the script `before-stop` does with the containers' services before the host, Docker or Consul stops."""

from __future__ import annotations

import json
from urllib.parse import quote

from host_program.consul import api
from host_program.containers import docker_dns
from host_program.containers.registrar import forget
from host_program.settings import Host
from host_program.system import docker, systemd
from host_program.system.files import read_text
from host_program.system.output import say, warn


def withdraw(host: Host, arguments: list[str]) -> int:
    """Deregister the services unless they outlive the event of Docker that is given, and print the seconds to wait."""
    if forget.is_left_to_another(host):
        return 0
    if arguments and has_live_restore(host, is_running=arguments != ["--docker-ended"]):
        # A check would fail while Docker sets up the ports again, and stay critical for its whole interval.
        return 0 if arguments == ["--docker-stops"] else suspend_checks(host, [])
    token, place = forget.token_of(host), api.find(host)
    if place and (names := forget.registered(host, token, place)):
        forget.deregister(host, names, token, place)
        warn(f"services withdrawn from DNS: {len(names)}; consumers get {host.values['DRAIN_SECONDS']} s")
        if not host.root:
            # Docker's own timeout is 90 s, and 45 s on Fedora.
            systemd.extend_stop(systemd.DOCKER, int(host.values["DRAIN_SECONDS"]) + 10)
        say(host.values["DRAIN_SECONDS"])
    return 0


def has_live_restore(host: Host, *, is_running: bool) -> bool:
    """Return whether containers outlive Docker. A running one is asked, because its file may be newer than it is."""
    info = docker.ask_socket(host, "/info", seconds=3.0) if is_running else None
    if isinstance(info, dict):
        return info.get("LiveRestoreEnabled") is True
    try:
        return json.loads(read_text(host.path(docker_dns.FILE)))["live-restore"] is True
    except (ValueError, KeyError, TypeError):
        return False


def suspend_checks(host: Host, arguments: list[str]) -> int:
    """Remove the checks that Consul runs and that keep no service out of DNS; the registrar adds them again.

    A restarted Consul calls such a check critical until it has run, which takes up to its interval.
    """
    del arguments
    if host.values["REGISTRATOR_ENGINE"] != "native":
        return 0
    token, place = forget.token_of(host), api.find(host)
    checks = api.ask(host, "agent/checks", token=token, at=place)
    own = (f"service:{name}" for name in forget.registered(host, token, place, is_marked=True))
    polled = (ident for ident in own if checks.text(ident, "Type") in {"http", "tcp", "grpc"})
    passing = [ident for ident in polled if checks.text(ident, "Status") != "critical"]
    paths = [f"agent/check/deregister/{quote(ident, safe='')}" for ident in passing]
    forget.put_each(host, paths, token, place, api.SECONDS)
    return 0
