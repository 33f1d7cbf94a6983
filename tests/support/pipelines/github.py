"""Run the jobs of a GitHub workflow, each on a new machine. What the rehearsal does not know fails the test."""

import contextlib
import itertools
import tempfile
from pathlib import Path

import yaml

from consul_docker_host.core.run import find_program
from consul_docker_host.testbed.images import put_file
from tests.support.pipelines.actions import ACTIONS
from tests.support.pipelines.cuts import rehearse, steps_left_out
from tests.support.pipelines.expressions import evaluate, filled
from tests.support.pipelines.runner import new_runner
from tests.support.pipelines.services import SHARED
from tests.support.pipelines.systems import USER, github_image
from tests.support.programs.conda import PACKER

JOB_KEYS = {"defaults", "env", "if", "needs", "outputs", "runs-on", "steps", "strategy"}
# These do not change what runs on the machine.
JOB_KEYS |= {"concurrency", "environment", "name", "permissions", "timeout-minutes"}
STEP_KEYS = {"env", "id", "if", "name", "run", "uses", "with", "working-directory"}
ACTOR = "release-manager"
RUNNER_VARIABLES = {
    "CONDA": "/usr/share/miniconda",
    "GITHUB_OUTPUT": "/tmp/step.output",
    "GITHUB_REPOSITORY": "owner/repository",
    "RUNNER_TEMP": "/builds/temp",
}
CONDA = '#!/bin/sh\nexec "$CONDA/micromamba" --root-prefix "$HOME/.conda" "$@"\n'
# It keeps the files that its arguments name.
GH = """#!/bin/sh -e
: "${{GH_TOKEN:?}}"
mkdir -p {release}
for word; do [ ! -f "$word" ] || cp "$word" {release}/; done
"""


def unknown_parts(job):
    """Return the keys and actions of a job that the rehearsal would not follow."""
    keys = {key for step in job["steps"] for key in step}
    actions = {step["uses"].partition("@")[0] for step in job["steps"] if "uses" in step}
    return (set(job) - JOB_KEYS) | (keys - STEP_KEYS) | (actions - set(ACTIONS))


def jobs_of(path):
    """Return a workflow's jobs, except those that only call another workflow of the repository."""
    jobs = yaml.safe_load(path.read_text())["jobs"]
    return {name: job for name, job in jobs.items() if not job.get("uses", "").startswith("./.github/workflows/")}


class Workflow:
    """One run of a workflow for a tag, or else by its schedule. ``context`` adds secrets and variables."""

    def __init__(self, services, path, origin, *, tag="", context=None):
        self.services = services
        self.origin = origin
        self.ref = tag or "main"
        self.jobs = jobs_of(path)
        self.variables = yaml.safe_load(path.read_text()).get("env", {})
        # The artefacts, as the test and as the machines see them.
        self.stored = Path(tempfile.mkdtemp(dir=services.folder / "artefacts"))
        self.stored.chmod(0o777)
        self.artefacts = f"{SHARED}/artefacts/{self.stored.name}"
        self.context = {
            "always()": True,
            "github.event_name": "push" if tag else "schedule",
            "github.ref_name": self.ref,
            "github.ref_type": "tag" if tag else "branch",
            "github.repository": RUNNER_VARIABLES["GITHUB_REPOSITORY"],
            "github.token": "throwaway",
            "runner.arch": "X64",
            **(context or {}),
        }

    def matrix(self, name):
        """Return the values of each job that a matrix starts; one empty entry without a matrix."""
        axes = filled(self.jobs[name].get("strategy", {}).get("matrix", {}), self.context)
        if list(axes) == ["include"]:
            return axes["include"]
        return [dict(zip(axes, values, strict=True)) for values in itertools.product(*axes.values())]

    def run_all(self, without=()):
        """Run the jobs in the order of the file."""
        for name in (each for each in self.jobs if each not in without):
            for entry in self.matrix(name):
                self.run_job(name, entry)

    def run_job(self, name, entry):
        """Run a job with one entry of its matrix, and keep its outputs."""
        job = self.jobs[name]
        context = self.context | {f"matrix.{key}": value for key, value in entry.items()}
        assert not unknown_parts(job)
        assert evaluate(job.get("if", "always()"), context), f"{name}: would not run at the rehearsed event"
        with self.hosted_runner(name, filled(job["runs-on"], context)) as runner:
            for step in job["steps"]:
                if (name, step.get("name")) in steps_left_out():
                    continue
                assert evaluate(step.get("if", "always()"), context), f"{name}: would not run {step}"
                if "uses" in step:
                    self._use(runner, step, context)
                else:
                    context |= self._run(runner, job, step, context)
        outputs = filled(job.get("outputs", {}), context)
        self.context |= {f"needs.{name}.outputs.{key}": value for key, value in outputs.items()}

    def run_script(self, runner, script, *, variables, directory):
        """Run the lines of a step."""
        rehearse(runner, script, variables=variables, directory=directory)

    @contextlib.contextmanager
    def hosted_runner(self, name, label):
        """Give a job's machine. Of a runner's large parts, it has only those that the job mentions."""
        text = str(self.jobs[name])
        with new_runner(self.services, github_image(self.services.engine, label), name) as runner:
            host = runner.host
            runner.variables |= RUNNER_VARIABLES | {"GITHUB_ACTOR": ACTOR, "GITHUB_REF_NAME": self.ref}
            host.run(["install", "-d", "-o", USER, RUNNER_VARIABLES["RUNNER_TEMP"]])
            host.put("/usr/bin/gh", GH.format(release=f"{self.artefacts}/release"), mode=0o755)
            if "$CONDA" in text:
                conda = RUNNER_VARIABLES["CONDA"]
                put_file(host.container, f"{conda}/micromamba", find_program("micromamba").resolve(), mode=0o755)
                host.put(f"{conda}/bin/conda", CONDA, mode=0o755)
            if "packer" in text:
                put_file(host.container, "/usr/local/bin/packer", PACKER.path(), mode=0o755)
                runner.variables["CHECKPOINT_DISABLE"] = "1"
            if ("cdh" in text and "cdh deploy" not in text) or "./inv test" in text:
                runner.start_docker()
            if "cdh test" in text:
                runner.add_official_debian()
            yield runner

    def _use(self, runner, step, context):
        # The key of a cache has no effect here, so its hashFiles() is not evaluated.
        inputs = {
            key.replace("-", "_"): value if key == "key" else filled(value, context)
            for key, value in step.get("with", {}).items()
        }
        ACTIONS[step["uses"].partition("@")[0]](self, runner, **inputs)

    def _run(self, runner, job, step, context):
        """Run a step's script, and return its outputs by their names in expressions."""
        variables = filled(self.variables | job.get("env", {}) | step.get("env", {}), context)
        directory = filled((job.get("defaults", {}).get("run", {}) | step).get("working-directory", "."), context)
        self.run_script(runner, filled(step["run"], context), variables=variables, directory=directory)
        lines = runner.step('cat "$GITHUB_OUTPUT" && rm "$GITHUB_OUTPUT"').splitlines() if "id" in step else []
        return {f"steps.{step['id']}.outputs.{key}": value for key, value in (line.split("=", 1) for line in lines)}
