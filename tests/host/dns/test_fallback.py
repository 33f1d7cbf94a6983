"""Without Python dnsmasq starts with its saved arguments, and follows the servers of the day."""

import shutil

import pytest

from tests.host.conftest import COMMAND, FakeHost, needs_root
from tests.host.dns import layouts
from tests.host.dns.kit import SOCKETS, apply, update
from tests.host.dns.test_resolver import FILE, LISTENING, OURS, TAILSCALE
from tests.host.dns.test_vendor_unit import VENDORS, given
from tests.host.inplace import run_in_place

pytestmark = pytest.mark.usefixtures("booted")
RUN, SAVED = layouts.RUN, f"{layouts.STATE}/rendered"
LEASE = "search new\nnameserver 127.0.0.1\nnameserver 169.254.1.1\nnameserver 10.0.0.9\n"
ADDRESS = ["--listen-address=169.254.1.1", "--bind-interfaces"]


def boot_without_python(host: FakeHost, text: str | None = None) -> None:
    """Empty our directory in /run, let DHCP write resolv.conf, and do what dnsmasq's and the resolver's units do."""
    shutil.rmtree(host.root / RUN, ignore_errors=True)
    if text is not None:
        host.write(FILE, text)
    host.replace("python3", "exit 1")
    assert "python3 does not work" in host.script("dnsmasq").stderr
    host.write(SOCKETS, LISTENING.format("169.254.1.1", "dnsmasq.service"))
    host.script("resolver", "fix")


def run_once(host: FakeHost, files: dict[str, str]) -> None:
    layouts.lay_out(host.root, layouts.PLAIN | files)
    update(host)
    apply(host)


def test_the_last_good_files_come_back_with_the_servers_of_the_new_lease(host: FakeHost) -> None:
    run_once(host, layouts.HOSTNAME | layouts.OTHER_DOMAIN | {"etc/hosts": "127.0.1.1 web1\n10.0.0.5 db\n"})
    before = layouts.recorded(host.root)
    boot_without_python(host, LEASE)
    assert layouts.recorded(host.root) == before | {FILE: OURS + LEASE, f"{RUN}/resolv.conf": "nameserver 10.0.0.9\n"}


def test_servers_on_the_command_line_follow_the_lease_too(host: FakeHost) -> None:
    run_once(host, layouts.CONFINED)
    before = given(host)
    boot_without_python(host, LEASE)
    assert given(host) == [word.replace("10.0.0.1", "10.0.0.9") for word in before] != before


@pytest.mark.parametrize("layout", ["unbound first", "Tailscale"])
def test_a_server_that_only_python_can_judge_stays_as_it_was_chosen(host: FakeHost, layout: str) -> None:
    run_once(host, layouts.MIXED[layout])
    before = host.read(f"{RUN}/resolv.conf")
    boot_without_python(host)
    assert host.read(f"{RUN}/resolv.conf") == before != ""


def test_a_host_that_did_not_use_dnsmasq_is_not_led_to_it(host: FakeHost) -> None:
    run_once(host, layouts.MIXED["pods"])
    boot_without_python(host, "nameserver 10.0.0.9\n")
    assert host.read(FILE) == "nameserver 10.0.0.9\n"
    assert host.read(f"{RUN}/dnsmasq.limits").startswith("pods ")


def install(host: FakeHost, files: dict[str, str]) -> None:
    layouts.lay_out(host.root, files)
    host.call(COMMAND, "dnsmasq", "--save")


def test_python_takes_over_again(host: FakeHost) -> None:
    install(host, layouts.PLAIN | {"etc/hosts": "127.0.1.1 web1\n"} | layouts.HOSTNAME)
    boot_without_python(host)
    assert "--no-hosts" not in given(host)
    apply(host)
    assert "--no-hosts" in given(host)


