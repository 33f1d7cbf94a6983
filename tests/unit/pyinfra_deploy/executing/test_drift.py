"""The deploy, the rollback and the status on fake hosts on which somebody has stopped or edited an application."""

import json

import pytest

from tests.support.simulation import check
from tests.unit.pyinfra_deploy.executing.test_rollback_histories import ends, fleet, release

__all__ = ["fleet"]  # pytest finds the fixture here

STOPPED = ("broken", "somebody has stopped db-main-1", "application-stopped")
UNIT_STOPPED = ("broken", "somebody has stopped its unit", "application-stopped-until-apply")
EDITED = ("warn", "serves, but uses /x/site.conf, which was changed on this host", "application-edited")
STOP = "somebody has stopped db on s1, perhaps to copy its data, and the deploy would"


@pytest.fixture
def report(fleet, monkeypatch):
    """Give a function that lets a host's check print a line, until the application gets another container."""

    def use(host, name, line):
        usual = check._of_application
        container = fleet.hosts[host].containers[name]

        def of_application(asked, application):
            is_meant = (asked.name, application) == (host, name) and asked.containers.get(name) == container
            return line if is_meant else usual(asked, application)

        monkeypatch.setattr(check, "_of_application", of_application)

    return use


def refused(fleet, command, **options):
    before = fleet.world.snapshot()
    text = ends(1, command(**options))
    assert (fleet.world.snapshot(), "\n== " in text) == (before, False)
    return text


@pytest.mark.parametrize("dry", [False, True])
@pytest.mark.parametrize(
    ("line", "released", "result", "code"),
    [
        (STOPPED, "", "leave it stopped", "stays-stopped"),
        (STOPPED, "shop", "leave it stopped", "stays-stopped"),
        (STOPPED, "db", "start it", "stopped-starts"),
        (UNIT_STOPPED, "", "leave it stopped", "stays-stopped"),
        (UNIT_STOPPED, "shop", "start it", "stopped-starts"),
    ],
)
def test_a_stopped_application_stops_the_deploy_before_any_change(fleet, report, line, released, result, code, dry):
    report("s1", "db", line)
    if released:
        fleet.release(released)
    text = refused(fleet, fleet.deploy, dry=dry)
    assert f"refused: {STOP} {result}\n  when it may run again, start it with: ssh " in text
    assert f"--allow db:{code}\n" in text
    assert ("--limit a,b;" in text) == bool(released)


@pytest.mark.parametrize("options", [{"allow": ("db:stays-stopped",)}, {"limit": "a,b"}])
def test_both_offered_ways_release_another_application_and_keep_the_warning(fleet, report, options):
    report("s1", "db", STOPPED)
    before, _, after = release(fleet, **options).partition("\n== ")
    assert all("warning: s1: db: somebody has stopped db-main-1\n" in each for each in (before, after))
    assert fleet.versions()["a"] == "1.2.0"


def test_the_allowance_spares_no_other_application_of_the_host(fleet, report):
    fleet.move_application("shop", "s1")
    ends(0, fleet.deploy())
    report("s1", "db", STOPPED)
    assert "shop-main-1 has exited" in release(fleet, 1, fails_on="s1", allow=("db:stays-stopped",))


@pytest.mark.parametrize(("fails_on", "code"), [("", 0), ("s1", 1)])
def test_without_protection_a_new_version_starts_after_a_warning_and_is_judged(fleet, report, fails_on, code):
    fleet.project.more_data = {host: {"cdh_protect": False} for host in fleet.hosts}
    report("s1", "db", STOPPED)
    fleet.release("db", fails_on=fails_on)
    before, _, after = ends(code, fleet.deploy()).partition("\n== ")
    assert f"warning: {STOP} start it\n" in before
    assert "to start it again" not in after


def test_without_protection_a_deploy_that_would_wait_in_vain_is_refused(fleet, report):
    fleet.project.more_data = {host: {"cdh_protect": False} for host in fleet.hosts}
    report("s1", "db", STOPPED)
    assert f"refused: {STOP} leave it stopped" in refused(fleet, fleet.deploy)


def test_a_host_whose_applications_may_break_is_only_warned_of(fleet, report):
    fleet.project.more_data = {"s1": {"cdh_may_break": ["application"]}}
    report("s1", "db", STOPPED)
    assert "warning: s1: db: somebody has stopped" in release(fleet)


def test_a_stopped_application_can_be_taken_off_its_host(fleet, report):
    report("a", "shop", STOPPED)
    fleet.move_application("shop", "b")
    assert "somebody" not in ends(0, fleet.deploy())


def test_a_rollback_names_a_stopped_application(fleet, report):
    report("s1", "db", STOPPED)
    assert f"refused: {STOP} leave it stopped" in refused(fleet, fleet.rollback)
    ends(0, fleet.rollback(allow=("db:stays-stopped",)))
    assert set(fleet.versions().values()) == {"1.0.0"}


def test_a_release_names_an_edit_before_its_first_change_and_at_its_end(fleet, report):
    report("s1", "db", EDITED)
    before, _, after = release(fleet).partition("\n== ")
    assert all(f"warning: s1: db: {EDITED[1]}\n" in each for each in (before, after))
    assert "next: see the warnings above" in after


def test_the_status_counts_an_edit_as_drift(fleet, report):
    report("s1", "db", EDITED)
    text = ends(1, fleet.status())
    assert (f"\ns1: db: {EDITED[1]}\n" in text, "or deploy to change the hosts" in text) == (True, False)
    row = json.loads(fleet.status(json=True).stdout)["hosts"][0]
    assert (row["drift"], row["differences"]) == (["edited files"], [f"db: {EDITED[1]}"])


def test_the_status_notes_a_file_that_a_container_may_have_written(fleet, report):
    report("s1", "db", ("ok", "/x/site.conf differs", "application-writable-file"))
    assert "s1: note: db: /x/site.conf differs" in ends(0, fleet.status())
