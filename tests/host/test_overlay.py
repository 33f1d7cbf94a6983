"""After an upgrade, what has read a changed file of the overlay is stopped, restarted or named."""

import hashlib

import pytest

from host_program import overlay, state
from host_program.settings import load_host
from host_program.system import systemd
from host_program.system.process import Done

UNITS = "/etc/systemd/system"
UNIT = {f"{UNITS}/acme.service": "[Service]\nExecStart=/opt/acme\n", "/opt/acme": "1", "/etc/motd": "1"}
WANTED = {f"{UNITS}/consul-docker-host.target.d/a.conf": "[Unit]\nWants=acme.service nginx.service\n"}
RECORD = f"remove {state.DNSMASQ_STARTED}"


def listed(files):
    return "".join(f"keep {hashlib.sha256(text.encode()).hexdigest()} {path}\n" for path, text in files.items())


@pytest.mark.parametrize(
    ("former", "current", "expected"),
    [
        (UNIT, UNIT | {"/etc/motd": "2"}, []),
        (UNIT, UNIT | {"/opt/acme": "2"}, ["restart acme.service"]),
        (UNIT, UNIT | {f"{UNITS}/acme.service.d/a.conf": ""}, ["restart acme.service"]),
        (UNIT | {f"{UNITS}/acme.service.d/a.conf": ""}, UNIT, ["restart acme.service"]),
        (UNIT, {}, ["stop acme.service"]),
        (UNIT | WANTED, UNIT, ["stop acme.service"]),
        ({}, {f"{UNITS}/docker.service.d/a.conf": ""}, ["systemctl restart docker.service"]),
        ({"/etc/dnsmasq.d/hosts": "1"}, {}, [RECORD]),
    ],
)
def test_only_what_depends_on_a_changed_file_is_touched(host, monkeypatch, former, current, expected):
    def show(*names):
        is_there = {name: name != "acme.service" or f"{UNITS}/{name}" in current for name in names}
        return {name: systemd.Unit(name, "loaded" if is_there[name] else "not-found", "active") for name in names}

    monkeypatch.setattr(systemd, "show", show)
    # The host has enabled nginx itself.
    monkeypatch.setattr(overlay, "run", lambda *argv, **_: Done(0, "multi-user.target" * ("nginx.service" in argv), ""))
    for path, text in current.items():
        host.write(path[1:], text)
    host.write(overlay.LIST[1:], listed(current))
    host.write(state.FORMER_OVERLAY[1:], listed(former) + "\n".join(former.values()))
    host.write(state.DNSMASQ_STARTED[1:], "1")
    *texts, last = (change.text for change in overlay.after_upgrade(load_host(str(host.root))))
    assert [text.rpartition(": ")[2] for text in texts] == expected
    assert last == f"remove {state.FORMER_OVERLAY}"


def changes_of(host, former, current=""):
    host.write(overlay.LIST[1:], current)
    host.write(state.FORMER_OVERLAY[1:], former)
    return [change.text for change in overlay.after_upgrade(load_host(str(host.root)))][:-1]


@pytest.mark.parametrize(
    ("answer", "expected"),
    [(Done(0, "\n\n", ""), ["stop acme.timer"]), (Done(1, "", "Failed to get properties: Connection timed out"), [])],
)
def test_a_unit_without_its_symlink_is_stopped_only_if_systemd_calls_it_unneeded(host, monkeypatch, answer, expected):
    monkeypatch.setattr(systemd, "show", lambda name: {name: systemd.Unit(name, "loaded", "active")})
    monkeypatch.setattr(overlay, "run", lambda *_argv, **_: answer)
    assert changes_of(host, f"replace {'0' * 64} {UNITS}/timers.target.wants/acme.timer\n") == expected


def test_a_unit_that_is_now_masked_is_stopped(host, monkeypatch):
    monkeypatch.setattr(systemd, "show", lambda name: {name: systemd.Unit(name, "masked", "active")})
    assert changes_of(host, "\n", listed({f"{UNITS}/other.timer": ""})) == ["stop other.timer"]
