"""Set the key "dns" in Docker's daemon.json, so that containers without --dns ask this host's dnsmasq.

Docker reads the file when it starts, and this program never restarts it. Turning the key off restores the original file
byte for byte.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
from collections.abc import Iterator
from typing import Any

from host_program import state
from host_program.consul import missing
from host_program.firewall.trace.result import Blocked
from host_program.settings import APPLY, Host
from host_program.system import docker, json_files, systemd
from host_program.system.changes import Change, remove
from host_program.system.chroot import is_chroot
from host_program.system.files import matching, read_bytes, read_text, replace_file
from host_program.system.output import PROGRAM, Failure, clean, say, warn
from host_program.system.process import have, run

FILE, SNAP_FILE = docker.DAEMON_JSON, docker.SNAP_DAEMON_JSON
RESTARTS = {FILE: "systemctl restart docker", SNAP_FILE: "snap restart docker"}
BEFORE, WRITTEN, DIRECTORY_MADE = state.DAEMON_JSON_BEFORE, state.DAEMON_JSON_WRITTEN, state.DOCKER_DIRECTORY_MADE
POSTPONED = state.DOCKER_DNS_POSTPONED
OPTION = re.compile(r"--dns([ =]|$)", re.MULTILINE)
# The file with which our installers limit the logs of a new Docker, and the options that conflict with it.
_LOG_LIMIT = b'{"log-opts": {"max-size": "10m", "max-file": "3"}}\n'
_LOG_OPTION = re.compile(r"^[^#\n]*--log-(driver|opt)", re.MULTILINE)
DOCKERD = ("/usr/bin/dockerd", "/usr/local/bin/dockerd", "/usr/sbin/dockerd")
COMMAND_LINES = (
    "/etc/default/docker",
    "/etc/sysconfig/docker",
    "/etc/systemd/system/docker.service",
    "/etc/systemd/system/docker.service.d/*.conf",
    "/usr/lib/systemd/system/docker.service.d/*.conf",
)


def main(host: Host, *, action: str) -> int:
    """Run on, off or status; "new" is for installers, and "remove" turns it off when the package is removed."""
    if action == "new":
        _drop_conflicting_log_limit(host)
        return 0 if _serve_new_docker(host) else 1
    if action == "on":
        say(f"docker-dns: {turn_on(host)}")
    elif action == "status":
        say(f"docker-dns: {'on' if status(host) else 'off'}")
    else:
        POSTPONED.remove(host)
        file = turn_off(host)
        address = host.built_in.address
        if action == "remove" and file:
            # A running Docker has read the file.
            lost = f"new containers may get {address}, where nothing answers, until Docker is restarted"
            say(f"docker-dns: off; {lost}: {RESTARTS[file]}")
        elif not file and status(host):
            own = find_file(host)
            warn(f"{own}:dns: the administrator has set {address}, so it stays; remove it there, then: {RESTARTS[own]}")
        elif action == "off":
            say(f"docker-dns: off; {_note(host, file)}" if file else "docker-dns: already off")
        consequence = f"keep using {address} until they are recreated"
        if action == "remove":
            consequence = f"still use {address}, where nothing answers any more; recreate them without it"
        running = docker.describe_running()
        if running is None:
            warn(f"Docker does not list its containers; some may {consequence}")
        elif names := address_users(host, running):
            warn(f"these containers {consequence}: {' '.join(names)}")
    return 0


def _drop_conflicting_log_limit(host: Host) -> None:
    """Remove the installer's limit if the overlay has since given dockerd log options; it would not start with both."""
    if not has_option(host, _LOG_OPTION):
        return
    was_on = read_bytes(host.path(BEFORE)) == _LOG_LIMIT and turn_off(host)
    if read_bytes(host.path(FILE)) == _LOG_LIMIT:
        os.unlink(host.path(FILE))
    if was_on:
        turn_on(host)


