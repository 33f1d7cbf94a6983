"""The reason of a failing application is shown once, with the way back."""

import pytest

from pyinfra_deploy.reports.progress import EarlyFailures

WAITING = "  the deploy keeps waiting, because it may still recover; you can interrupt with Ctrl-C"


@pytest.mark.parametrize(("rollback", "ending"), [("cdh back", ", and roll back with: cdh back"), ("", "")])
def test_only_the_first_reason_of_an_application_is_shown(rollback, ending):
    steps, lines = [], []
    failures = EarlyFailures(show_step=lambda *step: steps.append(step), say=lines.append, way_back=lambda: rollback)
    for step in ("Install the package", "failing shop: web exited; its log: a", "failing shop: web has crashed"):
        failures.tell("a", step)
    assert steps == [("a", "Install the package")]
    assert lines == ["a: shop is failing: web exited; its log: a", WAITING + ending]
