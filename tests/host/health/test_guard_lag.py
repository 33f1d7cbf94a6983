"""`check` does not call the guard broken while the watch follows a new bridge or port."""

from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from host_program.firewall.nft import Comparison
from host_program.health.checks import guard
from host_program.health.finding import BROKEN, STARTING
from host_program.health.probes import network
from host_program.system.systemd import Unit


@pytest.mark.parametrize(
    ("has_table", "looks", "is_current", "waited"),
    [
        pytest.param(True, [False, False, True], True, 1.5, id="the watch catches up"),
        pytest.param(True, [False] * 4, False, 3.5, id="the rules stay wrong"),
        pytest.param(False, [False], False, 0, id="the rules are gone"),
    ],
)
def test_outdated_rules_get_a_moment_and_missing_ones_do_not(monkeypatch, has_table, looks, is_current, waited):
    plans, pauses = iter(MagicMock(comparison=Comparison(each)) for each in looks), []
    monkeypatch.setattr(network, "have", lambda _: True)
    monkeypatch.setattr(network.plan, "make", lambda _: next(plans))
    monkeypatch.setattr(network.nft, "exists", lambda _: has_table)
    monkeypatch.setattr(network.unapplied, "keys", lambda _: ())
    monkeypatch.setattr(network, "time", SimpleNamespace(sleep=pauses.append))
    assert network.probe_guard(SimpleNamespace(root="", problems=())).is_current is is_current
    assert sum(pauses) == waited


@pytest.mark.parametrize(("has_job", "state"), [(True, STARTING), (False, BROKEN)])
def test_a_guard_whose_start_is_queued_is_starting(has_job, state):
    found = network.Guard(has_nft=True, is_current=False, refused=())
    (finding,) = guard.check(MagicMock(guard=found, unit=lambda name: Unit(name, has_job=has_job)))
    assert finding.state == state
