"""Scenario: a closed network serves Consul from its own repository, and a host becomes what the article promises."""

import shutil
import zipfile
from pathlib import Path

import pytest

from consul_docker_host.consul_release.release import build_packages
from consul_docker_host.core.workspace import file_digest
from consul_docker_host.settings.load import project_settings
from consul_docker_host.testbed.consul_binary import VERSION, architecture, consul_binary
from consul_docker_host.testbed.distributions import Distribution, Family
from tests.repository.client import Client, command_for_root
from tests.repository.site import NEW_VERSION, Site, site_key
from tests.support.kept import kept_directory
from tests.support.packages import ADDRESS, DIG, NAME, Installer

pytestmark = [
    pytest.mark.long,
    pytest.mark.runs_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.long_also_on("rpm-12"),
]


@pytest.fixture(scope="session")
def tree(site: Site, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Give a repository with Consul, made of an archive as HashiCorp publishes it, signed by a key of the tests'."""

    def publish(target: Path) -> None:
        folder = tmp_path_factory.mktemp("release")
        provide_consul(site, folder)
        shutil.copytree(site.publish("rotated", "--with-consul"), target)

    key = [*site_key(site.keys), VERSION, architecture(), Path(__file__).read_bytes()]
    return kept_directory("consul-site", tmp_path_factory.mktemp("consul") / "tree", key=key, make=publish)


def provide_consul(site: Site, folder: Path) -> None:
    """Make the packages of an archive as HashiCorp publishes it, in the site's dist/."""
    archive = folder / f"consul_{VERSION}_linux_{architecture()}.zip"
    with zipfile.ZipFile(archive, "w") as opened:
        opened.write(consul_binary(), "consul")
    sums = folder / f"consul_{VERSION}_SHA256SUMS"
    sums.write_text(f"{file_digest(archive)}  {archive.name}\n")
    sums.with_name(f"{sums.name}.sig").write_text(site.keys.sign(["wrong"], sums.read_text(), "--detach-sign"))
    key = folder / "hashicorp.asc"
    key.write_text(site.keys.public("wrong"))
    build_packages(
        site.work, project_settings(site.work), version=VERSION, archive=str(archive), key=str(key), backend="nfpm"
    )


def test_consul_and_the_package_come_from_one_repository(
    client: Client, tree: Path, distribution: Distribution
) -> None:
    host = client.host
    client.serve(tree)
    if distribution.family is Family.DEB:
        host.run("rm /etc/apt/preferences.d/consul-docker-host-test")  # for these tests alone Consul may exist
        command = command_for_root(tree / "index.html", "apt-add").replace("apt-get ", "apt-get --yes ")
    else:
        host.run("mkdir -p /etc/pki/rpm-gpg")
        command = command_for_root(tree / "index.html", "dnf-add").replace("dnf install", "dnf --assumeyes install")
    environment = {"DEBIAN_FRONTEND": "noninteractive"}
    host.run(f"set -e\n{command} consul", seconds=180, environment=environment)
    assert host.output("consul version").startswith(f"Consul v{VERSION}")
    host.run('[ "$(stat -c %U:%G /etc/consul.d/consul.hcl)" = consul:consul ]')
    Installer(package=tree, family=distribution.family).become_server(host)
    assert host.output(f"{DIG} consul.service.consul @{ADDRESS}") == host.address()


def test_removing_consul_leaves_its_data(client: Client, distribution: Distribution) -> None:
    remove = client.apt if distribution.family is Family.DEB else client.dnf
    remove("remove", "consul")
    host = client.host
    assert not host.file("/usr/bin/consul").exists
    assert host.file("/opt/consul/raft").exists
    assert host.run(["systemctl", "--quiet", "is-active", "consul.service"], check=False).returncode != 0
    assert host.output(f"systemctl is-active {NAME}.target") == "active"


def test_install_sh_adds_the_repository_and_takes_consul_from_it(client, tree, distribution) -> None:
    """The host has no Docker to be had, so a stand-in is there before."""
    host, is_deb = client.host, distribution.family is Family.DEB
    (client.apt if is_deb else client.dnf)("remove", NAME)
    host.run(f"rm -f /etc/apt/sources.list.d/{NAME}.* /etc/yum.repos.d/{NAME}.* /usr/share/keyrings/{NAME}-*")
    host.run(f"rm -f /etc/pki/rpm-gpg/*{NAME}; ln -s /bin/false /usr/local/bin/docker")
    if not is_deb:
        host.run("rm /usr/bin/apt-get")  # the simulated system is a Debian root
    for _ in range(2):
        host.run(command_for_root(tree / "index.html", "install-all"), seconds=300)
    version = client.version if is_deb else client.rpm_version
    assert (version(NAME), version(f"{NAME}-archive-keyring")) == (NEW_VERSION, f"{NEW_VERSION}+rotated")
    assert host.output("consul version").startswith(f"Consul v{VERSION}")
    assert host.output("ls /etc/apt/sources.list.d /etc/yum.repos.d 2>&1 | grep -c hashicorp; true") == "0"