def _serve_new_docker(host: Host) -> bool:
    """Turn the key on for a Docker that an installer has just installed; return whether it is on."""
    if status(host) or not host.built_in.docker_dns_if_new:
        return status(host)
    if notice := _describe_foreign_file(host):
        say(notice)
    # While an image is made, the rules are those of another machine.
    elif systemd.is_booted(host) and (stopped := _blocked(host)).is_blocked:
        os.makedirs(host.path(state.STATE), exist_ok=True)
        replace_file(host.path(POSTPONED), b"", name=POSTPONED)
        _say_postponed(stopped)
    else:
        turn_on(host)
    return status(host)


def _describe_foreign_file(host: Host) -> str:
    """Return the notice that a new Docker keeps the administrator's file; empty if there is no such file."""
    file = find_file(host)
    if not os.path.lexists(host.path(file)) or read_bytes(host.path(file)) == _LOG_LIMIT:
        return ""
    later = f"{PROGRAM} docker-dns on && {RESTARTS[file]}"
    return f"{file} is yours, so it is unchanged; to make {host.built_in.address} the only name server: {later}"


def _say_postponed(stopped: Blocked) -> None:
    warn(f"Docker's DNS is postponed, because {stopped.reason}; to go on: {stopped.remedy}, then: {APPLY}")


def _resume(host: Host) -> Iterator[Change]:
    """Yield the step that was postponed for a new Docker, if the firewall lets its containers' queries pass."""
    if not POSTPONED.exists(host) or not systemd.is_booted(host):
        return
    file = find_file(host)
    if POSTPONED.read(host) or status(host) or not host.built_in.docker_dns_if_new:
        if not (status(host) and POSTPONED.read(host) == _invocation()):
            yield from remove(host, "docker", POSTPONED)
    elif notice := _describe_foreign_file(host):
        yield from (change._replace(done=notice) for change in remove(host, "docker", POSTPONED))
    elif (stopped := _blocked(host)).is_blocked:
        _say_postponed(stopped)
    else:
        yield Change("docker", f"set dns to {host.built_in.address} in {file}", lambda: _turn_on_late(host), file)


def _turn_on_late(host: Host) -> None:
    """Turn the key on, and note the run of Docker that has not read it."""
    # If Docker's own options forbid the key, that is reported once.
    POSTPONED.remove(host)
    say(f"docker-dns: {turn_on(host)}")
    if invocation := _invocation():
        replace_file(host.path(POSTPONED), invocation.encode(), name=POSTPONED)


def _invocation() -> str:
    """Return the ID of Docker's present run; empty if it does not run."""
    unit = docker.choose_unit(systemd.show(systemd.DOCKER, systemd.SNAP_DOCKER))
    return unit.invocation if unit.is_running else ""


def _blocked(host: Host) -> Blocked:
    from host_program.firewall.trace import drops  # noqa: PLC0415 - reading all rules takes longer than the other commands

    return drops.probe_firewall(host, is_host_answered=True, are_containers_answered=False, container="").containers


def changes(host: Host) -> Iterator[Change]:
    """Yield the changes that turn the key on: if that was postponed, or if the build has docker.dns = "daemon"."""
    yield from _resume(host)

    def execute() -> None:
        try:
            say(f"docker-dns: {turn_on(host)}")
        except (Failure, OSError) as error:
            # Containers with --dns work without the key.
            warn(str(error))

    is_wanted = host.built_in.docker_dns == "daemon"
    if is_wanted and any(os.path.isdir(host.path(os.path.dirname(file))) for file in RESTARTS) and not status(host):
        file = find_file(host)
        yield Change("docker", f"set dns to {host.built_in.address} in {file}", execute, file)


def find_fault(host: Host) -> str:
    """Return why Docker cannot read its file, as FILE:LINE: REASON; empty if it can."""
    return json_files.find_fault(host.root, find_file(host), allows_mark=True)


