"""Scenario: a Consul whose command nobody can extend starts again after the install, and our address works beside it.

Consul counts a link-local address as one of the host's private addresses, and does not start with two of them.
"""

from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.distributions import Distribution
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab, reboot
from tests.support.containers.upstream import Upstream
from tests.support.packages import ADDRESS, DIG, Installer

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-12")]

AGENT = "/usr/bin/consul agent -server -bootstrap-expect=1 -datacenter=own1 -client=0.0.0.0 -data-dir=/srv/consul"
UNIT = """[Service]
User={user}
ExecStart={command}
Restart=on-failure
[Install]
WantedBy=multi-user.target
"""
# Who runs Consul: the unit, its user, and its command.
RUNNERS = {
    "a script": ("consul", "consul", "/usr/local/bin/start-consul"),
    "another unit": ("supervisor", "consul", AGENT),
    "another user": ("consul", "demo", AGENT),
}
MEMBER = "timeout 5 consul members -http-addr={address}:8500 | grep -q ' alive .* own1 '"


@pytest.fixture(
    scope="module",
    params=["a script", "another unit", "another user"],
)
def runner(request: pytest.FixtureRequest) -> str:
    """Give the name of one of them."""
    return str(request.param)


@pytest.fixture(scope="module")
def host(
    runner: str, lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer
) -> Iterator[Host]:
    """Give a host on which Consul runs in this way."""
    unit, user, command = RUNNERS[runner]
    with lab.host(ready, name=f"{distribution.name}-left-alone", resolv_conf=upstream.resolv_conf) as host:
        host.put("/usr/local/bin/start-consul", f"#!/bin/sh\nexec {AGENT}\n", mode=0o755)
        host.put(f"/etc/systemd/system/{unit}.service", UNIT.format(user=user, command=command))
        host.run(f"useradd --system demo; mkdir /srv/consul; chown {user} /srv/consul")
        host.run(f"systemctl daemon-reload; systemctl enable --now {unit}")
        assert_member(host, "127.0.0.1")
        installer.install(host)
        yield host


def assert_member(host: Host, address: str) -> None:
    host.wait_until(MEMBER.format(address=address), 30, what="Consul is a member of its cluster")


def test_consul_keeps_running_and_the_address_works(host: Host) -> None:
    assert_member(host, ADDRESS)
    name = f"{DIG} consul.service.consul @{ADDRESS} | grep -qFx {host.address()}"
    host.wait_until(name, 30, what="dnsmasq answers for Consul")


def test_no_second_agent_is_started(host: Host) -> None:
    assert host.output("pgrep -fc '^/usr/bin/consul agent'") == "1"
    assert host.failed_units() == ""


def test_consul_starts_again(host: Host, runner: str) -> None:
    host.run(f"systemctl restart {RUNNERS[runner][0]}", seconds=60)
    assert_member(host, "127.0.0.1")
    assert_member(host, ADDRESS)


def test_an_apply_changes_nothing(host: Host, runner: str) -> None:
    host.run("consul-docker-host apply")
    host.run(f"systemctl restart {RUNNERS[runner][0]}", seconds=60)
    assert_member(host, ADDRESS)


def test_a_purge_leaves_consul_as_it_was(host: Host, runner: str, installer: Installer) -> None:
    installer.purge(host)
    assert ADDRESS not in host.output("ip -4 -o address")
    host.run(f"systemctl restart {RUNNERS[runner][0]}", seconds=60)
    assert_member(host, "127.0.0.1")
    assert host.output("ls /etc/systemd/network") == ""


def test_an_agent_in_a_network_of_its_own_is_not_this_hosts(
    lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer
) -> None:
    """A container of somebody else's runs it; the host's own Consul starts beside it."""
    with lab.host(ready, name=f"{distribution.name}-boxed", resolv_conf=upstream.resolv_conf) as host:
        host.run("systemd-run --unit=boxed --property=PrivateNetwork=yes /usr/bin/consul agent -dev")
        host.wait_until("pgrep -x consul", 10)
        installer.install(host)
        assert not host.file("/var/lib/consul-docker-host/living-consul").exists
        host.wait_until(f"timeout 5 consul members -http-addr={ADDRESS}:8500", 30, what="the host's own Consul runs")
        assert host.output("systemctl is-active boxed") == "active"


def test_an_agent_in_a_container_whose_api_is_published_keeps_its_port(
    lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer
) -> None:
    """Docker listens for it at every address. An agent of the host's own would take the port at its next restart."""
    with lab.host(ready, name=f"{distribution.name}-published", resolv_conf=upstream.resolv_conf) as host:
        host.run("systemd-run --unit=boxed --property=PrivateNetwork=yes /usr/bin/consul agent -dev")
        host.run("systemd-run --unit=published python3 -m http.server 8500")
        host.wait_until("pgrep -x consul && ss -Hlnt 'sport = :8500' | grep -q :8500", 10)
        installer.install(host)
        assert host.file("/var/lib/consul-docker-host/other-agent").exists
        assert not host.service("consul").is_active
        assert host.run(f"curl --silent --max-time 5 http://{ADDRESS}:8500/").stdout.startswith("<!DOCTYPE")
        assert host.failed_units() == ""


REGISTRATOR = "#!/bin/sh\nwhile :; do sleep 60; done\n"
SERVICE = """{{"ID": "{host}:shop:80", "Name": "shop", "Tags": ["mine"], "Port": 80}}"""
LEASES = "dhcp-range=10.9.9.10,10.9.9.99\n"


def test_another_registrator_and_a_standby_dhcp_server_are_not_changed(
    lab: Lab, ready: str, upstream: Upstream, distribution: Distribution, installer: Installer
) -> None:
    """Registrator's IDs are those of ours, and by default it registers a container only once."""
    with lab.host(ready, name="registered", resolv_conf=upstream.resolv_conf) as host:
        host.put("/etc/systemd/system/consul.service", UNIT.format(user="consul", command=AGENT))
        host.run("systemctl disable --now dnsmasq; mkdir /srv/consul; chown consul /srv/consul")
        host.put("/etc/dnsmasq.d/lan.conf", LEASES)
        host.put("/usr/local/bin/docker", "#!/bin/sh\nexit 0\n", mode=0o755)
        host.put("/usr/local/bin/registrator", REGISTRATOR, mode=0o755)
        host.put(
            "/etc/systemd/system/registrator.service",
            UNIT.format(user="root", command="/usr/local/bin/registrator -internal consul://localhost:8500"),
        )
        host.run("systemctl daemon-reload; systemctl enable --now consul registrator")
        host.put("/root/shop.json", SERVICE.format(host=host.output("hostname")))
        api = "http://127.0.0.1:8500/v1/agent"
        host.wait_until(f"curl -sf -X PUT -d @/root/shop.json {api}/service/register", 30)
        shop = f"curl -sf {api}/services | grep -q '\"mine\"'"

        output = installer.install(host).output

        assert "registrator registers this host's containers" in output
        assert "it was switched off, and would serve DHCP" in output
        for when in ("installed", "booted"):
            host.wait_until(f"timeout 5 consul members -http-addr={ADDRESS}:8500", 60, what=when)
            assert host.service("registrator").is_active
            assert not host.service("consul-docker-host-registrator").is_active
            assert host.output("ss -Hlnup 'sport = :67'") == ""
            if when == "installed":
                host.run(shop)
                reboot(host)
        host.run(f"curl -sf -X PUT -d @/root/shop.json {api}/service/register")
        installer.purge(host)
        host.wait_until(shop, 30, what="its services are there after the purge")
        assert host.service("registrator").is_active
