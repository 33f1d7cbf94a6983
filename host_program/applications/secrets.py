"""Find the secrets that reach a container past the project's description, which Compose therefore does not compare."""

from __future__ import annotations

import os
import tempfile
from typing import NamedTuple

from host_program.applications import compose, mounts
from host_program.applications.compose import Config, StartError
from host_program.applications.project import SECRETS, Application, read_list
from host_program.applications.serving import Container
from host_program.applications.stored_data import digest_of
from host_program.containers import data_paths
from host_program.containers.registrar import engine
from host_program.system.files import read_bytes, read_text
from host_program.system.output import PROGRAM
from host_program.system.process import run

# The unit's sandbox has other files here than the host.
HIDDEN = ("/tmp/", "/var/tmp/", "/dev/", "/proc/")  # noqa: S108 - nothing is written there


class Secret(NamedTuple):
    """A secret or config at ``target`` in a container: a variable's value, or the digest of the host's ``file``."""

    target: str
    value: str
    file: str = ""


def of_services(application: Application, preview: str, config: Config) -> dict[str, list[Secret]]:
    """Return each service's secrets; raise StartError for a missing one, which Compose notices only after the drain.

    ``config`` is the result of `mounts.as_run`.
    """

    def source(path: str) -> str:
        """Return where the content of a file is now: the application's directory still has the former .env."""
        return f"{preview}/.env" if path == application.host.path(f"{application.directory}/.env") else path

    grants = {name: _grants(config, service) for name, service in config["services"].items()}
    names = sorted({each["environment"] for own in grants.values() for each in own.values() if each.get("environment")})
    values = compose.resolve(application, preview, dict.fromkeys(names)) if names else {}
    if unset := [name for name in names if values[name] is None]:
        raise compose.unset_error(application, unset)
    found: dict[str, list[Secret]] = {name: [] for name in grants}
    for name, own in grants.items():
        for target, each in own.items():
            if each.get("environment"):
                found[name].append(Secret(target, values[each["environment"]] or ""))
            elif file := _host_file(application, each.get("file") or ""):
                if not os.path.exists(source(each["file"])):
                    raise StartError(f"{name} needs {file}, which is missing", f"create it, then: {PROGRAM} apply")
                found[name].append(Secret(target, digest_of(source(each["file"])), file))
    for mount in mounts.of_project(config):
        file = _host_file(application, mount.source)
        if data_paths.is_below(file, application.host.path(SECRETS)) and os.path.isfile(source(mount.source)):
            found[mount.service].append(Secret(mount.target, digest_of(source(mount.source)), file))
    return found


def _grants(config: Config, service: Config) -> dict[str, Config]:
    """Return the definitions of a service's secrets and configs, by their paths in the container."""
    return {
        os.path.join(top, each.get("target") or each["source"]): config[kind][each["source"]]
        for kind, top in (("configs", "/"), ("secrets", "/run/secrets"))
        for each in service.get(kind) or ()
    }


def _host_file(application: Application, path: str) -> str:
    """Return the path of a file that the administrator provides; empty for one of the package."""
    directory = application.host.path(application.directory)
    if path == f"{directory}/.env":
        return application.host.path(application.secrets)
    if data_paths.is_below(path, directory):
        shipped = read_list(application.host.path(f"{application.shipped}.files"))
        return "" if os.path.relpath(path, directory) in shipped else path
    return path if path.startswith("/") and (application.host.root or not path.startswith(HIDDEN)) else ""


def watched_files(application: Application, preview: str, secrets: dict[str, list[Secret]]) -> list[str]:
    """Return the host's files whose change is a reason for an update: those of secrets, and each `env_file`."""
    # Compose resolves env files away, so the package lists them as they are written.
    written = read_text(application.host.path(f"{application.shipped}.env-files")).splitlines()
    texts = {f"P{at}": path for at, path in enumerate(written) if "$" in path}
    resolved = compose.resolve(application, preview, dict(texts)).values() if texts else ()
    paths = (*(path for path in written if "$" not in path), *filter(None, resolved))
    files = {_host_file(application, path) for path in paths}
    files |= {secret.file for own in secrets.values() for secret in own}
    root = application.host.root
    return sorted(file.removeprefix(root) for file in files - {"", application.host.path(application.secrets)})


def is_in(container: Container, secret: Secret, scratch: str) -> bool:
    """Return whether a container of which nothing was recorded has today's secret."""
    if secret.file:
        started = engine.nanoseconds(container["State"].get("StartedAt") or "")
        return os.path.exists(secret.file) and os.stat(secret.file).st_ctime_ns < started
    with tempfile.TemporaryDirectory(dir=scratch) as private:
        run("docker", "cp", f"{container['Id']}:{secret.target}", f"{private}/copy", seconds=compose.SECONDS)
        return (read_bytes(f"{private}/copy") or b"") == secret.value.encode()
