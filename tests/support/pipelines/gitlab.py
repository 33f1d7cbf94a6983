"""Run the jobs of a GitLab pipeline for a tag, each as root in a new container of its image."""

from string import Template

import yaml

from consul_docker_host.core.run import run
from tests.support.pipelines.cuts import rehearse
from tests.support.pipelines.runner import WORKSPACE, debian_archive, new_runner
from tests.support.pipelines.services import SHARED
from tests.support.pipelines.systems import gitlab_image
from tests.support.pipelines.toolchains import PYTHON_VERSION, install_python

JOB_KEYS = {"artifacts", "before_script", "cache", "dependencies", "image", "rules", "script", "stage", "timeout"}
# These do not change what runs in the container.
JOB_KEYS |= {"environment", "resource_group"}
# GitLab's default for a new project.
DEPTH = 20
BASE_IMAGES = ".cache/consul-docker-host/images"


class Pipeline:
    """One run of a pipeline. ``variables`` are those of the project's settings."""

    def __init__(self, services, path, origin, *, tag, variables):
        text = yaml.safe_load(path.read_text())
        predefined = {
            "CI_API_V4_URL": services.url,
            "CI_COMMIT_TAG": tag,
            "CI_JOB_TOKEN": "throwaway",
            "CI_PIPELINE_SOURCE": "push",
            "CI_PROJECT_DIR": WORKSPACE,
            "CI_PROJECT_ID": "7",
            "CI_PROJECT_NAME": "shop",
        }
        own = {name: Template(value).substitute(predefined) for name, value in text.pop("variables").items()}
        default = text.pop("default")
        self.services = services
        self.origin = origin
        self.variables = predefined | own | variables
        self.stages = text.pop("stages")
        self.jobs = {name: default | job for name, job in text.items()}

    def run_all(self, without=()):
        """Run the jobs, stage by stage."""
        for name in sorted((each for each in self.jobs if each not in without), key=self._stage_of):
            self.run_job(name)

    def run_job(self, name):
        """Run a job's lines in one shell, with the artefacts of its dependencies."""
        job = self.jobs[name]
        assert set(job) <= JOB_KEYS, f"{name}: has keys that the rehearsal would not follow"
        earlier = [other for other in self.jobs if self._stage_of(other) < self._stage_of(name)]
        with new_runner(self.services, gitlab_image(self.services.engine, job["image"]), name, user="root") as runner:
            install_python(runner, PYTHON_VERSION)
            self._check_out(runner)
            for other in job.get("dependencies", earlier):
                runner.step(f"cp --recursive {SHARED}/artefacts/{other}/. .")
            if BASE_IMAGES in job.get("cache", {}).get("paths", ()):
                runner.step(f"mkdir -p {BASE_IMAGES} && ln -s {debian_archive()} {BASE_IMAGES}")
            # The rehearsal's registry has no TLS, which only Docker accepts on the loopback by default.
            insecure = '[[registry]]\nlocation = "127.0.0.1"\ninsecure = true\n'
            runner.host.put("/etc/containers/registries.conf.d/rehearsal.conf", insecure)
            script = "\n".join(["set -o pipefail", *job.get("before_script", ()), *job["script"]])
            rehearse(runner, script, variables=self.variables)
            self._keep_artefacts(runner, name)

    def _stage_of(self, name):
        return self.stages.index(self.jobs[name]["stage"])

    def _check_out(self, runner):
        """Clone outside the job's container, as GitLab does: the image has no git."""
        clone = f"clones/{runner.host.name}"
        origin = self.origin.replace(SHARED, str(self.services.folder))
        tag = self.variables["CI_COMMIT_TAG"]
        run(["git", "clone", f"--depth={DEPTH}", f"--branch={tag}", origin, clone], cwd=self.services.folder)
        # GitLab clones with the umask 0000.
        runner.step(f"cp --recursive {SHARED}/{clone}/. . && chmod --recursive a+w .")

    def _keep_artefacts(self, runner, name):
        artefacts = self.jobs[name].get("artifacts", {})
        paths = [*artefacts.get("paths", ()), *artefacts.get("reports", {}).values()]
        runner.step(f"mkdir {SHARED}/artefacts/{name}")
        if paths and not runner.is_cut:
            runner.step(f"cp --recursive --parents {' '.join(paths)} {SHARED}/artefacts/{name}")
