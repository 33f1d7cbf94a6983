"""Decide where and when the test hosts run the applications.

The server runs all of them, in the package's order. The client runs those that keep no data.
"""

import time
from collections.abc import Iterable

from consul_docker_host.acceptance import applications, provision, secret_files, units
from consul_docker_host.acceptance.host import InstalledHost, members, on_each
from consul_docker_host.acceptance.subject import Subject
from consul_docker_host.core.workspace import PROJECT


def on_host(host: InstalledHost, names: Iterable[str]) -> list[str]:
    """Return those of the applications that this host runs."""
    with_data = {each.name for each in host.subject.applications if each.data}
    return [name for name in names if host.role == "server" or name not in with_data]


def is_postponed(subject: Subject) -> bool:
    """Return whether the applications start only once the cluster works. A single plain one saves that time."""
    own = subject.applications
    return len(own) > 1 or any(each.awaits_job or each.files or subject.given_files for each in own)


def supply_files(host: InstalledHost) -> None:
    """Write throwaway content for the files that neither test.files, the host nor the package has."""
    for application in host.subject.applications:
        for path, text in application.files.items():
            if path not in host.subject.files and not host.file(path).exists:
                # The deploy ends each file with a line break.
                secret_files.write(host, path, f"{text}\n".encode())


def start(server: InstalledHost) -> None:
    """Start postponed applications; the client waits for those that only the server runs."""
    on_each(server, supply_files)
    if not is_postponed(server.subject):
        return
    names, client = applications.running(server), members(server)[-1]
    shared = on_host(client, names)
    if only_server := [name for name in names if name not in shared]:
        _select(server)
        applications.await_serving(server, only_server, time.monotonic())
        # A host waits only a minute for an earlier application, so a job may have failed for lack of it.
        await_new_attempt(server, shared)
        _select(client)
    else:
        on_each(server, _select)


def _select(host: InstalledHost) -> None:
    host.run(["rm", provision.POSTPONED])
    setting = f"APPLICATIONS={host.file(provision.SELECTED).text}"
    # An application that fails has a check of its own.
    host.run([PROJECT, "set", setting], check=False, seconds=provision.APPLY_SECONDS)


def await_new_attempt(host: InstalledHost, names: Iterable[str]) -> None:
    """Wait until each unit has succeeded, or has failed in an attempt that begins from now on.

    A job fails while the cluster is down, and `check` reports that error until a further attempt has passed the job.
    """
    end = time.monotonic() + applications.WORK_SECONDS
    for unit in (f"{PROJECT}-application@{name}.service" for name in names):
        first = found = units.show(host, unit)[unit]
        while found["SubState"].startswith(("running", "auto-restart")) and time.monotonic() < end:
            if found["SubState"] != "running" and found["NRestarts"] != first["NRestarts"]:
                break
            time.sleep(1)
            found = units.show(host, unit)[unit]
