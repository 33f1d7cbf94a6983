"""What a deploy says while it waits, and at its end."""

import json

import pytest

from pyinfra_deploy.outcome import Outcome, State, summary
from tests.unit.pyinfra_deploy.kit import with_drive
from tests.unit.pyinfra_deploy.ssh.test_session import as_it_should_be, fake

DEPLOY = """
from contextlib import nullcontext
from pyinfra_deploy.executing import rollout
def interrupt(*_):
    raise KeyboardInterrupt
drive.guarded = lambda *_: nullcontext(str)
drive.GossipKeys.prepare = lambda _: ""
hosts, options, is_interrupted = json.loads(sys.argv[1])
if is_interrupted:
    rollout.confirmed = interrupt
asked = {"action": "deploy", "inventory": "my fleet.py", "limit": "", "waves": "1,10%", "dry": False, "json": False}
print(drive.deploy(drive.Asked(**asked | options), hosts, ("1",), hosts))
"""
AGAIN = "./inv deploy --inventory 'my fleet.py'"
CONTINUE = f"to continue with the hosts that still differ, run: {AGAIN}"
NEWER = {"read_installed": ["deb", "0.2.0"]}
OLDER = {"read_installed": ["deb", "0.0.9"]}
BROKEN = {"healthy.py": {"success": False, "stderr": "dns: no answer\ndns: no answer"}}


def deploy(tmp_path, answers, options=None, *, is_interrupted=False, **data):
    hosts = {f"@fake/{name}": fake(tmp_path, answers | as_it_should_be() | answers, **data) for name in "ab"}
    hosts["@fake/same"] = fake(tmp_path, as_it_should_be())
    # A fake keeps its version after an installation, so this host is in a group with its own package.
    hosts["@fake/same"]["cdh_packages"] += "/."
    return with_drive(DEPLOY, json.dumps([hosts, options or {}, is_interrupted])).splitlines()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("answers", "options", "counts", "advice", "code"),
    [
        (OLDER, {}, "deploy finished: 2 changed, 1 unchanged", ["next: nothing is left to do"], "0"),
        (
            OLDER,
            {"dry": True},
            "dry run finished: 2 to change, 1 unchanged",
            [f"next: to carry out this plan, run: {AGAIN}"],
            "0",
        ),
        (
            BROKEN | OLDER,
            {},
            "deploy failed: 1 unhealthy, 1 not tried, 1 unchanged",
            [f"next: correct the cause; {CONTINUE}"],
            "1",
        ),
    ],
)
def test_a_deploy_begins_with_its_plan_and_ends_with_counts(tmp_path, answers, options, counts, advice, code):
    lines = deploy(tmp_path, answers, options)
    ending = [counts, *advice, code]
    assert (lines[0], lines[-len(ending) :]) == ("plan: change 2 hosts", ending)
    assert "".join(lines).count("no answer") == ("healthy.py" in answers)


@pytest.mark.slow
def test_an_interrupted_deploy_does_so_too(tmp_path):
    lines = deploy(tmp_path, OLDER, is_interrupted=True)
    counts = "deploy interrupted: 1 interrupted, 1 not tried, 1 unchanged"
    assert lines[-3:] == [counts, f"next: {CONTINUE}", "130"]


@pytest.mark.slow
def test_a_risk_is_a_warning_at_both_ends_or_with_protection_a_refusal_with_its_command(tmp_path):
    risk = "consul-docker-host 0.1.0 is older than 0.2.0, which is on @fake/a, @fake/b"
    lines = deploy(tmp_path, NEWER, cdh_protect=False)
    assert lines[lines.index(f"warning: {risk}") + 1].startswith("== wave 1")
    assert (lines[-4], lines[-1]) == (f"warning: {risk}", "0")
    lines = deploy(tmp_path, NEWER)
    assert [line for line in lines if line.startswith("==") or risk in line] == [f"refused: {risk}"]
    assert lines[-2:] == [
        f"next: correct the cause; or to accept the risk, run: {AGAIN} --allow consul-docker-host:downgrade",
        "1",
    ]


def test_a_fault_of_several_hosts_is_printed_once():
    lines = summary([Outcome(host=name, state=State.FAILED, step="Install", reason="no space left") for name in "ab"])
    assert lines[3:] == (
        'a, b: failed at "Install": no space left',
        "  free some space on the host (consul-docker-host check names a large log), then rerun the deploy",
    )
