"""The options of cdh test."""

import contextlib
from unittest.mock import MagicMock
from xml.etree import ElementTree

import pytest

from consul_docker_host.acceptance.report import Report
from consul_docker_host.commands import acceptance
from consul_docker_host.commands.acceptance import distributions_of, own_arguments, run_acceptance
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import Given


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"distro": "debian-13,debian-9"}, "--distro debian-9: no such distribution"),
        ({"distro": ","}, "no such distribution"),
        ({"tests": "missing.py"}, "missing.py does not exist"),
        ({"args": "-k x"}, "is for your own tests, and there are none"),
        ({"upgrade_from": "page.deb"}, "is neither a .deb nor an .rpm"),
        ({"upgrade_from": "old.rpm"}, "debian-13 cannot install it"),
        ({"consul": "page.deb"}, "--consul page.deb: has no program for Linux"),
        ({"distro": "rocky-9", "settings": Given(pairs=("consul.run=container",))}, "use --distro debian-13"),
    ],
)
def test_a_wrong_option_is_refused_before_the_build(tmp_path, monkeypatch, options, message):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "page.deb").write_text("<html>")
    (tmp_path / "old.rpm").write_bytes(b"\xed\xab\xee\xdb")
    with started_as(Invocation(command="cdh", project=tmp_path)), pytest.raises(BuildError, match=message):
        run_acceptance(**options)
    assert not (tmp_path / "dist").exists()


def test_each_distribution_is_tested_once():
    assert [each.name for each in distributions_of("rocky-9, debian-12,rocky-9")] == ["rocky-9", "debian-12"]


def test_the_projects_tests_are_found_but_not_those_of_a_checkout(tmp_path):
    (tmp_path / "tests").mkdir()
    assert own_arguments(Workspace(own=tmp_path), "", "") == []
    (tmp_path / "tests" / "test_site.py").touch()
    assert own_arguments(Workspace(own=tmp_path), "", "-k 'a b'") == ["-v", str(tmp_path / "tests"), "-k", "a b"]
    assert own_arguments(Workspace(root=tmp_path), "", "") == []


@pytest.mark.parametrize("options", [{"consul": "missing"}, {"distro": "debian-9"}])
def test_a_run_that_fails_early_leaves_a_red_report(tmp_path, monkeypatch, options):
    monkeypatch.chdir(tmp_path)
    Report("debian-13").write(tmp_path / "reports/TEST-debian-13.xml")
    with started_as(Invocation(command="cdh", project=tmp_path)), pytest.raises(BuildError):
        run_acceptance(junit="reports", **options)
    assert 'errors="1"' in (tmp_path / "reports/TEST-cdh-test.xml").read_text()
    assert (tmp_path / "reports/TEST-debian-13.xml").exists() == ("distro" in options)


@pytest.mark.parametrize(("outcome", "is_green"), [("<skipped/>", False), ("", True)])
def test_strict_needs_a_tested_application(tmp_path, monkeypatch, outcome, is_green):
    monkeypatch.chdir(tmp_path)
    report = Report("debian-13")
    report.cases.append(ElementTree.XML(f'<testcase name="test_application_serves[shop]">{outcome}</testcase>'))
    for name in ("settings_for", "choose"):
        monkeypatch.setattr(acceptance, name, MagicMock())
    monkeypatch.setattr(acceptance, "build_subjects", lambda *_, **__: [MagicMock()])
    monkeypatch.setattr(acceptance, "engine", lambda: contextlib.nullcontext((None, None)))
    monkeypatch.setattr(acceptance, "run_checks", lambda *_, **__: report)
    with contextlib.nullcontext() if is_green else pytest.raises(BuildError, match="failed on debian-13"):
        run_acceptance(junit="reports", strict=True)
    (written,) = (tmp_path / "reports").iterdir()
    assert ('errors="0"' in written.read_text()) == is_green
