"""The long tests can rehearse every job, and the manual names exactly the steps that they leave out."""

import re

import pytest

from consul_docker_host.core.workspace import ROOT
from tests.support.pipelines.cuts import steps_left_out
from tests.support.pipelines.expressions import filled
from tests.support.pipelines.github import jobs_of, unknown_parts

FILES = [*sorted(ROOT.glob(".github/workflows/*")), ROOT / "docs/pipelines/github.yml"]


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.name)
def test_the_rehearsal_knows_every_key_and_action_of_a_workflow(path):
    assert not [(name, part) for name, job in jobs_of(path).items() for part in unknown_parts(job)]


def test_an_unknown_key_action_or_expression_is_refused():
    job = {"container": "debian", "steps": [{"uses": "actions/setup-node@v6"}, {"run": "true", "shell": "sh"}]}
    assert unknown_parts(job) == {"container", "actions/setup-node", "shell"}
    with pytest.raises(AssertionError, match=r"does not know the expression github\.sha"):
        filled("${{ 'a' || github.sha }}", {})


def test_the_steps_that_the_manual_lists_as_never_run_are_in_the_workflow_that_it_names():
    listed = steps_left_out()
    steps = [(path, name, step) for path in FILES for name, job in jobs_of(path).items() for step in job["steps"]]
    found = [(path.name, name, step["name"]) for path, name, step in steps if (name, step.get("name")) in listed]
    assert found
    assert sorted(found) == sorted(("40-nightly-images.yml", *each) for each in listed)


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.name)
def test_a_job_sets_up_python_and_go_before_it_needs_them_and_keeps_them_under_sudo(path):
    python = re.search(r'requires-python = ">=(.+)"', (ROOT / "pyproject.toml").read_text())[1]
    go = re.search(r"(?m)^go (\d+\.\d+)", (ROOT / "packaging/testbed/consul/go.mod").read_text())[1]
    for name, job in jobs_of(path).items():
        inputs = {}
        for step in job["steps"]:
            inputs |= step.get("with", {})
            script = step.get("run", "")
            if re.search(r"\./inv |python3 |pip install ", script):
                assert inputs.get("python-version") == python, name
            if re.search(r"\./inv (test|bench)", script):
                assert inputs.get("go-version") == go, name
            assert all('env "PATH=$PATH"' in sudo for sudo in re.findall(r"sudo .*\./inv ", script)), name
