"""Hosts made of a distribution's official container image: where mmdebstrap makes none, or where `--official` asks.

The image is the engine's own where it has it, else it is pulled. Making a host of it needs the network once; the
scenarios then run without one, as on the other bases.
"""

from collections.abc import Sequence

import docker
from docker.errors import DockerException, ImageNotFound

from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed import SOURCES
from consul_docker_host.testbed.distributions import Distribution, Family
from consul_docker_host.testbed.images import (
    DEPENDENCIES,
    SYSTEM,
    TOOLS,
    prepared_layer,
)
from consul_docker_host.testbed.rpm import DNF, DNF_BY_ZYPPER

SOURCE = SOURCES / "official"
TARGET = "/usr/src/official.sh"
# Images of containers have few programs: Amazon Linux's lacks even find, and Fedora's hostname. Some have curl from a
# smaller package, which the other one would conflict with, so the program is asked for.
RPM_SYSTEM = (
    *("systemd", "iproute", "ca-certificates", "procps-ng", "shadow-utils", "util-linux", "findutils", "hostname"),
    *("bind-utils", "/usr/bin/curl", "jq", "createrepo_c", "rpm-build"),
)
RPM_DEPENDENCIES = ("dnsmasq", "nftables", "iproute", "python3", "procps-ng", "shadow-utils")
# The same in openSUSE's words. Leap 16 has no dnf: zypper does what is asked of it.
SUSE_NAMES = {
    "systemd": "systemd-sysvinit",  # it has /sbin/init, in a package of its own until Leap 15
    "iproute": "iproute2",
    "procps-ng": "procps",
    "shadow-utils": "shadow",
    "/usr/bin/curl": "curl",
}


def wanted(distribution: Distribution) -> tuple[str, tuple[str, ...], tuple[str, ...]]:
    """Return the script of a distribution's package manager, what it installs, and what it lays within reach."""
    if distribution.family is Family.DEB:
        return "apt.sh", (*SYSTEM, *TOOLS), DEPENDENCIES
    if distribution.manager == "zypper":
        installed, near = ([SUSE_NAMES.get(name, name) for name in names] for names in (RPM_SYSTEM, RPM_DEPENDENCIES))
        return "rpm.sh", tuple(installed), tuple(near)
    return "rpm.sh", RPM_SYSTEM, RPM_DEPENDENCIES


def official_image(client: docker.DockerClient, distribution: Distribution, *more: str) -> str:
    """Return the image of a plain host with the packages ``more`` installed."""
    script, installed, near = wanted(distribution)
    return prepared_image(client, distribution, script, (*installed, *more), near)


def prepared_image(
    client: docker.DockerClient, distribution: Distribution, script: str, installed: Sequence[str], near: Sequence[str]
) -> str:
    """Return the official image after the script has installed some packages and downloaded those in ``near``."""
    base = pulled(client, distribution)
    argument = f"'{' '.join(installed)}' '{' '.join(near)}'"
    files = {TARGET: SOURCE / script} | ({DNF: DNF_BY_ZYPPER} if distribution.manager == "zypper" else {})
    key = [*(path.read_text() for path in files.values()), argument]
    command = f"sh {TARGET} {argument}; rm {TARGET}"
    return prepared_layer(client, base, "official", command, key=key, programs=files, is_online=True)


def pulled(client: docker.DockerClient, distribution: Distribution) -> str:
    """Return the official image under a name of the tests' own, by its content: a newer one makes a new base."""
    try:
        try:
            image = client.images.get(distribution.image)
        except ImageNotFound:
            image = client.images.pull(distribution.image)
    except DockerException as error:
        raise BuildError(
            f"{distribution.name}: {distribution.image} cannot be had: {error}",
            hint="its registry must be reachable; `docker load` brings an image to an engine without one",
        ) from error
    name = f"consul-docker-host-test:{distribution.name}-{str(image.id).partition(':')[2][:12]}"
    image.tag(*name.split(":"))
    return name