def find_file(host: Host) -> str:
    """Return the path of the file that this host's Docker reads."""
    is_snap = os.path.isdir(host.path(os.path.dirname(SNAP_FILE))) and not (
        os.path.lexists(host.path(FILE)) or any(os.path.exists(host.path(path)) for path in DOCKERD)
    )
    return SNAP_FILE if is_snap else FILE


def read_settings(host: Host) -> dict[str, Any]:
    """Return the object in Docker's file, which need not exist; raise Failure if it is invalid."""
    file = find_file(host)
    return json_files.read_object(host.root, file) if os.path.lexists(host.path(file)) else {}


def status(host: Host) -> bool:
    """Return whether Docker's file has our address as its first name server; only that one is asked for every name."""
    servers = _servers(_load(host, find_file(host)))
    return isinstance(servers, list) and servers[:1] == [host.built_in.address]


def require_port(host: Host) -> None:
    """Raise Failure unless dnsmasq answers containers at the port that they ask."""
    port = re.search("^port (.+)", state.DNSMASQ_BLOCKERS.read(host), re.MULTILINE)
    if port and not is_chroot(host.root):
        raise Failure(f"dnsmasq does not answer containers at port 53: {port[1]}; remove that line first")


def turn_on(host: Host) -> str:
    """Add our address to Docker's file and return the message; raise Failure if the administrator has set the key."""
    file = find_file(host)
    content = read_bytes(host.path(file))
    settings = read_settings(host)
    address = host.built_in.address
    require_port(host)
    servers = _servers(settings)
    if status(host):
        return "already on"
    if servers is not None:
        value = json.dumps(servers, separators=(",", ":"))
        raise Failure(
            f"{file}:dns: the administrator has set it to {value}; put {address} first there, or remove it and repeat"
        )
    if has_option(host, OPTION):
        raise Failure(
            "dockerd gets --dns on its command line and would not start with the key as well; remove the option first"
        )
    if not is_chroot(host.root) and (stopped := _blocked(host)).reason:
        warn(f"containers would get no answer: {stopped.reason}; before Docker restarts: {stopped.remedy}")
    os.makedirs(host.path(state.STATE), exist_ok=True)
    try:
        _write(host, file, dump({**settings, "dns": [address]}), content)
    except BaseException:
        # After a failure none of the files may look as if we had written Docker's file.
        _forget(host)
        raise
    return f"on; {_note(host, file)}"


def turn_off(host: Host) -> str:
    """Restore Docker's file, or remove our key from a file that was changed since; return its path, if it was on."""
    written = read_bytes(host.path(WRITTEN))
    if written is None:
        return ""
    # The host may have exchanged the snap for a package, or the other way round.
    file = next((each for each in (FILE, SNAP_FILE) if read_bytes(host.path(each)) == written), find_file(host))
    settings = _load(host, file)
    if read_bytes(host.path(file)) == written:
        before = read_bytes(host.path(BEFORE))
        if before is None:
            os.unlink(host.path(file))
        else:
            replace_file(host.path(file), before, name=file)
    elif settings is None and os.path.exists(host.path(file)):
        warn(f"{file} is not valid and is left unchanged; remove {host.built_in.address} from its key dns")
    elif settings and isinstance(settings.get("dns"), list) and host.built_in.address in settings["dns"]:
        # Somebody has changed the file since, so only our address is removed.
        settings["dns"] = [server for server in settings["dns"] if server != host.built_in.address]
        replace_file(host.path(file), dump({k: v for k, v in settings.items() if k != "dns" or v}), name=file)
    _forget(host)
    return file


def _note(host: Host, file: str) -> str:
    if not host.root and missing.engine():
        return "takes effect when Docker is installed"
    return f"takes effect when Docker is restarted: {RESTARTS[file]}"


