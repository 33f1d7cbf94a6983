"""Without Consul and Docker the package installs with one line, does what it can, and says what is lacking."""

from __future__ import annotations

import json
from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.support.containers import upstream
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, BLOCKS, DIG, NAME, NEXT, Installer

# What apt-get prints is judged; test_rpm tells it of rpm.
pytestmark = [pytest.mark.family("deb"), pytest.mark.sequence]
APT_UTILS = "debconf: delaying package configuration, since apt-utils is not installed"


@pytest.fixture(scope="module")
def host(
    lab: Lab, ready_base: str, upstream: Upstream, distribution: Distribution, installer: Installer
) -> Iterator[Host]:
    """Give a host without Consul. The dependencies are there, so that what the install prints is the package's own."""
    with lab.host(ready_base, name=f"{distribution.name}-alone", resolv_conf=upstream.resolv_conf) as host:
        installer.bring(host)
        yield host


def test_the_install_prints_only_what_is_next(host: Host, installer: Installer) -> None:
    result = installer.install(host)
    # debhelper's own snippet says which links it made; apt itself says that it asks no questions.
    # dpkg's terminal ends some lines with two carriage returns, which are no empty line to a reader.
    own = result.stdout.replace("\r", "").partition(f"Setting up {NAME}")[2].splitlines()[1:]
    words = ("Created symlink", "Processing triggers")
    assert [line for line in own if not line.startswith(words)] == [BLOCKS, NEXT]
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


def test_the_program_runs_no_code_of_other_python_packages(host: Host) -> None:
    """Python runs the lines of .pth files at each start, as root, and a broken package would end the check."""
    folder = host.output("python3 -c 'import site; print(site.getsitepackages()[-1])'")
    host.run(f"mkdir -p {folder} && echo 'import os; os.mkdir(\"/run/stranger\")' >{folder}/stranger.pth")
    host.run("consul-docker-host check", check=False)
    host.run("test ! -e /run/stranger")
    host.run("python3 -c '' && test -e /run/stranger")
