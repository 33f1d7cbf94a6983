"""The order and the rights of the release's jobs; tests/repository/test_release.py runs them."""

import os

import yaml

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.support.pipelines.expressions import filled

WORKFLOW = ROOT / ".github/workflows/50-release.yml"


def test_the_workflow_holds_no_right_that_a_job_does_not_need() -> None:
    workflow = yaml.safe_load(WORKFLOW.read_text())
    assert workflow["permissions"] == {}
    secrets = [name for name, job in workflow["jobs"].items() if "secrets." in str(job)]
    assert secrets == ["repository"], "the key is where nothing is built"
    assert "contents" not in workflow["jobs"]["compare"]["permissions"]
    assert os.access(ROOT / ".ci/pages", os.X_OK)


def test_nothing_is_published_before_the_other_workflows_have_passed() -> None:
    jobs = yaml.safe_load(WORKFLOW.read_text())["jobs"]
    called = [
        yaml.safe_load((ROOT / jobs[name]["uses"]).read_text())
        for name in jobs["repository"]["needs"]
        if "uses" in jobs[name]
    ]
    # YAML reads the key "on" as true.
    names = [each["name"] for each in called if "workflow_call" in each[True]]
    assert names == ["check", "install", "nightly", "consul"]
    assert len({each["concurrency"]["group"] for each in called}) == 4, "one would cancel the other"
    assert jobs["distributions"]["with"] == {"all": True}
    assert [jobs[name]["needs"] for name in ("pages", "install", "publish")] == ["repository", "pages", "install"]


def test_a_release_runs_every_long_test_so_none_of_upgrades_data_or_secrets_is_forgotten() -> None:
    call = yaml.safe_load(WORKFLOW.read_text())["jobs"]["long"]
    job = yaml.safe_load((ROOT / call["uses"]).read_text())["jobs"]["long"]
    (step,) = (step for step in job["steps"] if "./inv" in step.get("run", ""))
    inputs = {"inputs.all": call["with"]["all"]}
    commands = []
    for turn in filled(job["strategy"]["matrix"]["turn"], inputs):
        # Each job starts on another day.
        programs = f'sudo() {{ shift 3; echo "$@"; }}; date() {{ echo {turn * 86400}; }}'
        variables = filled(step["env"], inputs | {"matrix.turn": turn})
        commands.append(run(["bash", "-ec", f"{programs}\n{step['run']}"], env=variables).stdout.strip())
    assert commands == [f"./inv test --strict --long --shard {n + 1}/12" for n in range(12)]
    assert not {"if", "continue-on-error"} & {*call, *job, *step}
