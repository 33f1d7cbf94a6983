"""Decide which of the package's applications this host runs, and which it withholds because they keep data."""

from __future__ import annotations

from typing import TYPE_CHECKING

from host_program.applications.project import KEY, Application, in_order, key_problem, read_index, shipped, started
from host_program.containers.data_paths import DISPOSABLE
from host_program.settings import SET, Host

if TYPE_CHECKING:
    from host_program.applications.mounts import Mount
    from host_program.applications.serving import Container


def selected(host: Host) -> list[str]:
    """Return the applications that this host is to run."""
    return [name for name in shipped(host) if is_selected(host, name)]


def is_selected(host: Host, name: str) -> bool:
    """Return whether this host is to run an application. A mistake in the key stops none that runs."""
    words = host.values[KEY].split()
    if name not in shipped(host):
        return False
    if any(problem.key == KEY for problem in host.problems):
        return name in started(host)
    if is_unset(host):
        return name not in data_that_needs_a_setting(host) or name in started(host) or _has_data(host, name)
    return words == ["all"] or name in words or bool(key_problem(host) and name in started(host))


def _has_data(host: Host, name: str) -> bool:
    from host_program.applications import own_data  # noqa: PLC0415 - it is slow to load, and few hosts need it

    return own_data.has_own_data(Application(host, name))


def wanted_fingerprint(application: Application) -> str:
    """Return the digest of an application's files and secrets; empty if this host is not to run it."""
    return application.fingerprint() if is_selected(application.host, application.name) else ""


def is_unset(host: Host) -> bool:
    """Return whether neither the package nor the settings file chooses applications. An empty line chooses none."""
    return not (host.values[KEY] or KEY in host.lines or any(problem.key == KEY for problem in host.problems))


def data_that_needs_a_setting(host: Host) -> dict[str, list[str]]:
    """Return the volumes and paths of each application that may run only where it has its data, by its name."""
    index = read_index(host) if is_unset(host) else {}
    return {name: each["data"] for name, each in index.items() if each.get("data") and not each.get("data_per_host")}


def withheld(host: Host) -> list[str]:
    """Return the applications that this host does not start, because they keep data and no setting names them."""
    return [name for name in data_that_needs_a_setting(host) if not is_selected(host, name)]


def describe_withheld(host: Host) -> list[str]:
    """Return a sentence about each withheld application, with the command that starts it."""
    return [
        f"this host does not run {name}, which keeps data and starts only where a setting names it;"
        f" to start it here: {start_command(host, name)}"
        for name in withheld(host)
    ]


def start_command(host: Host, *names: str) -> str:
    """Return the command that names these applications, and all that the host already runs."""
    return f"{SET} {KEY}={','.join(in_order(host, [*selected(host), *names])) or 'none'}"


def refuse_first_data(application: Application, containers: list[Container], wanted: list[Mount]) -> None:
    """Raise StartError if a running application is to keep data for the first time, and no setting names it.

    It may run on every host, and each one would get a database of its own.
    """
    from host_program.applications import compose, own_data  # noqa: PLC0415 - `check` and `status` need neither

    host = application.host
    data = data_that_needs_a_setting(host).get(application.name)
    if data and own_data.is_first(application, containers, wanted):
        raise compose.StartError(
            f"the new version keeps data in {', '.join(data)}, and no setting names it for this host",
            f"take it off the other hosts, and on the one that is to have the data: {start_command(host)}",
        )


def refuse_image_volumes(application: Application, containers: list[Container], volumes: list[str]) -> None:
    """Raise StartError if only an image shows that an application keeps data, and this host is not chosen for it."""
    from host_program.applications import compose, own_data, storage  # noqa: PLC0415 - `check` needs none of them

    host = application.host
    if not (volumes and is_unset(host)) or read_index(host).get(application.name, {}).get("data_per_host"):
        return
    if not (storage.of_application(application, containers) or own_data.has_own_data(application)):
        raise compose.StartError(
            f"an image declares a volume ({', '.join(volumes)}), and no setting names the application for this host",
            f"list that path below volumes in the Compose file, or in the label {DISPOSABLE} if its files may be lost;"
            f" to keep the data on this host: {start_command(host)}",
        )
