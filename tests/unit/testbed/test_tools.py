"""A run installs only what it needs, and goes on without what cannot be had."""

import threading

import pytest

from consul_docker_host.core import programs
from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed import tools
from tools.runner import suites
from tools.runner.choices import DEFAULT


@pytest.fixture
def installed(monkeypatch):
    """Give the names of what gets installed on a machine that has nothing."""
    names = []
    monkeypatch.setattr(tools, "is_present", lambda _: False)
    monkeypatch.setattr(tools, "ensure_packages", lambda wanted: names.extend(each.name for each in wanted))
    monkeypatch.setattr(programs, "install_fpm", lambda: names.append("fpm"))
    monkeypatch.setattr(tools, "link_consul", lambda: names.append("consul"))
    monkeypatch.setattr(tools, "actionlint_program", lambda: names.append("actionlint"))
    return names


def test_a_suite_gets_its_own_tools_alone(installed):
    suites.install_tools(()).refuse()
    assert installed == []
    suites.install_tools(("install",)).refuse()
    assert {"docker.io", "docker-cli", "ruby", "rpm", "fpm", "consul"} <= set(installed)
    assert not {"lintian", "actionlint"} & set(installed)


def test_the_default_run_installs_no_emulator_browser_or_second_engine(installed):
    suites.install_tools(DEFAULT, with_slow=False)
    assert {"docker.io", "mmdebstrap", "lintian", "actionlint"} <= set(installed)
    assert not [name for name in installed if name.startswith(("qemu", "chromium", "podman", "ovmf", "mtools"))]


def test_one_failed_download_does_not_stop_the_others(installed, monkeypatch):
    def fail():
        raise BuildError("a.gem: download failed")

    monkeypatch.setattr(programs, "install_fpm", fail)
    assert [error.message for error in suites.install_tools(["package"]).errors] == ["a.gem: download failed"]
    assert installed[-1] == "consul"
    with pytest.raises(BuildError, match="download failed"):
        suites.install_tools(["package"]).refuse()


def test_other_work_starts_after_the_system_packages_and_runs_beside_the_build_of_consul(installed, monkeypatch):
    both = threading.Barrier(2, timeout=60)
    monkeypatch.setattr(tools, "link_consul", both.wait)
    seen = []

    def meanwhile():
        seen.extend(installed)
        both.wait()

    assert not suites.install_tools(["smoke"], meanwhile=meanwhile).errors
    assert "mmdebstrap" in seen
