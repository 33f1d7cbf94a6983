"""Scenario: Debian 13's mkosi builds the example with the guide's commands, and two machines boot from its disk."""

import re
import shutil

import pytest

from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image.bootstrap import BOOTSTRAP, QUICKLY
from consul_docker_host.image.request import own_deb
from consul_docker_host.testbed.consul import consul_package
from consul_docker_host.testbed.speed import scaled
from tests.image.bakes_kit import (
    PAGE,
    assert_docker_is_set_up,
    assert_sealed,
    assert_two_nodes,
    examples_of,
    running_cluster,
    unpack,
)
from tests.support.documented import block_with
from tests.support.tested import DIST

pytestmark = [pytest.mark.long, pytest.mark.timeout(5400), pytest.mark.sequence, pytest.mark.needs("root")]

BUILDER = "build-machine"
# mkosi makes namespaces of its own, which the kernel refuses in a chroot. So the system becomes the real root.
ENTER = f"""
mount --bind "$1" "$1"
cd "$1"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t tmpfs tmpfs run
mount --rbind /dev dev
pivot_root . mnt
umount --lazy /mnt
hostname {BUILDER}
echo "127.0.0.1 localhost {BUILDER}" >/etc/hosts
cd /project
exec sh -ec "$2"
"""


def limit_archives(system, example):
    """Let mkosi use the system's archives. Its own list also has that of debug symbols, which mirrors lack."""
    lines = re.findall(r"(?m)^deb (?:\[.*\] )?(\S+) (\S+)", (system / "etc/apt/sources.list").read_text())
    common = "Types: deb\nComponents: main\nSigned-By: /usr/share/keyrings/debian-archive-keyring.gpg"
    sources = example / "mkosi.sandbox/etc/apt/sources.list.d/mkosi.sources"
    sources.parent.mkdir(parents=True)
    sources.write_text("".join(f"{common}\nURIs: {url}\nSuites: {suite}\n\n" for url, suite in lines))


@pytest.fixture(scope="module")
def builder(tmp_path_factory):
    """Give a plain Debian 13 with a user's project: the examples, the package, and that of Consul."""
    system = tmp_path_factory.mktemp("mkosi") / "debian"
    options = ("--variant=apt", "--include=mount,sudo", '--aptopt=APT::Get::Assume-Yes "true"')
    environment = network_environment() | QUICKLY
    run([*BOOTSTRAP, "mmdebstrap", *options, "trixie", str(system)], env=environment, timeout=scaled(900))
    project = system / "project"
    shutil.copytree(ROOT / "packaging/images", examples_of(project)[1], ignore=shutil.ignore_patterns("packages"))
    limit_archives(system, examples_of(project)[1] / "mkosi")
    (project / "dist/consul").mkdir(parents=True)
    shutil.copy(own_deb(Workspace(root=ROOT, out=DIST)), project / "dist")
    shutil.copy(consul_package(), project / "dist/consul" / f"{consul_package().stem}_amd64.deb")
    yield system
    shutil.rmtree(system)


@pytest.fixture(scope="module")
def image(builder):
    """Give the disk that the guide's commands build."""
    line, _ = examples_of(builder / "project")
    commands = f"apt-get update\n{line}\n{block_with(PAGE, 'sudo mkosi')}"
    # The system's sudo must keep a proxy's variables.
    (builder / "etc/sudoers.d/environment").write_text("Defaults !env_reset\n")
    environment = network_environment() | {"HOME": "/root", "TMPDIR": "/tmp", "DEBIAN_FRONTEND": "noninteractive"}
    enter = [*BOOTSTRAP, "unshare", "--uts", "sh", "-ec", ENTER, "enter", str(builder)]
    run([*enter, commands], env=environment, timeout=scaled(1800))
    return builder / "project/dist/mkosi/consul-docker-host.raw"


@pytest.fixture(scope="module")
def root(image, tmp_path_factory):
    """Give the files of the disk."""
    return unpack(image, tmp_path_factory.mktemp("files"))


def test_the_disk_has_no_identity_and_nothing_of_the_build_machine(root, builder):
    resolvers = re.findall(r"(?m)^nameserver\s+(?!127\.|::1)(\S+)", (builder / "etc/resolv.conf").read_text())
    assert_sealed(root, [BUILDER, *resolvers])


def test_docker_is_set_up_as_in_our_own_image(root):
    assert_docker_is_set_up(root)


def test_mkosi_enables_no_unit_that_its_package_leaves_disabled(root):
    """By default it enables every unit, also that of nftables, which flushes the rules of Docker and of the guard."""
    enabled = {path.name for path in root.glob("etc/systemd/system/*.wants/*")}
    assert "consul-docker-host.target" in enabled
    assert enabled & {"nftables.service", "ssh.socket"} == set()


def test_it_installs_security_updates_except_for_docker_and_consul(root):
    assert (root / "etc/systemd/system/timers.target.wants/apt-daily-upgrade.timer").is_symlink()
    assert 'Unattended-Upgrade "1"' in (root / "etc/apt/apt.conf.d/20auto-upgrades").read_text()
    assert (root / "etc/apt/apt.conf.d/52unattended-upgrades-docker-consul").is_file()


def test_two_machines_join_one_cluster_as_two_nodes(image, tmp_path):
    with running_cluster(image, tmp_path, is_bios=False) as (server, client):
        assert_two_nodes(server, client)
        assert "/trixie-security/InRelease" in server.run("apt-get update --print-uris")
        assert server.run('. /etc/os-release; echo "$ID $VERSION_ID"') == "debian 13"
