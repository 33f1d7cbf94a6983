"""The installation records whether anybody has configured the dnsmasq that it finds running."""

import hashlib
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.unit.kit import fake_program, path_with

SCRIPT = ROOT / "packaging/scripts/lifecycle/before-installation.sh"
MARKER = "var/lib/consul-docker-host/dnsmasq-everywhere"
PACKAGED = {
    "etc/dnsmasq.conf": "user=dnsmasq\ninterface=lo\n",
    "etc/default/dnsmasq": "ENABLED=1\n",
    "etc/dnsmasq.d/consul.conf": "server=/consul/169.254.1.1#8600\n",
}
UNCONFIGURED = {
    "only packaged files": {},
    "a file of comments": {"etc/dnsmasq.d/notes": "# nothing yet\n\n"},
    "a backup of the package manager": {"etc/dnsmasq.d/consul.conf.rpmsave": "cache-size=1\n"},
}
CONFIGURED = {
    "a file of its own": {"etc/dnsmasq.d/lan.conf": "  host-record=router.lan,10.9.9.9\n"},
    "a packaged line is switched off": {"etc/dnsmasq.conf": "user=dnsmasq\n#interface=lo\n"},
    "arguments": {"etc/default/dnsmasq": 'DNSMASQ_OPTS="-C /opt/own.conf"\n'},
    "a drop-in": {"etc/systemd/system/dnsmasq.service.d/own.conf": "[Service]\nExecStart=dnsmasq -C /opt/own.conf\n"},
}


def write(root: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)


@pytest.fixture(params=["dpkg-query", "rpm"])
def root(request: pytest.FixtureRequest, tmp_path: Path) -> Path:
    """Give the root of a host with an enabled dnsmasq, whose packaged files only one package manager knows."""
    write(tmp_path, PACKAGED)
    wanted = tmp_path / "etc/systemd/system/multi-user.target.wants"
    wanted.mkdir(parents=True)
    (wanted / "dnsmasq.service").symlink_to("/usr/lib/systemd/system/dnsmasq.service")
    line, digest = (" /{} {}", "md5") if request.param == "dpkg-query" else ("/{} 9 0 {} 0100644 root root", "sha256")
    known = "\n".join(line.format(name, hashlib.new(digest, PACKAGED[name].encode()).hexdigest()) for name in PACKAGED)
    for program in ("dpkg-query", "rpm"):
        fake_program(tmp_path / "bin", program, f"echo '{known}'" if program == request.param else "exit 1")
    return tmp_path


def call(root: Path, function: str) -> str:
    """Call a function of the script for a system that does not run, and return its output."""
    lines = f"is_running_system() {{ false; }}\n. {SCRIPT}\n{function}"
    return run(["sh", "-euc", lines], env={"PATH": path_with(root / "bin"), "root": str(root)}).output


@pytest.mark.parametrize("files", UNCONFIGURED.values(), ids=UNCONFIGURED)
def test_a_dnsmasq_that_nobody_has_configured_is_marked_so(root: Path, files: dict[str, str]) -> None:
    write(root, files)
    output = call(root, "note_dnsmasq")
    assert (root / MARKER).read_text() == "unconfigured\n"
    assert "consul-docker-host set DNS_LISTEN=" in output


@pytest.mark.parametrize("files", CONFIGURED.values(), ids=CONFIGURED)
def test_a_configured_dnsmasq_keeps_serving_also_after_an_upgrade(root: Path, files: dict[str, str]) -> None:
    write(root, files)
    assert call(root, "note_dnsmasq; note_open_dnsmasq") == ""
    assert (root / MARKER).read_text() == ""


@pytest.mark.parametrize(("before", "after"), [("", "unconfigured-open\n"), ("unconfigured\n", "unconfigured\n")])
def test_an_upgrade_records_that_an_unconfigured_dnsmasq_serves(root: Path, before: str, after: str) -> None:
    write(root, {MARKER: before})
    call(root, "note_open_dnsmasq")
    assert (root / MARKER).read_text() == after


def test_an_upgrade_does_not_mark_a_dnsmasq_that_came_with_the_package(root: Path) -> None:
    call(root, "note_open_dnsmasq")
    assert not (root / MARKER).exists()
