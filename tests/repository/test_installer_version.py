"""The installer with real apt and dnf: it takes the Consul of consul.version, and waits for rpm's lock."""

from dataclasses import replace

import pytest

from consul_docker_host.package.scripts import with_included
from consul_docker_host.snippets.installer import pin_script
from consul_docker_host.snippets.programs import SCRIPTS, consul_values, parts, programs_script, unused_parts
from tests.deploy.test_managers import HOLD, SLEEP
from tests.repository.consul_versions import MIRROR, SITE, Offered, offer
from tests.support.observing import reading
from tests.unit.kit import copy_checkout, plan_of

pytestmark = pytest.mark.runs_on("debian-13", "rpm-12")
# The file of Consul's source, and the line by which the installers of 0.9.0 are known.
FORMER_SOURCE = {
    "deb": (
        "/etc/apt/sources.list.d/hashicorp.list",
        f"deb [signed-by=/usr/share/keyrings/hashicorp-archive-keyring.gpg] {SITE}/former trixie main",
    ),
    "rpm": ("/etc/yum.repos.d/hashicorp.repo", "gpgkey=file:///etc/pki/rpm-gpg/hashicorp"),
}
OWN_PIN = {
    "deb": r"printf 'Package: consul\nPin: version 2.0.1*\nPin-Priority: 990\n' >/etc/apt/preferences.d/own",
    "rpm": "echo 'exclude=kernel consul' >>/etc/dnf/dnf.conf",
}


@pytest.fixture(scope="module")
def offered(client, distribution) -> Offered:
    client.host.run("ln -s /bin/false /usr/local/bin/docker")
    return offer(client, distribution)


@pytest.fixture
def host(offered) -> Offered:
    offered.reset()
    return offered


@pytest.fixture(scope="module")
def install(offered, tmp_path_factory):
    plan = plan_of(copy_checkout(tmp_path_factory.mktemp("installer") / "checkout"), "")

    def run(version: str, *, check: bool = True):
        chosen = replace(plan, consul_mirror=MIRROR, consul_version=version)
        script = programs_script(chosen, SCRIPTS, "deb" if offered.is_deb else "rpm")
        return offered.client.host.run(["sh", "-c", script], seconds=180, check=check)

    return run


@pytest.mark.parametrize(("version", "taken"), [("", "2.1.0"), ("2.0", "2.0.10"), ("2.0.1", "2.0.1")])
def test_the_version_is_installed_and_stays(host, install, version, taken):
    install(version)
    assert (host.version, host.client.host.output(reading("read_pin"))) == (taken, version or "2.1")
    host.upgrade()
    assert host.version == taken


def test_a_version_that_is_not_offered_is_an_error_with_those_that_are(host, install):
    refused = install("1.21", check=False)
    assert (refused.returncode, host.version) == (1, "")
    remedy = "build with a consul.version that it has: 12.0.0 2.1.0 2.0.10 2.0.3 2.0.1 1.22.7 1.2.3"
    assert f"has no Consul 1.21; {remedy}\n" in refused.output
    host.manage("install", "consul")
    assert host.version == "12.0.0", "no pin is left"


def test_a_pin_that_a_removed_consul_has_left_is_moved(host, install):
    install("2.1")
    host.manage("remove", "consul")
    install("1.22")
    assert host.version == "1.22.7"


def test_an_installed_consul_is_kept_and_pinned_only_to_its_own_series(host, install):
    host.install("2.0.1")
    assert (install("2.0").output, host.version) == ("", "2.0.1")
    line = "consul-docker-host: this host keeps its Consul 2.0.1; consul.version is 2.1\n"
    assert (install("2.1").output, host.version) == (line, "2.0.1")
    host.upgrade()
    assert host.version == "2.0.10"


@pytest.mark.parametrize(
    ("version", "had", "taken"), [("1.22", "", "1.22.7"), ("", "", "2.1.0"), ("", "1.2.3", "1.2.3")]
)
def test_the_repository_s_installer_takes_the_version_from_that_repository(host, version, had, taken):
    if had:
        host.install(had)
        host.client.host.run(["sh", "-c", pin_script("", SCRIPTS)])
    values = {"REPOSITORY": SITE, "REPO_ID": "hashicorp", "PACKAGES": "consul-docker-host"}
    values |= consul_values(f"{SITE}/unused", [], version)
    script = parts(SCRIPTS, "repository", without=unused_parts(version))
    host.client.host.run(["sh", "-c", script], seconds=180, environment=values)
    host.upgrade()
    assert host.version == taken


@pytest.mark.parametrize(
    ("is_ours", "has_own_pin", "pin"), [(True, False, "2.0"), (True, True, ""), (False, False, "")]
)
def test_the_package_pins_only_an_unpinned_consul_of_our_installers(host, tmp_path, is_ours, has_own_pin, pin):
    machine, family = host.client.host, "deb" if host.is_deb else "rpm"
    host.install("2.0.1")
    (source, line), own_pin = FORMER_SOURCE[family], OWN_PIN[family]
    (tmp_path / "script").write_text(f". parts/pin-{family}.sh\n. lifecycle/consul-pin.sh\npin_own_consul {family}\n")
    script = with_included(tmp_path / "script", (SCRIPTS.parent / "scripts", SCRIPTS), {})
    machine.run(f"touch {source}; cp {source} /tmp/source")
    machine.run(f"echo '{line if is_ours else '#'}' >>{source}; {own_pin if has_own_pin else ':'}")
    try:
        machine.run(["sh", "-ec", script], environment={"root": ""})
    finally:
        machine.run(f"mv /tmp/source {source}; rm -f /etc/apt/preferences.d/own")
    assert (host.version, machine.output(reading("read_pin"))) == ("2.0.1", pin)
    if pin:
        host.upgrade()
        assert host.version == "2.0.10"


@pytest.mark.family("rpm")
def test_the_installer_waits_for_the_lock_of_rpm(host, install):
    machine = host.client.host
    machine.put("/root/hold.py", HOLD)
    machine.run('setsid --fork python3 /root/hold.py "$(rpm --eval %_rpmlock_path)" >/dev/null 2>&1')
    machine.wait_until("test -e /tmp/held", 20)
    machine.put("/usr/local/bin/sleep", SLEEP, mode=0o755)
    done = install("2.0")
    assert "transaction lock on" in done.output
    assert host.version == "2.0.10"
