"""When the package leaves the update of applications to the deploy's `apply`, and what an interruption then leaves."""

import pytest

from tests.support.simulation.scripts import Scripts
from tests.unit.pyinfra_deploy.executing.test_rollback_histories import ends, fleet, release, rolled_back

__all__ = ["fleet"]  # pytest finds the fixture here


@pytest.fixture
def deferring(monkeypatch):
    """Give the hosts whose installations have got the option."""
    hosts = set()
    install = Scripts.install_sh

    def noting(scripts, *arguments):
        if "--only-applications" in arguments:
            hosts.add(scripts.host.name)
        install(scripts, *arguments)

    monkeypatch.setattr(Scripts, "install_sh", noting)
    return hosts


def test_only_a_release_on_a_healthy_host_with_a_complete_package_is_applied_once(fleet, deferring):
    release(fleet, 130, interrupt="a postinst")
    deferring.clear()
    ends(0, fleet.deploy())
    assert deferring == {"s1", "b"}
    deferring.clear()
    ends(0, fleet.rollback())
    assert deferring == set()


@pytest.mark.parametrize("is_continued_elsewhere", [False, True])
def test_a_version_that_is_installed_but_has_never_run_has_not_served(fleet, is_continued_elsewhere):
    fleet.move_application("shop", "b")
    ends(0, fleet.deploy())
    release(fleet, fails_on="b", limit="s1" if is_continued_elsewhere else "s1,a")
    ends(130, fleet.deploy(interrupt="b apply.sh", limit="b" if is_continued_elsewhere else ""))
    if is_continued_elsewhere:
        ends(0, fleet.deploy(limit="a"))
    release(fleet, 1, fails_on="b")
    assert rolled_back(fleet) == "1.1.0"
