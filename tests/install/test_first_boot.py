"""A fresh machine without Docker, Consul and dnsmasq boots with a snippet as its user data, and becomes a working host.

The snippets are those of a project whose settings name the test's archives. tests/vm boots them with an own kernel.
"""

import functools
from collections.abc import Iterator
from dataclasses import replace

import pytest
import yaml

from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import execute, temporary_container
from consul_docker_host.testbed.lab import reboot
from tests.support.containers.upstream import running_upstream
from tests.support.first_boot.archives import NAME as ARCHIVES
from tests.support.first_boot.archives import NAMES, make_archives
from tests.support.first_boot.containers import Cloud, cloud_image
from tests.support.first_boot.scenario import assert_scenario, cloud_init_output, cloud_init_status
from tests.support.first_boot.web import serving
from tests.support.packages import ADDRESS, NAME
from tests.support.proxy import proxy_to

pytestmark = [
    pytest.mark.only_on("debian-13", "rpm-12", "ubuntu-22.04", "ubuntu-24.04", "ubuntu-26.04"),
    pytest.mark.runs_on("debian-13"),
    pytest.mark.timeout(1200),
    pytest.mark.long_also_on("rpm-12"),
]
PROGRAMS = f"for each in consul dnsmasq docker {NAME}; do command -v $each; done; true"
STANDALONE = {Family.DEB: "standalone.yaml", Family.RPM: "standalone-dnf.yaml"}
PROXY_FILES = {
    Family.DEB: ("/etc/apt/apt.conf.d/90proxy", 'Acquire::http::Proxy "http://me:hid@den@{}";\n'),
    Family.RPM: ("/etc/dnf/dnf.conf", "proxy=http://{}\nproxy_username=me\nproxy_password=hid@den\n"),
}
IS_INSTALLED = {Family.DEB: f"dpkg-query --status {NAME} | grep -q 'ok installed'", Family.RPM: f"rpm --query {NAME}"}


@pytest.fixture(scope="module")
def cloud(lab, bases, base, distribution, registrator, tmp_path_factory) -> Iterator[Cloud]:
    image = cloud_image(bases)
    with temporary_container(lab.client, image) as container:
        assert execute(container, ["sh", "-c", PROGRAMS])[1] == b""
        suite = execute(container, ["sh", "-c", '. /etc/os-release; printf %s "$VERSION_CODENAME"'])[1].decode()
    folder, has_rpm = tmp_path_factory.mktemp("archives"), distribution.family is Family.RPM
    archives = make_archives(folder, suite=suite, has_rpm=has_rpm, registrator=registrator)
    lab.network.reload()
    gateway = lab.network.attrs["IPAM"]["Config"][0]["Gateway"]
    with (
        serving(archives.served, gateway),
        running_upstream(lab.client, lab.network, base, distribution.family, dict.fromkeys(NAMES, gateway)) as upstream,
        lab.host(base, name="neighbour") as neighbour,
    ):
        yield Cloud(lab=lab, image=image, upstream=upstream, archives=archives, neighbour=neighbour)


def assert_works(cloud: Cloud, host: Host) -> None:
    try:
        assert_scenario(host, host.address(), functools.partial(cloud.answers, host), lambda: reboot(host))
    except AssertionError:
        print(host.report())
        raise


@pytest.mark.long
def test_standalone_makes_a_host_without_our_package(cloud: Cloud, distribution) -> None:
    with cloud.machine("standalone", cloud.archives.snippet(STANDALONE[distribution.family])) as host:
        assert_works(cloud, host)
        assert host.run(IS_INSTALLED[distribution.family], check=False).returncode == 1
        assert "registrator" in host.output("docker ps --format '{{.Image}}'")
        # It is the firewall table that keeps the neighbour out.
        host.run("nft flush ruleset")
        assert cloud.answers(host, ADDRESS) >= {"tcp 53", "udp 53", "tcp 8500"}


@pytest.mark.parametrize("name", ["package", pytest.param("repository", marks=pytest.mark.long)])
def test_a_snippet_installs_the_package_with_docker_and_consul(cloud: Cloud, distribution, name: str) -> None:
    with cloud.machine(name, cloud.archives.snippet(f"{name}.yaml")) as host:
        assert_works(cloud, host)
        host.run(IS_INSTALLED[distribution.family])
        host.wait_until(f"{NAME} check", 30)
        if name == "repository":
            host.run(IS_INSTALLED[distribution.family].replace(NAME, f"{NAME}-archive-keyring"))


@pytest.mark.long
def test_another_key_than_the_pinned_one_is_an_error_and_installs_no_consul(cloud: Cloud, distribution) -> None:
    text = cloud.archives.snippet(STANDALONE[distribution.family]).replace(cloud.archives.fingerprint, "A" * 40)
    with cloud.machine("wrong-key", text) as host:
        assert cloud_init_status(host)["status"] == "error"
        assert f"is not the key {'A' * 40}" in cloud_init_output(host)
        assert host.run("command -v consul", check=False).returncode != 0
        assert host.run(f"grep -rs {ARCHIVES} /etc/apt /etc/yum.repos.d", check=False).output == ""


@pytest.mark.long
@pytest.mark.parametrize("name", ["standalone", "package", "repository"])
def test_a_snippet_works_where_only_the_package_manager_s_proxy_knows_the_sites(cloud, base, distribution, name):
    lab, family = cloud.lab, distribution.family
    text = cloud.archives.snippet(STANDALONE[family] if name == "standalone" else f"{name}.yaml")
    config, (path, setting) = yaml.safe_load(text), PROXY_FILES[family]
    with (
        proxy_to(lab.network.attrs["IPAM"]["Config"][0]["Gateway"]) as proxy,
        running_upstream(lab.client, lab.network, base, family, {}) as upstream,
    ):
        proxy.login = "me:hid@den"
        own = {"path": path, "append": True, "content": setting.format(proxy.address)}
        config.setdefault("write_files", []).append(own)
        with replace(cloud, upstream=upstream).machine(f"proxy-{name}", f"#cloud-config\n{yaml.dump(config)}") as host:
            assert cloud_init_status(host)["status"] == "done", cloud_init_output(host)
            host.wait_until("consul kv put works yes", 60)
            assert "hid" not in cloud_init_output(host) + host.output("systemctl show docker")
            assert {each.split()[1].partition(":")[0] for each in proxy.requests} <= set(NAMES)
            if name == "standalone":
                host.wait_until("docker ps | grep -q registrator", 60)
