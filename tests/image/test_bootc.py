"""The Containerfile for image mode, whose lines are followed here on a system that rpm and dnf manage.

Its own base is not needed for that: what is made for a machine is the packages' and the Containerfile's.
"""

import re
from collections.abc import Iterator

import docker
import pytest
from docker.models.containers import Container

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.consul import consul_repository
from consul_docker_host.testbed.distributions import Family, select
from consul_docker_host.testbed.images import execute, prepare, put_file, temporary_container
from consul_docker_host.testbed.rpm import CONSUL_REPOSITORY, rpm_image
from tests.support.fixtures import engine
from tests.support.packages import NAME, built_package

__all__ = ["engine"]  # pytest finds fixtures here

FOLDER = ROOT / "packaging" / "images" / "bootc"
PACKAGES = "/run/packages"
# What the real base has.
BASE = f"""
mkdir -p {PACKAGES}
cp {CONSUL_REPOSITORY}/consul-*.rpm {PACKAGES}/
printf '#!/bin/sh\\necho "$*" >>/run/bootc\\n' >/usr/bin/bootc
chmod +x /usr/bin/bootc
printf '[Socket]\\nListenStream=/run/podman/podman.sock\\n[Install]\\nWantedBy=sockets.target\\n' \\
    >/usr/lib/systemd/system/podman.socket
"""


def instructions() -> Iterator[tuple[str, str]]:
    """Yield each instruction of the Containerfile with its words."""
    text = (FOLDER / "Containerfile").read_text()
    lines = "\n".join(line for line in text.splitlines() if not line.startswith("#")).replace("\\\n", " ")
    yield from ((line.split(maxsplit=1)[0], line.split(maxsplit=1)[1]) for line in lines.splitlines() if line.strip())


def follow(container: Container) -> None:
    """Do in a container what the instructions do in a build."""
    for instruction, words in instructions():
        if instruction == "COPY":
            source, target = words.split()
            for path in sorted((FOLDER / source).rglob("*")):
                if path.is_file():
                    put_file(container, f"{target}{path.relative_to(FOLDER / source)}", path)
        elif instruction == "RUN":
            mount = re.match(r"--mount=type=bind,source=packages,target=(\S+) ", words)
            assert mount, words
            assert mount[1] == PACKAGES
            prepare(container, words[mount.end() :])
        else:
            assert instruction in {"ARG", "FROM"}, instruction


@pytest.fixture(scope="module")
def image(engine: docker.DockerClient) -> Iterator[Container]:
    """Give a container that was made as the image is."""
    (distribution,) = select("rpm-12")
    base = consul_repository(engine, rpm_image(engine, distribution))
    with temporary_container(engine, base) as container:
        prepare(container, BASE)
        package = built_package(Family.RPM)
        put_file(container, f"{PACKAGES}/{package.name}", package)
        follow(container)
        yield container


def output(container: Container, command: str) -> str:
    """Return what a line of shell prints."""
    code, out, error = execute(container, ["sh", "-c", command])
    assert code == 0, (out + error).decode()
    return out.decode().strip()


def test_a_machine_starts_the_package_at_its_first_boot(image: Container) -> None:
    assert output(image, f"systemctl is-enabled {NAME}.target podman.socket") == "enabled\nenabled"
    assert output(image, f"cmp /etc/default/{NAME} /usr/lib/{NAME}/templates/settings && echo same") == "same"
    assert output(image, "cat /run/bootc") == "container lint"


def test_consul_finds_its_data_where_a_machine_can_write(image: Container) -> None:
    assert output(image, "readlink -m /opt/consul") == "/var/lib/consul"
    # As each boot does it, also that of a machine whose accounts are older than the image.
    output(image, "userdel consul && systemd-sysusers consul.conf && systemd-tmpfiles --create consul-data.conf")
    assert output(image, "stat -c '%U:%G %a' /var/lib/consul") == "consul:consul 750"
