"""Rehearse each job of .github/workflows on a machine that has only what a runner has; test_release.py has the release.

The jobs fetch packages from Debian, Python's index and conda-forge.
"""

import pytest

from consul_docker_host.core.workspace import ROOT
from tests.support.pipelines.github import Workflow, jobs_of
from tests.support.pipelines.services import running_services

pytestmark = [
    pytest.mark.long,
    pytest.mark.needs("root", "git", "history", "micromamba", "gpg", "gpg-agent"),
    pytest.mark.timeout(2400),
]

FILES = [path for path in sorted(ROOT.glob(".github/workflows/*")) if path.name != "50-release.yml"]
JOBS = [pytest.param(path, name, id=f"{path.stem}-{name}") for path in FILES for name in jobs_of(path)]
# A scheduled run has no inputs.
INPUTS = dict.fromkeys(("inputs.all", "inputs.consul", "inputs.version"), "")


@pytest.fixture(scope="module")
def services(engine, tmp_path_factory):
    with running_services(engine, tmp_path_factory.mktemp("rehearsal")) as running:
        yield running


@pytest.fixture(scope="module")
def origin(services):
    return services.add_repository("origin", ROOT, has_history=True)


@pytest.mark.parametrize(("path", "name"), JOBS)
def test_a_job_passes_with_what_its_runner_has(services, origin, path, name):
    workflow = Workflow(services, path, origin, context=INPUTS)
    if needed := workflow.jobs[name].get("needs"):
        workflow.run_job(needed, {})
    # The last entry of a matrix has the newest versions.
    entries = [entry for entry in workflow.matrix(name) if entry.get("architecture") != "arm64"]
    workflow.run_job(name, entries[-1])