def address_users(host: Host, containers: list[dict[str, Any]]) -> list[str]:
    """Return the containers that use our address: by --dns, by the variable, or by Docker's file."""
    names = [str(each.get("Name", ""))[1:] for each in containers if _asks(host, each)]
    return [clean(name) for name in names if name != docker.REGISTRATOR_CONTAINER]


def _asks(host: Host, container: dict[str, Any]) -> bool:
    address = host.built_in.address
    if address in ((container.get("HostConfig") or {}).get("Dns") or []):
        return True
    for variable in (container.get("Config") or {}).get("Env") or []:
        if variable.startswith("CONSUL_HTTP_ADDR=") and address in re.split("[=/:]", variable):
            return True
    path = str(container.get("ResolvConfPath") or "")
    word = re.compile(rf"(?<!\w){re.escape(address)}(?!\w)", re.ASCII)
    return path != "" and word.search(read_text(host.path(path))) is not None


def has_option(host: Host, option: re.Pattern[str]) -> bool:
    """Return whether dockerd gets an option on its command line, which its file must then not have."""
    return any(option.search(read_text(host.path(path))) for path in matching(host, *COMMAND_LINES))


def _write(host: Host, file: str, content: bytes, before: bytes | None) -> None:
    folder = host.path(os.path.dirname(file))
    if not os.path.isdir(folder):
        os.mkdir(folder)
        replace_file(host.path(DIRECTORY_MADE), b"", name=DIRECTORY_MADE)
    validate(host, content)
    BEFORE.remove(host)
    if before is not None:
        replace_file(host.path(BEFORE), before, mode=0o600, name=BEFORE)
    replace_file(host.path(state.DAEMON_JSON_NEW), content, mode=0o600, name=state.STATE)
    replace_file(host.path(file), content, name=file)
    os.replace(host.path(state.DAEMON_JSON_NEW), host.path(WRITTEN))


def validate(host: Host, content: bytes) -> None:
    """Raise Failure if dockerd refuses the new file, but would start with an empty one.

    What the unit gives dockerd on its command line is missing here. Without the path of its userland proxy, for
    example, it refuses every file.
    """
    if not have("dockerd") or "--validate" not in run("dockerd", "--help").out:
        return
    fault = _fault(host, content)
    if fault and not _fault(host, b"{}\n"):
        raise Failure(f"dockerd refuses the file: {fault}")


def _fault(host: Host, content: bytes) -> str:
    """Return why dockerd refuses a file with this content; empty if it does not."""
    path = host.path(state.DAEMON_JSON_NEW)
    os.makedirs(host.path(state.STATE), exist_ok=True)
    replace_file(path, content, mode=0o600, name=state.STATE)
    try:
        validation = run("dockerd", "--validate", "--config-file", path, seconds=20)
    finally:
        os.unlink(path)
    return "" if validation.is_ok else clean(validation.out + validation.err) or "it does not say why"


def _forget(host: Host) -> None:
    if DIRECTORY_MADE.exists(host):
        with contextlib.suppress(OSError):
            os.rmdir(host.path(os.path.dirname(FILE)))
    for file in (BEFORE, WRITTEN, state.DAEMON_JSON_NEW, DIRECTORY_MADE):
        file.remove(host)
    with contextlib.suppress(OSError):
        os.rmdir(host.path(state.STATE))


def _load(host: Host, place: str) -> dict[str, Any] | None:
    """Return a file's JSON object; None if it does not contain one."""
    try:
        return json_files.read_object(host.root, place)
    except Failure:
        return None


def _servers(settings: dict[str, Any] | None) -> Any:
    """Return the value of the key; None if it is not set in Docker's view."""
    value = (settings or {}).get("dns")
    return None if value is False else value


def dump(settings: dict[str, Any]) -> bytes:
    """Return the content of Docker's file with these settings."""
    text = json.dumps(settings, indent=2, ensure_ascii=False)
    # Half of a surrogate pair is written as its escape sequence again.
    return f"{text}\n".encode("utf-8", "backslashreplace")
