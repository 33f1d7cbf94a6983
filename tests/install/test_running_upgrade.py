"""A host of release 0.3.0 is upgraded while it runs, without losing DNS, the guard or any state."""

import json
import re
from dataclasses import dataclass
from pathlib import Path

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.speed import is_within
from tests.install.deb_kit import Deb
from tests.install.fallback_kit import (
    GUARD_TABLE,
    assert_address_guard_and_dns_work,
    assert_check_passes,
    connect,
    rebooted_with_broken_python,
    wait_for_name,
)
from tests.install.release_kit import CONFIGURE, install_release, state_of, wait_for_upgrade
from tests.support.containers.upstream import NAME as OUTSIDE
from tests.support.packages import ADDRESS, NAME
from tests.support.programs import dns_prober

pytestmark = [
    pytest.mark.long,
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-13"),
    pytest.mark.sequence,
]
SERVICE = "web.service.eu-1.consul"
PROBER = f"python3 /var/tmp/dns_prober.py {ADDRESS}"
# These run during the upgrade; each writes to a file of its name.
OBSERVERS = {
    "host": f"{PROBER} 53 {OUTSIDE} 20",
    "container": f"ip netns exec app {PROBER} 53 {OUTSIDE} 20",
    "neighbour": f"ip netns exec neighbour {PROBER} 8600 {SERVICE} 20",
    "rules": "nft monitor",
}
STORED = f"find /var/lib/{NAME} -mindepth 1 -maxdepth 1"


@dataclass(frozen=True)
class Upgrade:
    """An upgraded host, what it had under the release, and what the observers have printed."""

    host: Host
    state: dict[str, object]
    starts: int
    stored: set[str]
    observed: dict[str, str]


def starts_of_consul(host):
    return int(host.output("journalctl --sync; journalctl --output=cat --unit=consul.service | grep -c ^Started"))


@pytest.fixture(scope="module")
def upgrade(lab, ready, upstream, distribution, installer):
    with lab.host(ready, name="running-upgrade", resolv_conf=upstream.resolv_conf) as host:
        install_release(host, "0.3.0", distribution.family)
        host.run(CONFIGURE)
        connect(host)
        installer.become_server(host)
        host.run("consul kv put site/motto kept")
        wait_for_name(host, SERVICE, host.address())
        before = state_of(host), starts_of_consul(host), set(host.output(STORED).split())
        host.put("/var/tmp/dns_prober.py", Path(dns_prober.__file__).read_bytes())
        for name, command in OBSERVERS.items():
            host.run(f"systemd-run --unit=observer-{name} -p StandardOutput=file:/run/{name}.out {command}")
        installer.install(host)
        wait_for_upgrade(host)
        host.run("systemctl stop 'observer-*'")
        yield Upgrade(host, *before, {name: host.file(f"/run/{name}.out").text for name in OBSERVERS})


def test_consul_is_not_restarted_because_the_recorded_checksum_still_matches(upgrade):
    assert starts_of_consul(upgrade.host) == upgrade.starts


@pytest.mark.parametrize("client", ["host", "container"])
def test_dns_keeps_answering(upgrade, client):
    """The restart of dnsmasq with its new arguments takes less than the 5 s for which a resolver waits."""
    figures = json.loads(upgrade.observed[client])
    assert figures["asked"] > 50
    journal = upgrade.host.output("journalctl --output=short-precise --no-hostname --unit=dnsmasq.service --lines=25")
    assert is_within(figures["wrong"] / 1000, 3), f"{figures}\n{journal}"


def test_the_guard_is_never_absent(upgrade):
    figures = json.loads(upgrade.observed["neighbour"])
    assert figures["asked"] > 50
    assert figures["slowest"] == 0, "the neighbour got an answer"
    for transaction in upgrade.observed["rules"].split("# new generation"):
        verbs = re.findall(rf"^(\w+) table {GUARD_TABLE}\b", transaction, re.MULTILINE)
        assert verbs[-1:] != ["delete"]


def test_settings_data_and_stored_files_are_kept_and_the_check_passes(upgrade):
    host = upgrade.host
    assert upgrade.stored - set(host.output(STORED).split()) == {f"/var/lib/{NAME}/dns"}
    assert state_of(host) == upgrade.state
    assert_check_passes(host)


def test_no_unit_has_called_a_script_that_the_upgrade_has_removed(upgrade):
    assert upgrade.host.failed_units() == ""
    assert "203/EXEC" not in upgrade.host.output("journalctl --output=cat _PID=1")


def test_the_units_keep_their_names_and_the_watch_is_the_new_one(upgrade):
    host = upgrade.host
    for name in ("away.service", "held.service"):
        assert host.output(f"systemctl show --value --property=LoadState {NAME}-{name}") == "loaded"
    for name in ("late.path", "watch.service"):
        assert host.service(f"{NAME}-{name}").is_active
    host.wait_until(f"systemctl status {NAME}-watch.service | grep -q 'python3 .* watch$'", 20)


def test_nothing_is_left_to_apply(upgrade):
    assert json.loads(upgrade.host.output([NAME, "plan", "--json"]))["changes"] == []


def test_the_upgrade_has_saved_what_a_boot_without_python_needs(upgrade):
    host = upgrade.host
    with rebooted_with_broken_python(host, "is missing"):
        assert_address_guard_and_dns_work(host)
        wait_for_name(host, SERVICE, host.address())
    assert state_of(host) == upgrade.state
    host.run([NAME, "apply"], seconds=120)
    wait_for_upgrade(host)
    assert_check_passes(host)


def test_consul_keeps_its_process_if_an_upgrade_leaves_its_configuration_alone(upgrade, installer):
    deb = Deb(upgrade.host)
    before = deb.main_process("consul.service")
    deb.apt("install", "--reinstall", installer.target)
    wait_for_upgrade(upgrade.host)
    assert deb.main_process("consul.service") == before
