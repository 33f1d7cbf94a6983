"""After an upgrade that does not serve, a host names the fault and the last version that has served."""

from types import SimpleNamespace

import pytest

from host_program.applications import outcome, way_back
from host_program.health.checks.application import Seen, check
from host_program.system import systemd
from host_program.system.output import Failure
from tests.host.applications.kit import ship

APT = "apt-get install --allow-downgrades acme="


@pytest.fixture
def upgrade(host, docker, release, monkeypatch):
    """Give a function that installs a version over another, as the maintainer script does, and runs the unit."""
    docker.crashing = {"web:3", "web:4"}

    def start(former, version, image):
        monkeypatch.setenv(way_back.FORMER, former)
        monkeypatch.setenv(way_back.REINSTALL, APT + former)
        application = ship(host, {"compose.yaml": image})
        built_in = application.host.built_in._replace(version=version)
        application = application._replace(host=application.host._replace(built_in=built_in))
        way_back.note(application.host)
        if image in docker.crashing:
            with pytest.raises(Failure, match="does not serve"):
                release(image)
        else:
            release(image)
        return application

    release()
    return start


def test_the_way_back_skips_a_version_that_has_never_served(upgrade):
    assert way_back.find(upgrade("1.0.0", "1.1.0", "web:2")) == ("", "")
    assert way_back.find(upgrade("1.1.0", "1.2.0", "web:3")) == ("1.1.0", f"{APT}1.1.0")
    assert way_back.find(upgrade("1.2.0", "1.3.0", "web:4")) == ("1.1.0", f"{APT}1.1.0")
    assert way_back.find(upgrade("1.3.0", "1.1.0", "web:2")) == ("", "")


def test_a_host_of_the_deploy_goes_back_by_the_deploy(host, upgrade):
    host.write(f"{way_back.DEPLOYS[1:]}/history.json", "{}")
    assert way_back.find(upgrade("1.0.0", "1.1.0", "web:3")) == ("1.0.0", "cdh deploy.rollback")


@pytest.mark.parametrize("unit", [None, systemd.Unit("shop", sub="auto-restart")], ids=["still at work", "failed"])
def test_the_package_manager_prints_the_fault_and_the_way_back(upgrade, monkeypatch, capsys, unit):
    application = upgrade("1.0.0", "1.1.0", "web:3")
    monkeypatch.setattr(systemd, "show", lambda *_: {})
    monkeypatch.setattr(outcome.docker, "may_ask", lambda: True)
    capsys.readouterr()
    outcome.report(application, unit)
    assert capsys.readouterr().err.endswith(f"shop-web-1 has stopped: it exited with 1; to go back: {APT}1.0.0\n")


def test_check_names_the_version_that_still_serves(host):
    loaded = ship(host, {"compose.yaml": "web:1"}).host
    back = way_back.WayBack("1.0.0", f"{APT}1.0.0")
    seen = Seen("shop", systemd.Unit("shop"), error="the disk is full", remedy="free 10 MB", way_back=back)
    facts = SimpleNamespace(host=loaded, is_root=True, applications=(seen,), withheld=())
    (finding,) = check(facts)
    assert finding.text == "shop: the disk is full; the former version still serves (1.0.0)"
    assert finding.remedy == f"free 10 MB; to go back: {APT}1.0.0"
