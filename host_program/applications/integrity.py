"""Refuse a release whose files are not all in place, as after a crash of dpkg or rpm, which rename them one by one.

The package's index has the digests of the files beside each application's directory. One of those is the list, which
has the digests of the files in that directory.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from host_program.applications import compose, memory, project, serving
from host_program.applications.compose import StartError
from host_program.applications.project import BESIDE, Application, read_list
from host_program.applications.stored_data import digest_of
from host_program.containers.registrar import held
from host_program.system.process import run

# apt refuses to work while a half-installed version is in none of its repositories, even if it is given the file.
REINSTALL = (
    "deploy again, or install the package again: dpkg --install FILE, or rpm --upgrade --force FILE; from a repository:"
    " dpkg --configure -a; apt-get install --reinstall NAME, or dnf upgrade NAME; dnf reinstall NAME"
)


class IncompleteError(StartError):
    """The package's files are not those of one release."""


def verify(application: Application) -> None:
    """Raise IncompleteError for a file that differs from its digest. An update needs its whole release."""
    host, record = application.host, application.record()
    names = {application.name}
    if not record or record.fingerprint != application.fingerprint():
        names.update(project.shipped(host), project.read_index(host))
    every = [Application(host, name) for name in sorted(names)]
    if paths := [path for each in every for path in (*find_damaged_beside(each), *_find_damaged_inside(each))]:
        raise IncompleteError(describe(paths), REINSTALL)


def start_former_version(application: Application) -> None:
    """Start its stopped containers, because after a boot Docker starts only those that have a restart policy."""
    record = application.record()
    services = (record.services.keys() - memory.read(application).finished_jobs) if record else set()
    stopped = (each for each in serving.containers(application) if each["State"]["Status"] == "exited")
    if idents := [each["Id"] for each in stopped if serving.label(each, held.SERVICE) in services]:
        # `check` reports a container that does not start, and the unit's next attempt tries again.
        run("docker", "start", *idents, seconds=compose.SECONDS)


def describe(paths: Sequence[str]) -> str:
    """Return what is wrong with a package in which these files are missing or differ."""
    files = f"{paths[0]} and {len(paths) - 1} more files are" if paths[1:] else f"{paths[0]} is"
    return f"the package is incomplete, as after an interrupted installation: {files} missing or of another version"


def find_damaged_beside(application: Application) -> Iterator[str]:
    """Yield the files beside the package's directory that differ from the index, also those that it does not have."""
    digests = project.read_index(application.host).get(application.name, {}).get("digests", {})
    for ending in ("files", *BESIDE):
        path = application.host.path(f"{application.shipped}.{ending}")
        if digest_of(path) != digests.get(ending, ""):
            yield path


def _find_damaged_inside(application: Application) -> Iterator[str]:
    shipped = application.host.path(application.shipped)
    for name, entry in read_list(f"{shipped}.files").items():
        if digest_of(f"{shipped}/{name}") != entry.split()[1]:
            yield f"{shipped}/{name}"
