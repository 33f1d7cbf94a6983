"""The image of a test host: a distribution with Consul, on which the package can be installed without a network."""

# ruff: noqa: S108 - paths of the container

import shlex

import docker

from consul_docker_host.acceptance import SCRIPTS
from consul_docker_host.acceptance.consul import Consul
from consul_docker_host.acceptance.subject import Subject, package_names
from consul_docker_host.core import proxy
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.run import network_environment
from consul_docker_host.core.workspace import file_digest
from consul_docker_host.testbed import official, tools
from consul_docker_host.testbed.bases import Bases
from consul_docker_host.testbed.consul import consul_rpm_image
from consul_docker_host.testbed.consul_binary import SOURCE
from consul_docker_host.testbed.images import prepared_layer
from consul_docker_host.testbed.rpm import content, source_files

TREE = "/var/tmp/consul"


def ensure_tools(*names: str) -> None:
    """Install these system packages as root, or raise BuildError with the command that installs them."""
    tools.ensure_packages([tools.packages()[name] for name in names])


def is_official(client: docker.DockerClient, subject: Subject) -> bool:
    """Return whether the host is made of the distribution's official image, which is pulled for that."""
    distribution = subject.distribution
    if not distribution.suite:
        return True
    if subject.is_simulated or subject.engine is not None:
        return False
    try:
        official.pulled(client, distribution)
    except BuildError:
        say(f"{distribution.image} cannot be pulled: the base image is made by mmdebstrap")
        return False
    return True


def host_image(client: docker.DockerClient, subject: Subject, consul: Consul) -> str:
    """Return the image for the subject; every layer is cached."""
    bases = Bases(client=client, distribution=subject.distribution, prefers_official=is_official(client, subject))
    if not bases.is_official:
        ensure_tools("mmdebstrap", "debian-archive-keyring")
    if subject.is_deb:
        base = _with_docker_and_consul(client, bases.docker_host(), consul)
        if subject.applications:
            command = _command("compose.sh")
            base = prepared_layer(client, base, "compose", command, key=[command], is_online=True)
        return _with_downloads(client, base, subject)
    program, version = consul.program, consul.package_version
    if subject.is_simulated:
        return _with_simulated(client, consul_rpm_image(client, bases.host(), program, version), subject)
    script, installed, near = official.wanted(subject.distribution)
    further = [package_names(dependency)[0] for dependency in subject.depends]
    base = official.prepared_image(client, subject.distribution, script, installed, (*near, *further))
    return consul_rpm_image(client, base, program, version)


def _command(name: str, *arguments: str) -> str:
    return shlex.join(["sh", "-c", (SCRIPTS / name).read_text(), name, *arguments])


def _with_docker_and_consul(client: docker.DockerClient, base: str, consul: Consul) -> str:
    sources, programs = source_files(SOURCE / "package"), {f"{TREE}/usr/bin/consul": consul.program}
    files = {f"{TREE}/{name}": path for name, path in sources.items()}
    command = _command("image.sh", TREE, consul.package_version)
    key = [command, consul.program.parent.name, *content(sources)]
    return prepared_layer(client, base, "own", command, key=key, files=files, programs=programs)


def _with_downloads(client: docker.DockerClient, base: str, subject: Subject) -> str:
    """Add the further dependencies to apt's cache. This step has a network, so it installs nothing."""
    if not (subject.depends or subject.earlier):
        return base
    packages = {f"/var/tmp/{n}.deb": path for n, path in enumerate((subject.package, subject.earlier)) if path}
    command = _command("dependencies.sh", "download", *packages)
    key = [command, *subject.depends, file_digest(subject.earlier) if subject.earlier else ""]
    try:
        return prepared_layer(client, base, "deps", command, key=key, files=packages, is_online=True)
    except BuildError as error:
        said = "\n".join(f"    {line}" for line in error.message.splitlines()[-8:])
        note = proxy.note_of(network_environment())
        raise BuildError(
            f"{subject.distribution.name}: the package's dependencies cannot be downloaded {note}\n{said}",
            hint="package.depends must name packages of the distribution's own archive, which must be reachable",
        ) from error


def _with_simulated(client: docker.DockerClient, base: str, subject: Subject) -> str:
    # The first release depends on curl and jq, which rpm does not know of here.
    names = [*(package_names(each)[0] for each in subject.depends), *(("curl", "jq") if subject.earlier else ())]
    if not names:
        return base
    command = _command("dependencies.sh", "simulate", *names)
    return prepared_layer(client, base, "deps", command, key=[command])
