"""Podman's containers get the address by a file of our own, and nobody else's is changed."""

import pytest

from host_program.containers import podman_dns
from host_program.settings import load_host
from host_program.system.output import Failure
from tests.host.conftest import COMMAND, FakeHost

FOLDER = "etc/containers/containers.conf.d"
FILE = f"{FOLDER}/50-consul-docker-host.conf"


@pytest.fixture(autouse=True)
def podman(host: FakeHost) -> None:
    host.fake("podman")


def test_on_and_off_leave_nothing(host: FakeHost) -> None:
    assert "created from now on" in host.call(COMMAND, "podman-dns", "on").stdout
    assert host.read(FILE).endswith('\n[containers]\ndns_servers = ["169.254.1.1"]\n')
    assert host.call(COMMAND, "podman-dns", "on").stdout == "podman-dns: already on\n"
    assert host.call(COMMAND, "podman-dns", "status").stdout == "podman-dns: on\n"
    assert "until they are recreated" in host.call(COMMAND, "podman-dns", "off").stdout
    assert not (host.root / FOLDER).exists()
    assert host.call(COMMAND, "podman-dns", "off").stdout == "podman-dns: already off\n"


def test_a_removal_says_nothing_where_it_was_off(host: FakeHost) -> None:
    assert host.call(COMMAND, "podman-dns", "remove").stdout == ""
    host.write(f"{FOLDER}/site.conf", "[engine]\n")
    host.call(COMMAND, "podman-dns", "on")
    assert "podman-dns: off" in host.call(COMMAND, "podman-dns", "remove").stdout
    assert host.read(f"{FOLDER}/site.conf") == "[engine]\n"


@pytest.mark.parametrize("path", ["etc/containers/containers.conf", f"{FOLDER}/99-site.conf"])
def test_servers_of_the_administrator_stay(host: FakeHost, path: str) -> None:
    host.write(path, '[containers]\n# dns_servers = ["1.1.1.1"]\n dns_servers=["192.0.2.53"]\n')
    refusal = host.call(COMMAND, "podman-dns", "on", code=1).stderr
    assert f"/{path}:3: the administrator has set dns_servers; add 169.254.1.1 there" in refusal
    assert not (host.root / FILE).exists()


def test_an_empty_list_is_no_choice(host: FakeHost) -> None:
    host.write("etc/containers/containers.conf", "[containers]\ndns_servers = []\n")
    assert "podman-dns: on" in host.call(COMMAND, "podman-dns", "on").stdout


def test_a_host_without_podman_is_reported(host: FakeHost, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(podman_dns, "have", lambda _: False)
    with pytest.raises(Failure, match="Podman is not installed"):
        podman_dns.turn_on(load_host(str(host.root)))
