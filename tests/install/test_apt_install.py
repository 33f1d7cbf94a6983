"""Scenario: a reader adds a signed repository to a host with Docker and Consul, and types the README's commands."""

import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.deploy.kit import CDH
from tests.install.compose_kit import write_files
from tests.repository.client import Client
from tests.repository.site import URL, make_keys
from tests.support.containers import application
from tests.support.containers.settled import ready_image
from tests.support.containers.with_docker import load_images
from tests.support.documented import block_with, steps

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.needs("gpg", "gpg-agent"), pytest.mark.timeout(900)]

INSTALL = "apt install consul-docker-host"
LOOKUP = "getent hosts nginx.service.consul"


@pytest.fixture
def repository(tmp_path):
    """Give the directory of a repository with the default package."""
    keys, settings = make_keys(), f'[repository]\nurl = "{URL}"\nkey_file = "archive.asc"\n'
    write_files(tmp_path, {"cdh.toml": settings, "archive.asc": keys.public("old")})
    for task in (["build.deb", "--backend=nfpm"], ["repo", "--key", str(keys.archive)]):
        run([sys.executable, *CDH, *task], cwd=tmp_path, env={"PYTHONPATH": f"{ROOT}/packaging:{ROOT}"})
    return tmp_path / "dist/repository"


def test_apt_installs_the_package_by_its_name_and_a_container_gets_a_name(lab, upstream, installer, repository):
    image = ready_image(lab, application.engine_image(lab, "docker-upgrades"), "application-upgrades", installer)
    adding = block_with(ROOT / "docs/install/hosts.md", INSTALL).removesuffix(f"{INSTALL}\n")
    (step,) = steps(ROOT / "README.md")
    with lab.host(image, name=step.host, resolv_conf=upstream.resolv_conf) as host:
        load_images(host)
        Client(host).serve(repository)
        host.run("rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*")
        host.run(["sh", "-ec", adding.replace("https://packages.example.com", URL)], seconds=120)
        for command in step.commands:
            host.run(f"yes | {command}", seconds=300)
        host.wait_until(LOOKUP, 30)
        assert host.output(LOOKUP).split() == [host.address(), "nginx.service.consul"]
