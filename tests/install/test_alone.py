"""Without Consul and Docker the package installs with one line, does what it can, and says what is lacking."""

import json
from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.consul import consul_package
from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import put_file
from consul_docker_host.testbed.lab import Lab
from tests.support.containers import upstream
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DIG, FIRST_STEP, NAME, NEXT, NO_DOCKER, Installer

# What apt-get prints is judged; test_rpm tells it of rpm.
pytestmark = [pytest.mark.family("deb"), pytest.mark.sequence, pytest.mark.runs_on("debian-13")]
NO_CONSUL = (
    f"{NAME}: Consul is not installed;"
    " install it by https://developer.hashicorp.com/consul/install, and it starts by itself"
)
APT_UTILS = "debconf: delaying package configuration, since apt-utils is not installed"


@pytest.fixture(scope="module")
def host(
    lab: Lab, ready_base: str, upstream: Upstream, distribution: Distribution, installer: Installer
) -> Iterator[Host]:
    """Give a host without Consul. The dependencies are there, so that what the install prints is the package's own."""
    with lab.host(ready_base, name=f"{distribution.name}-alone", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        yield host


def test_the_install_prints_only_what_is_missing_and_next(host: Host, installer: Installer) -> None:
    result = installer.install(host)
    # debhelper's own snippet says which links it made; apt itself says that it asks no questions.
    # dpkg's terminal ends some lines with two carriage returns, which are no empty line to a reader.
    own = result.stdout.replace("\r", "").partition(f"Setting up {NAME}")[2].splitlines()[1:]
    words = ("Created symlink", "Processing triggers")
    assert [line for line in own if not line.startswith(words)] == [
        NO_CONSUL,
        NO_DOCKER,
        f"{NEXT}install Consul; then {FIRST_STEP}",
    ]
    assert result.stderr.replace(APT_UTILS, "").strip() == ""


def test_the_target_is_active(host: Host) -> None:
    host.wait_until(lambda: host.service(f"{NAME}.target").is_active, 20)
    assert host.failed_units() == ""


def test_the_journal_reports_no_failure_of_dnsmasq(host: Host) -> None:
    assert host.output("journalctl -q --identifier=dnsmasq --priority=crit") == ""


def test_outside_names_resolve(host: Host) -> None:
    for asked in ("", "@127.0.0.1", f"@{ADDRESS}"):
        assert host.output(f"{DIG} {upstream.NAME} {asked}") == upstream.ADDRESS


def test_names_of_consul_fail_at_once(host: Host) -> None:
    """A name that cannot be answered must not hang a program."""
    result = host.run("dig +time=3 +tries=1 consul.service.consul", check=False)
    assert any(word in result.stdout for word in ("REFUSED", "SERVFAIL", "NXDOMAIN")), result.output


def test_the_check_says_what_is_missing(host: Host) -> None:
    result = host.run("consul-docker-host check --json", check=False)
    answer = json.loads(result.stdout)
    links = {item["name"]: item for item in answer["links"]}
    assert (result.returncode, answer["ok"]) == (2, False)
    assert links["consul"]["state"] == "broken"
    assert "install" in links["consul"]["remedy"]
    assert links["docker"]["state"] == "warn"
    assert "install" in links["docker"]["remedy"].lower()
    assert {links[name]["state"] for name in ("link", "address", "guard")} == {"ok"}


@pytest.mark.parametrize("command", ["init", "services", "services --all", "status", "plan", "docker-bind on"])
def test_no_command_reports_consul_as_present(host: Host, command: str) -> None:
    output = host.run(f"{NAME} {command}", check=False).output
    assert "Consul is not installed" in output
    assert not any(words in output for words in ("Consul blocks", "Consul does not answer")), output


def test_docker_dns_names_no_restart_of_a_docker_that_is_not_there(host: Host) -> None:
    assert host.output([NAME, "docker-dns", "on"]) == "docker-dns: on; takes effect when Docker is installed"
    host.run([NAME, "docker-dns", "off"])


def test_the_program_runs_no_code_of_other_python_packages(host: Host) -> None:
    """Python runs the lines of .pth files at each start, as root, and a broken package would end the check."""
    folder = host.output("python3 -c 'import site; print(site.getsitepackages()[-1])'")
    host.run(f"mkdir -p {folder} && echo 'import os; os.mkdir(\"/run/stranger\")' >{folder}/stranger.pth")
    host.run("consul-docker-host check", check=False)
    host.run("test ! -e /run/stranger")
    host.run("python3 -c '' && test -e /run/stranger")


def test_check_reports_a_consul_binary_without_its_unit(host: Host) -> None:
    put_file(host.container, "/var/tmp/consul.deb", consul_package())
    host.run("dpkg --extract /var/tmp/consul.deb /root/consul && mv /root/consul/usr/bin/consul /usr/local/bin/")
    outputs = [host.run([NAME, command], check=False).output for command in ("plan", "init")]
    host.run("rm /usr/local/bin/consul")
    assert all("there is no consul.service; install" in each or "-> install Consul's" in each for each in outputs)


def test_a_consul_that_is_installed_later_starts_by_itself(host: Host) -> None:
    host.run("dpkg --install /var/tmp/consul.deb", seconds=180)
    host.wait_until(f"curl --silent --fail http://{ADDRESS}:8500/v1/agent/self", 40)
    assert host.run([NAME, "services"], check=False).stderr.strip() == NO_DOCKER
