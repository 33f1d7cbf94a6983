"""`check` reports that the container images of a disk image could not be loaded."""

from types import SimpleNamespace

from host_program.health.checks import units
from host_program.system import systemd
from host_program.system.systemd import Unit


def test_a_failed_load_is_reported_while_a_file_is_left(tmp_path, monkeypatch):
    host = SimpleNamespace(root=str(tmp_path), path=lambda place: f"{tmp_path}{place}")
    failed = {"load": "loaded", "active": "failed", "sub": "failed"}
    monkeypatch.setattr(systemd, "show", lambda *names: {name: Unit(name, **failed) for name in names})
    monkeypatch.setattr(units, "run", lambda *_: SimpleNamespace(out="Docker cannot load shop.tar\n"))
    (folder := tmp_path / "var/lib/consul-docker-host/preload").mkdir(parents=True)
    assert units.probe_units(host) == ()
    (folder / "shop.tar").touch()
    ((unit, log),) = units.probe_units(host)
    assert (unit.name, log) == ("consul-docker-host-preload.service", "Docker cannot load shop.tar")
