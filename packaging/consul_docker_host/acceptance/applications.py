"""Give the test hosts what the applications need, and find out whether these come up and stay up."""

import json
import time
from collections.abc import Iterable
from datetime import datetime
from pathlib import Path
from typing import Any, NamedTuple

from consul_docker_host.acceptance import container_images, secret_files
from consul_docker_host.acceptance.host import WORK, InstalledHost, findings, indented, members, on_each
from consul_docker_host.acceptance.subject import Application
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.testbed import speed
lazy from host_program.containers import data_paths
lazy from host_program.health import codes

Container = dict[str, Any]
# Why an application does not run, by its name: the outcome of its checks ("fail" or "skip"), and the reason.
LEFT_OUT = f"{WORK}/left-out"
# Counted from the moment at which the cluster works: what is broken may have lacked it until then.
BROKEN_SECONDS, STARTING_SECONDS, HEALTHCHECK_SECONDS = 15.0, 30.0, 150.0
# So long may a unit create containers, and wait for jobs and dependencies. The limits above do not run meanwhile.
WORK_SECONDS = 900.0
# How long a container has to run, and how long if it has crashed before.
UP_SECONDS, UP_AGAIN_SECONDS = 15.0, 30.0
LOG_LINES = 5
# So long is an application awaited if Docker, systemd or its unit is slow.
UNANSWERED_SECONDS = 150.0


class Start(NamedTuple):
    """Why an application does not serve on a host, or an empty text; and its containers at that moment."""

    fault: str
    containers: list[Container]


def prepare(server: InstalledHost) -> list[str]:
    """Load the images and write the secrets on each host; return the names of the applications that can run."""
    subject = server.subject
    on_each(server, secret_files.write_given)
    if not subject.applications:
        return []
    has_compose = server.run(["docker", "compose", "version"], check=False).returncode == 0
    reasons = {each.name: _untestable(server, each, has_compose=has_compose) for each in subject.applications}
    left_out = {name: ("skip", reason) for name, reason in reasons.items() if reason}
    wanted = [each for each in subject.applications if each.name not in left_out]
    loaded: set[Path] = set()
    for application in wanted:
        for archive in (each for each in application.archives if each not in loaded):
            try:
                container_images.load_file(server, archive)
                loaded.add(archive)
            except container_images.LeftOutError as error:
                left_out[application.name] = (error.outcome, str(error))
    for application in (each for each in wanted if each.name not in left_out):
        try:
            for image in application.images:
                container_images.provide(server, image)
        except container_images.LeftOutError as error:
            left_out[application.name] = (error.outcome, str(error))
    server.put(LEFT_OUT, json.dumps(left_out))
    return [each.name for each in wanted if each.name not in left_out]


def why_left_out(host: InstalledHost, name: str) -> tuple[str, str]:
    """Return the outcome and the reason if an application does not run; else two empty texts."""
    outcome, reason = json.loads(host.file(LEFT_OUT).text).get(name, ("", ""))
    return outcome, reason


def running(server: InstalledHost) -> list[str]:
    """Return the names of the applications that the test runs."""
    return [each.name for each in server.subject.applications if not why_left_out(server, each.name)[0]]


def _untestable(host: InstalledHost, application: Application, *, has_compose: bool) -> str:
    if application.name in host.subject.needs_network:
        return "test.needs_network names it"
    if not host.subject.is_deb:
        return "only the hosts of deb distributions have Docker; use --distro debian-13"
    if not has_compose:
        return f"the archive of {host.subject.distribution.name} has no Compose 2; use --distro debian-13"
    return ""


def containers(host: InstalledHost, name: str) -> list[Container]:
    """Return Docker's descriptions of an application's containers."""
    listed = f"docker ps --all --quiet --filter label=com.docker.compose.project={name}"
    found: list[Container] = json.loads(host.run(f"{listed} | xargs -r docker inspect", check=False).stdout or "[]")
    return found


def find_undeclared_volumes(host: InstalledHost, name: str, found: list[Container]) -> list[str]:
    """Return each SERVICE:PATH at which an application keeps data, if the package would start it on every host."""
    own = next(each for each in host.subject.applications if each.name == name)
    is_per_host = any(each["name"] == name and each["data_per_host"] for each in host.settings["applications"])
    if own.data or is_per_host or host.settings["docker"]["applications"]:
        return []
    return [
        f"{container['Config']['Labels']['com.docker.compose.service']}:{mount['Destination']}"
        for container in found
        for mount in data_paths.of_container(container)
        if data_paths.ANONYMOUS.fullmatch(data_paths.source_of(mount))
    ]


def _is_at_work(item: dict[str, str]) -> bool:
    """Return whether an item of `check` is an application whose unit has not started all containers yet."""
    return bool(item["code"] == codes.APPLICATION_WORKING)


def _is_of_busy_host(item: dict[str, str]) -> bool:
    """Return whether an item of `check` says no more than that Docker, systemd or the application's unit is slow."""
    slow = (codes.APPLICATION_UNANSWERED, codes.APPLICATION_NOT_STARTED, codes.APPLICATION_FINISHING)
    return item["code"] in slow


def await_units(host: InstalledHost) -> None:
    """Wait until no application's unit is at work, whatever its result, or until the time for that is over."""
    end = time.monotonic() + WORK_SECONDS
    while any(map(_is_at_work, findings(host))) and time.monotonic() < end:
        time.sleep(1)


