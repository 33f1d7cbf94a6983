"""How long `cdh test` waits for an application, on a clock that only its pauses move."""

import json
from types import SimpleNamespace

import pytest

from consul_docker_host.acceptance import applications

JOB = ("starting", "its unit waits for the job shop-migrate-1")
DEAF = ("starting", "shop-web-1 does not listen")
CRASHED = ("broken", "shop-web-1 has stopped")
BUSY = ("broken", "the container engine does not answer")
UNSEEN = ("broken", "has not been started")
FINISHING = ("starting", "its containers are ready, and its unit is about to finish")
SERVES = ("ok", "serves")
CODES = {
    JOB[1]: "application-working",
    BUSY[1]: "application-unanswered",
    UNSEEN[1]: "application-not-started",
    FINISHING[1]: "application-finishing",
}


class Clock:
    """A stand-in for the module time."""

    now = 0.0

    def monotonic(self):
        """Return the sum of all pauses."""
        return self.now

    def sleep(self, seconds):
        """Move on at once."""
        self.now += seconds


def host_with(clock, *phases):
    """Return a host whose application goes through phases of (seconds, line), and stays in the last one."""

    def run(command, **_):
        if isinstance(command, str):
            return SimpleNamespace(stdout="")
        end = 0
        state, text = next((line for seconds, line in phases if clock.now < (end := end + seconds)), phases[-1][1])
        lines = [("warn", "keeps its own conf/a"), (state, text)][state == "ok" :]
        links = [
            {"name": "application", "state": state, "text": f"shop: {text}", "code": CODES.get(text, "")}
            for state, text in lines
        ]
        return SimpleNamespace(stdout=json.dumps({"links": links}))

    return SimpleNamespace(run=run)


@pytest.fixture
def clock(monkeypatch):
    clock = Clock()
    monkeypatch.setattr(applications, "time", clock)
    monkeypatch.setattr(applications.speed, "slowness", lambda: 1.0)
    return clock


@pytest.mark.parametrize(
    ("phases", "fault", "seconds"),
    [
        ([(100, JOB), (25, DEAF), (1, SERVES)], "", 125),
        ([(10, CRASHED), (100, JOB), (1, SERVES)], "", 110),
        ([(100, JOB), (1, DEAF)], DEAF[1], 130),
        ([(100, JOB), (1, CRASHED)], CRASHED[1], 115),
        ([(10, CRASHED), (5, JOB)] * 100, CRASHED[1], 20),
        ([(1, JOB)], f"after 15 minutes, {JOB[1]}", 900),
    ],
    ids=["slow job", "second attempt", "deaf after it", "crash after it", "endless attempts", "endless job"],
)
def test_the_work_of_the_unit_has_a_limit_of_its_own(clock, phases, fault, seconds):
    assert applications.await_serving(host_with(clock, *phases), ["shop"], 0.0)["shop"].fault == fault
    assert clock.now == pytest.approx(seconds, abs=2)


@pytest.mark.parametrize(
    ("then", "fault", "seconds"), [(SERVES, "", 60), (CRASHED, CRASHED[1], 60), (BUSY, BUSY[1], 150)]
)
def test_a_busy_engine_delays_the_verdict_and_does_not_change_it(clock, then, fault, seconds):
    host = host_with(clock, (60, BUSY), (1, then))
    assert applications.await_serving(host, ["shop"], 0.0)["shop"].fault == fault
    assert clock.now == pytest.approx(seconds, abs=2)


@pytest.mark.parametrize("line", [UNSEEN, FINISHING])
def test_a_unit_that_is_slow_to_begin_or_to_finish_is_no_fault_of_the_application(clock, line):
    host = host_with(clock, (100, line), (5, JOB), (10, DEAF), (1, SERVES))
    assert applications.await_serving(host, ["shop"], 0.0)["shop"].fault == ""


def test_the_first_look_after_the_work_of_the_unit_is_no_verdict_however_late_it_comes(clock, monkeypatch):
    monkeypatch.setattr(clock, "sleep", lambda _: Clock.sleep(clock, 40))
    host = host_with(clock, (30, JOB), (30, CRASHED), (1, SERVES))
    assert applications.await_serving(host, ["shop"], 0.0)["shop"].fault == ""


@pytest.mark.parametrize(("phases", "seconds"), [([(100, JOB), (1, CRASHED)], 100), ([(1, JOB)], 900)])
def test_an_upgrade_can_wait_for_the_earlier_version_s_job(clock, phases, seconds):
    applications.await_units(host_with(clock, *phases))
    assert clock.now == pytest.approx(seconds, abs=2)


def test_warnings_about_applications_and_data_become_notes(monkeypatch):
    lines = [("data", "warn", "db has left db_data"), ("application", "ok", "a: serves"), ("guard", "warn", "is off")]
    items = [{"name": name, "state": state, "text": text} for name, state, text in lines]
    monkeypatch.setattr(applications, "findings", lambda _: items)
    assert applications.notes(None) == ["data: db has left db_data"]
