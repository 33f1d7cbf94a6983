"""Real apt, unattended-upgrades and dnf keep the Consul that `pin_consul` names."""

import pytest

from consul_docker_host.snippets.installer import pin_script
from consul_docker_host.snippets.programs import SCRIPTS, parts
from tests.repository.consul_versions import NEIGHBOURS, Offered, offer

pytestmark = pytest.mark.runs_on("debian-13", "rpm-12")


@pytest.fixture(scope="module")
def offered(client, distribution) -> Offered:
    return offer(client, distribution)


@pytest.fixture
def host(offered) -> Offered:
    offered.reset()
    return offered


def pin(host: Offered, version: str, *, check: bool = True):
    script = parts(SCRIPTS, "pin-deb" if host.is_deb else "pin-rpm")
    return host.client.host.run(["sh", "-euc", f"{script}pin_consul {version}"], check=check)


@pytest.mark.parametrize(
    ("version", "taken"),
    [("1.2", "1.2.3"), ("1.22", "1.22.7"), ("2.0", "2.0.10"), ("2.0.1", "2.0.1"), ("2.0.10", "2.0.10")],
)
def test_an_installation_takes_the_newest_release_of_the_pin(host, version, taken):
    pin(host, version)
    host.manage("install", "consul")
    assert host.version == taken


def test_the_script_of_the_repositorys_page_pins_too(host):
    # The simulated rpm system is a Debian root.
    script = pin_script("2.0", SCRIPTS).replace("command -v apt-get", "true" if host.is_deb else "false")
    host.client.host.run(["sh", "-c", script])
    host.manage("install", "consul")
    assert host.version == "2.0.10"


@pytest.mark.parametrize("version", ["1.21", "2.0.30"])
def test_no_other_release_stands_in_for_one_that_is_missing(host, version):
    pin(host, version)
    assert host.manage("install", "consul", check=False).returncode != 0
    assert host.version == ""


def test_upgrades_follow_the_pin_and_never_go_back(host):
    host.install("2.0.1")
    for version, after in (("2.0.1", "2.0.1"), ("2.0", "2.0.10"), ("1.22", "2.0.10")):
        before = host.version
        pin(host, version)
        assert host.version == before
        host.upgrade()
        assert host.version == after


def test_a_moved_pin_lets_an_installation_take_the_next_series(host):
    """With dnf the pin hides the installed release too, so `dnf upgrade` would not replace it."""
    pin(host, "2.0")
    host.manage("install", "consul")
    pin(host, "2.1")
    host.manage("install", "consul")
    assert host.version == "2.1.0"
    if not host.is_deb:
        assert host.client.rpm_version("consul") == "2.1.0"


@pytest.mark.family("deb")
def test_unattended_upgrades_bring_the_fixes_of_a_series(host):
    host.install("2.0.1")
    pin(host, "2.0")
    host.client.host.run("unattended-upgrade", seconds=120)
    assert host.version == "2.0.10"


def test_packages_with_a_similar_name_stay_available(host):
    pin(host, "2.0")
    host.manage("install", *NEIGHBOURS)
    assert all(host.client.host.file(f"/usr/bin/{name}").exists for name in NEIGHBOURS)
    host.manage("remove", *NEIGHBOURS)


@pytest.mark.family("rpm")
@pytest.mark.parametrize("key", ["exclude", "excludepkgs"])
def test_the_administrator_s_exclusions_stay(host, key):
    host.client.host.run(f"echo {key}=consul-template >>/etc/dnf/dnf.conf")
    pin(host, "2.1")
    pin(host, "2.0")
    offered = host.manage("-q", "repoquery", "--qf", "%{name}-%{version}", "consul*").stdout.split()
    assert sorted(offered) == ["consul-2.0.1", "consul-2.0.10", "consul-2.0.3", "consul-docker-host-0.1.0"]
    assert host.client.host.output("grep -c 'Keeps Consul' /etc/dnf/dnf.conf") == "1"


@pytest.mark.family("rpm")
def test_the_pin_prints_a_remedy_if_both_exclusion_keys_are_in_use(host):
    host.client.host.run("printf '%s\\n' exclude=a excludepkgs=b >>/etc/dnf/dnf.conf")
    refused = pin(host, "2.0", check=False)
    assert refused.returncode == 1
    assert "has both exclude and excludepkgs; join them in one line" in refused.output
