"""Copy an application's files from the package to the directory that it runs from. Its own data there stays."""

from __future__ import annotations

import contextlib
import hashlib
import os
import shutil

from host_program import state
from host_program.applications.project import Application, read_list
from host_program.system.files import SUFFIX, open_regular, replace_file
from host_program.system.output import Failure, say


def preview(application: Application) -> str:
    """Return a directory in which Compose sees the package's version of the project with the host's secrets."""
    host = application.host
    directory, shipped = host.path(f"{state.APPLICATIONS_RUN}/{application.name}"), host.path(application.shipped)
    shutil.rmtree(directory, ignore_errors=True)
    os.makedirs(directory)
    for name in os.listdir(shipped):
        os.symlink(f"{shipped}/{name}", f"{directory}/{name}")
    _link_secrets(application, directory)
    return directory


def install(application: Application) -> None:
    """Write the files that have changed in the package, and remove those that it no longer has."""
    directory, shipped = (application.host.path(path) for path in (application.directory, application.shipped))
    former, wanted = read_list(f"{directory}.files"), read_list(f"{shipped}.files")
    os.makedirs(directory, exist_ok=True)
    for name in former.keys() - wanted.keys():
        path = _inside(directory, name)
        if _digest(path) == former[name].split()[1]:
            os.unlink(path)
            # A file may take the place of a directory, but an empty one may also be mounted.
            if os.path.dirname(name) in wanted:
                with contextlib.suppress(OSError):
                    os.rmdir(os.path.dirname(path))
    for name, entry in wanted.items():
        path = _inside(directory, name)
        if former.get(name) != entry or not os.path.isfile(path):
            _replace(f"{shipped}/{name}", path, entry, former.get(name, entry))
    _link_secrets(application, directory)
    replace_file(f"{directory}.files", "".join(f"{entry} {name}\n" for name, entry in wanted.items()).encode())


def _inside(directory: str, name: str) -> str:
    """Return a file's path. A container may have put a link into a mounted directory, which root must not follow."""
    parent = os.path.normpath(os.path.join(os.path.realpath(directory), os.path.dirname(name)))
    if os.path.realpath(parent) != parent:
        raise Failure(f"{parent} is a link, where the package has a directory; move it away")
    return os.path.join(parent, os.path.basename(name))


def _replace(source: str, path: str, entry: str, former: str) -> None:
    mode, digest = entry.split()
    os.makedirs(os.path.dirname(path), exist_ok=True)
    if os.path.lexists(path) and _digest(path) not in {digest, former.split()[1]}:
        os.replace(path, f"{path}.saved")
        say(f"{path} was changed on this host, and is now {path}.saved")
    beside = f"{path}{SUFFIX}new"
    with contextlib.suppress(FileNotFoundError):
        os.unlink(beside)
    with open(source, "rb") as original, open(beside, "xb") as copy:
        shutil.copyfileobj(original, copy)
        os.fchmod(copy.fileno(), int(mode, 8))
        copy.flush()
        os.fsync(copy.fileno())
    os.replace(beside, path)


def _digest(path: str) -> str:
    digest = hashlib.sha256()
    try:
        with open_regular(path) as file:
            while part := file.read(1 << 20):
                digest.update(part)
    except OSError:
        return ""
    return digest.hexdigest()


def _link_secrets(application: Application, directory: str) -> None:
    """Let .env be the host's secrets, so that both ${NAME} and "env_file: .env" work."""
    link, secrets = f"{directory}/.env", application.host.path(application.secrets)
    if os.path.islink(link):
        os.unlink(link)
    elif os.path.lexists(link):
        raise Failure(f"{link} is not read; move it: install -D -m 0600 {link} {secrets} && rm {link}")
    if os.path.exists(secrets):
        os.symlink(secrets, link)
