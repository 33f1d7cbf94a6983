"""The order and the rights of the release's jobs; tests/repository/test_release.py runs them."""

from __future__ import annotations

import os

import yaml

from consul_docker_host.core.workspace import ROOT

WORKFLOW = ROOT / ".github/workflows/50-release.yml"


def test_the_workflow_holds_no_right_that_a_job_does_not_need() -> None:
    workflow = yaml.safe_load(WORKFLOW.read_text(encoding="utf-8"))
    assert workflow["permissions"] == {}
    secrets = [name for name, job in workflow["jobs"].items() if "secrets." in str(job)]
    assert secrets == ["repository"], "the key is where nothing is built"
    assert "contents" not in workflow["jobs"]["compare"]["permissions"]
    assert os.access(ROOT / ".ci/pages", os.X_OK)


def test_nothing_is_published_before_the_other_workflows_have_passed() -> None:
    jobs = yaml.safe_load(WORKFLOW.read_text(encoding="utf-8"))["jobs"]
    called = [
        yaml.safe_load((ROOT / jobs[name]["uses"]).read_text(encoding="utf-8"))
        for name in jobs["repository"]["needs"]
        if "uses" in jobs[name]
    ]
    # YAML reads the key "on" as true.
    assert [each["name"] for each in called if "workflow_call" in each[True]] == ["check", "install", "consul"]
    assert len({each["concurrency"]["group"] for each in called}) == 3, "one would cancel the other"
    assert jobs["distributions"]["with"] == {"all": True}
    assert [jobs[name]["needs"] for name in ("pages", "install", "publish")] == ["repository", "pages", "install"]
