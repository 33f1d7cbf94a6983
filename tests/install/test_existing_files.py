"""Scenario: what /etc/hosts, /etc/environment and resolv.conf say goes on, and containers are not misled by it.

The host is one that an installer named, behind a proxy, and whose name server has a link-local address like ours.
"""

import json
import time
from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.speed import scaled
from tests.install.test_existing_names import OUTSIDE, READY_SECONDS, assert_answers
from tests.support.containers import upstream
from tests.support.packages import ADDRESS, DIG, NAME, SERVER_SETTINGS, Installer, wait_for_consul

pytestmark = [
    pytest.mark.long,
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-12"),
    pytest.mark.sequence,
]

SITE = "169.254.1.10"
SERVER = (
    "systemd-run --quiet --unit=site-server dnsmasq --keep-in-foreground --conf-file=/dev/null --pid-file --no-resolv "
    f"--no-hosts --bind-interfaces --listen-address={SITE} --host-record={upstream.NAME},{upstream.ADDRESS}"
)
NAMES = "127.0.0.1 localhost\n127.0.1.1 existing.prod.lan existing\n10.9.9.9 printer.lan\n"
# Nobody is at the proxy. The second line is what a shell's habit makes of this file.
ENVIRONMENT = "http_proxy=http://192.0.2.99:3128\nexport CONSUL_HTTP_ADDR=127.0.0.1:8500\n"
SETTINGS = f"/etc/default/{NAME}"
# As pam_env gives them to everything that logs in.
LOGGED_IN = "set -a; . /etc/environment; set +a;"
WORKS = {
    OUTSIDE: upstream.ADDRESS,
    "getent ahostsv4 existing.prod.lan | cut -d ' ' -f 1 | sort -u": "127.0.1.1",
    f"{LOGGED_IN} consul members | grep -c ' alive '": "1",
}
OURS = {f"{DIG} {upstream.NAME} @{ADDRESS}": upstream.ADDRESS, f"{DIG} printer.lan @{ADDRESS}": "10.9.9.9"}


@pytest.fixture(scope="module")
def host(lab: Lab, ready: str, distribution: Distribution, installer: Installer) -> Iterator[Host]:
    """Give the host with the package, as a cluster of one."""
    with lab.host(ready, name="existing", resolv_conf=f"search lan\nnameserver {SITE}\n") as host:
        host.run(f"systemctl disable --now dnsmasq; ip address add {SITE}/32 dev lo; {SERVER}")
        host.run(f"printf '{NAMES}' >/etc/hosts")
        host.put("/etc/environment", ENVIRONMENT)
        assert_answers(host, {OUTSIDE: upstream.ADDRESS}, "before")
        host.put(SETTINGS, SERVER_SETTINGS)
        installer.install(host)
        wait_for_consul(host)
        yield host


def link(host: Host, name: str, state: str) -> dict[str, str]:
    """Return the line of a link as soon as it has the state."""
    end = time.monotonic() + scaled(READY_SECONDS)
    while True:
        links = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)["links"]
        for line in links:
            if (line["name"], line["state"]) == (name, state):
                return dict(line)
        assert time.monotonic() < end, links


def test_hosts_environment_and_resolv_conf_keep_their_effect(host: Host) -> None:
    assert_answers(host, WORKS | OURS, "after the install")
    assert ENVIRONMENT in host.file("/etc/environment").text


def test_a_container_does_not_resolve_the_hosts_name_to_loopback(host: Host) -> None:
    assert host.output(f"{DIG} existing.prod.lan @{ADDRESS}") == ""


def test_the_proxy_does_not_get_the_requests_for_consul(host: Host) -> None:
    host.run(f"{LOGGED_IN} curl -fsS --max-time 5 http://{ADDRESS}:8500/v1/status/leader | grep :")
    assert "is set" in link(host, "environment", "ok")["text"]


@pytest.mark.parametrize("server", ["127.0.0.53", ADDRESS])
def test_an_upstream_that_loops_is_refused_and_names_still_resolve(host: Host, server: str) -> None:
    host.put(SETTINGS, f"{SERVER_SETTINGS}UPSTREAMS={server}\n")
    refused = host.run([NAME, "apply"], check=False)
    host.put(SETTINGS, SERVER_SETTINGS)
    assert refused.returncode != 0
    assert "UPSTREAMS" in refused.output
    assert server in refused.output
    assert_answers(host, OURS, "with a setting that is refused")


def test_a_dead_server_of_the_site_is_named(host: Host) -> None:
    host.run("systemctl stop site-server")
    line = link(host, "upstreams", "broken")
    assert SITE in line["text"]
    assert "fix that server" in line["remedy"]
    host.run(SERVER)
    link(host, "upstreams", "ok")


def test_a_purge_leaves_the_files_as_they_were(host: Host, installer: Installer) -> None:
    installer.purge(host)
    assert host.file("/etc/environment").text == ENVIRONMENT
    assert host.output("cat /etc/hosts") == NAMES.strip()
    assert host.file("/etc/resolv.conf").text == f"search lan\nnameserver {SITE}\n"
    assert_answers(host, {OUTSIDE: upstream.ADDRESS}, "after the purge")
