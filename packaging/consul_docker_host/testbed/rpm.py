"""Systems that rpm manages: a Debian root whose interesting programs are rpms, with rpm, dnf and a local repository.

No mirror of an rpm distribution is needed. What our package depends on becomes small rpms around the real programs,
laid out and configured as Enterprise Linux 9 has them; systemd itself stays Debian's, unknown to rpm.
"""

from dataclasses import replace
from pathlib import Path

import docker

from consul_docker_host.testbed import SOURCES
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.images import (
    SYSTEM,
    TOOLS,
    Recipe,
    base_image,
    prepared_layer,
)

SOURCE = SOURCES / "rpm"
TARGET = "/usr/src/test-rpms"
# For a host that has zypper alone, and where it goes.
DNF_BY_ZYPPER = SOURCES / "dnf-by-zypper.sh"
DNF = "/usr/local/bin/dnf"
ZYPPER_REPOSITORIES = "rm -rf /etc/zypp/repos.d && ln -s /etc/yum.repos.d /etc/zypp/repos.d && dnf --quiet makecache"
CONSUL_REPOSITORY = "/srv/repository/hashicorp"
PROGRAMS = ("dnsmasq-base", "nftables")  # prepare.sh makes rpms of them
MANAGERS = ("rpm", "dnf", "createrepo-c")
MASKED = 'chroot "$1" systemctl mask getty.target console-getty.service getty-static.service'


def rpm_recipe(distribution: Distribution, *more: str) -> Recipe:
    """Return the recipe of the root with ``more`` in it, before rpm takes it over."""
    return Recipe(
        name="-".join((distribution.name, *more)),
        suite=distribution.suite,
        include=(*SYSTEM, *TOOLS, *MANAGERS, *PROGRAMS, *more),
        hooks=(MASKED,),
    )


def rpm_image(client: docker.DockerClient, distribution: Distribution, *more: str) -> str:
    """Return the image of a plain host with ``more``: dependencies in a local repository, none of them installed."""
    base = base_image(client, rpm_recipe(distribution, *more))
    sources = source_files(SOURCE)
    files = {f"{TARGET}/{name}": path for name, path in sources.items()}
    return prepared_layer(client, base, "rpm", f"sh {TARGET}/prepare.sh {TARGET}", key=content(sources), files=files)


def zypper_image(client: docker.DockerClient, distribution: Distribution, *more: str) -> str:
    """Return the image of the same plain host, where zypper does what is asked of dnf."""
    key = [DNF_BY_ZYPPER.read_text(), ZYPPER_REPOSITORIES]
    # The root has rpm-N's name, because the tests of a repository use the same one.
    same = replace(distribution, name=distribution.name.replace("zypper", "rpm"))
    base = rpm_image(client, same, "zypper", *more)
    return prepared_layer(client, base, "by-zypper", ZYPPER_REPOSITORIES, key=key, programs={DNF: DNF_BY_ZYPPER})


def consul_repository_image(client: docker.DockerClient, base: str, binary: Path, package: Path, version: str) -> str:
    """Return the base with a repository that has Consul; ``package`` is the folder of HashiCorp's files."""
    sources = source_files(package, below="package")
    files, programs = {f"{TARGET}/{name}": path for name, path in sources.items()}, {f"{TARGET}/consul": binary}
    command = f"sh {TARGET}/consul.sh {TARGET} {CONSUL_REPOSITORY} {version}"
    key = [*content(sources), *content(source_files(SOURCE)), binary.parent.name]
    return prepared_layer(client, base, "hashicorp", command, key=key, files=files, programs=programs)


def source_files(folder: Path, *, below: str = "") -> dict[str, Path]:
    """Return a folder's files by where they go below TARGET."""
    paths = sorted(path for path in folder.rglob("*") if path.is_file())
    return {str(Path(below, path.relative_to(folder))): path for path in paths}


def content(files: dict[str, Path]) -> list[str]:
    """Return what an image made of these files is kept by."""
    return [part for name, path in files.items() for part in (name, path.read_text())]