def await_serving(host: InstalledHost, names: Iterable[str], since: float) -> dict[str, Start]:
    """Wait until `check` finds that each application serves, or until its time is over.

    That time is counted from ``since``, or from the first `check` after its unit's work. On a busy host, one `check`
    can take longer than the whole time.
    """
    begins = dict.fromkeys(names, since)
    starts: dict[str, Start] = {}
    failed: set[str] = set()
    working: set[str] = set()
    # A busy machine gets more time, but a mistake must not cost many minutes.
    factor = min(speed.slowness(), 2.0)
    first = last = time.monotonic()
    while begins:
        # An application's last line has its state.
        lines = {each["text"].partition(": ")[0]: each for each in findings(host) if each["name"] == "application"}
        now = time.monotonic()
        begins |= dict.fromkeys((working - failed).intersection(begins), now)
        working.clear()
        for name, begin in begins.items():
            unlisted = {"name": "application", "state": "broken", "text": f"{PROJECT} check does not list it"}
            line, waited = lines.get(name, unlisted), (now - begin) / factor
            text = line["text"].removeprefix(f"{name}: ")
            if line["state"] == "broken" and not _is_of_busy_host(line):
                failed.add(name)
            if line["state"] in {"ok", "warn"}:
                starts[name] = Start("", containers(host, name))
            elif _is_at_work(line):
                working.add(name)
                # A unit repeats a failed start without end, so a further attempt only stops the clock.
                begins[name] = begin + now - last if name in failed else now
                if now - first > WORK_SECONDS:
                    starts[name] = _failure(
                        host, f"after {WORK_SECONDS / 60:g} minutes, {text}", containers(host, name)
                    )
            elif waited > _timeout(line):
                found = containers(host, name)
                is_awaited = any((each["State"].get("Health") or {}).get("Status") == "starting" for each in found)
                if line["state"] == "broken" or not is_awaited or waited > HEALTHCHECK_SECONDS:
                    starts[name] = _failure(host, text, found)
        last = now
        if begins := {name: begin for name, begin in begins.items() if name not in starts}:
            time.sleep(1)
    return starts


def _timeout(item: dict[str, str]) -> float:
    """Return for how many seconds an application may have this item of `check`."""
    if _is_of_busy_host(item):
        return UNANSWERED_SECONDS
    return BROKEN_SECONDS if item["state"] == "broken" else STARTING_SECONDS


def _failure(host: InstalledHost, text: str, found: list[Container]) -> Start:
    return Start(text + "".join(_logs(host, each, without=text) for each in found), found)


def notes(host: InstalledHost) -> list[str]:
    """Return the warnings of `check` about how an upgraded host's applications and data differ from a new host's."""
    items = (each for each in findings(host) if each["name"] in {"application", "data"} and each["state"] == "warn")
    return [f"{each['name']}: {each['text']}" for each in items]


def _logs(host: InstalledHost, container: Container, without: str = "") -> str:
    """Return the last lines of a container and of its healthcheck that the text ``without`` does not have."""
    logs = host.run(f"docker logs --tail {LOG_LINES} {container['Id']} 2>&1", check=False).stdout.splitlines()
    for probe in ((container["State"].get("Health") or {}).get("Log") or [])[-1:]:
        logs += probe["Output"].splitlines()[-2:] if probe["ExitCode"] else []
    lines = [line for line in dict.fromkeys(logs) if line.strip() not in without]
    return indented(f"{container['Name'][1:]} | {line}" for line in lines)


def await_staying(host: InstalledHost, name: str, before: list[Container]) -> str:
    """Wait until the containers that ran ``before`` have run long enough, and return what has become of one instead."""
    started = [each for each in before if each["State"]["Running"]]
    now = float(host.output(["date", "+%s.%N"]))
    ends = (
        datetime.fromisoformat(each["State"]["StartedAt"]).timestamp()
        + (UP_AGAIN_SECONDS if each["RestartCount"] else UP_SECONDS)
        for each in started
    )
    end = time.monotonic() + max(ends, default=now) - now
    while True:
        is_last, found = time.monotonic() >= end, {each["Id"]: each for each in containers(host, name)}
        for former in started:
            if former["Id"] not in found:
                return f"the container {former['Name'][1:]} is gone"
            if change := _change(former, found[former["Id"]]):
                return f"the container {former['Name'][1:]} {change}{_logs(host, found[former['Id']])}"
        if is_last:
            # It also knows whether a job may end, and what Consul's checks have found meanwhile.
            return await_serving(host, [name], time.monotonic() - BROKEN_SECONDS)[name].fault
        time.sleep(max(0.0, min(1.0, end - time.monotonic())))


def _change(former: Container, container: Container) -> str:
    state = container["State"]
    if state["Restarting"] or state["StartedAt"] != former["State"]["StartedAt"]:
        return "has ended, and was restarted"
    return f"has exited with {state['ExitCode']}" if state["ExitCode"] and not state["Running"] else ""


def of_hosts(server: InstalledHost, faults: list[str]) -> str:
    """Return the first of the hosts' faults, with the names of all hosts that have one."""
    names = [host.name for host, fault in zip(members(server), faults, strict=True) if fault]
    return f"on the {' and the '.join(names)}: {next(filter(None, faults))}" if names else ""