@pytest.mark.parametrize("name", ["Debian 11, Ubuntu 22.04 and 24.04", "Debian 12, Debian 13", "openSUSE", "no unit"])
def test_a_first_boot_has_the_vendor_s_arguments_and_our_address(host: FakeHost, name: str) -> None:
    install(host, layouts.GROUPS["vendors"][name])
    boot_without_python(host, LEASE)
    vendor, words = VENDORS[name].arguments.split(), given(host)
    assert words[: len(vendor)] == vendor
    assert {*ADDRESS, f"--resolv-file={host.root}/{RUN}/resolv.conf"} <= set(words)
    assert host.read(f"{RUN}/resolv.conf") == "nameserver 10.0.0.9\n"


def test_an_installation_keeps_the_arguments_that_are_saved(host: FakeHost) -> None:
    run_once(host, layouts.CONFINED)
    before = host.read(f"{SAVED}/dnsmasq.env")
    install(host, {"etc/default/consul-docker-host": "UPSTREAMS=10.0.0.3\n"})
    assert host.read(f"{SAVED}/dnsmasq.env") == before


def test_without_saved_arguments_dnsmasq_is_not_started(host: FakeHost) -> None:
    host.replace("python3", "exit 1")
    assert "its arguments were never rendered" in host.script("dnsmasq", code=1).stderr


@pytest.mark.parametrize("text", [LEASE, TAILSCALE, "nameserver 10.0.0.1\n"])
def test_a_first_boot_leaves_resolv_conf_alone(host: FakeHost, text: str) -> None:
    install(host, layouts.PLAIN)
    boot_without_python(host, text)
    assert host.read(FILE) == text


@pytest.mark.parametrize("code", [124, 137])
def test_a_first_boot_that_is_too_busy_for_python_gets_our_line_later(host: FakeHost, code: int) -> None:
    install(host, layouts.PLAIN)
    boot_without_python(host, "nameserver 10.0.0.1\n")
    host.replace("python3", f'rm "$0"; exit {code}')
    assert "python3 timed out" in host.script("resolver", "fix").stderr
    assert host.read(FILE) == OURS + "nameserver 10.0.0.1\n"


def test_a_first_boot_beside_resolved_asks_its_servers(host: FakeHost) -> None:
    install(host, layouts.RESOLVED)
    boot_without_python(host)
    assert host.read(f"{RUN}/resolv.conf") == "nameserver 10.0.0.2\nnameserver 192.0.2.2\n"
    assert host.read(FILE) == "nameserver 127.0.0.53\n"


@needs_root
@pytest.mark.parametrize(
    ("mode", "told", "hidden"), [("resolved", 1, 0), ("resolved-by-link", 1, 2), ("resolved-blocked", 0, 2)]
)
def test_resolved_keeps_its_last_good_mode(host: FakeHost, mode: str, told: int, hidden: int) -> None:
    host.replace("python3", "exit 1")
    host.write("srv/running", "systemd-resolved.service")
    saved = f"/{SAVED}"
    script = f"""mount -t tmpfs state /var/lib; mkdir -p {saved}; echo {mode} >{saved}/resolver.mode
/usr/lib/consul-docker-host/resolver fix; find /run/systemd -name 'consul-docker-host.*'"""
    assert len(run_in_place(host, script).stdout.split()) == hidden
    calls = host.fakes / "resolvectl.calls"
    assert (calls.read_text() if calls.exists() else "").count("dns dummy0 169.254.1.1") == told


def test_the_removal_needs_no_python(host: FakeHost) -> None:
    run_once(host, layouts.MIXED["servers in turn"])
    calls = host.replace("python3", "exit 1")
    host.script("resolver", "undo")
    assert host.read(FILE) == layouts.MIXED["servers in turn"][FILE]
    assert not calls.exists()


def test_an_image_under_construction_saves_no_server_of_the_build_machine(host: FakeHost) -> None:
    shutil.rmtree(host.root / "run/systemd/system")
    run_once(host, layouts.CONFINED)
    install(host, {})
    (saved,) = (host.root / SAVED).iterdir()
    assert (saved.name, "10.0.0.1" in saved.read_text()) == ("dnsmasq.env", False)
