"""Every way in which a rehearsed step differs from the real one; docs/dev/testing.md describes them."""

import re
import shlex

from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image import SCRATCH
from consul_docker_host.testbed.consul_binary import VARIABLE, architecture
from tests.support.pipelines.runner import WORKSPACE
from tests.support.pipelines.services import CONSUL
from tools.runner.consul import named_tests
from tools.runner.suites import ALL
from tools.runner.summary import NOTHING_RAN

PAGE = ROOT / "docs/dev/testing.md"
# By then `cdh image` has checked its tools, and has the container images, Consul and the package.
IMAGE_IS_SET_UP = "making the plain system"
REACHES_INTERNET = re.compile(r"https://|packer init|podman build")


def steps_left_out():
    """Return the job and the name of each step that the manual lists as not rehearsed."""
    section = PAGE.read_text().partition("## Pipelines")[2]
    rows = re.findall(r"(?m)^\| `([\w-]+)` \| (.+?) \|", section)
    return {(job, name) for job, names in rows for name in re.findall(r'"(.+?)"', names)}


def rehearse(runner, script, *, variables=None, directory="."):
    """Run a step with the tests' Consul, and its long commands only as far as their set-up."""
    variables = {name: CONSUL if name == VARIABLE else value for name, value in (variables or {}).items()}
    script = _from_stand_in(script, f"{runner.services.url}/consul")
    assert not REACHES_INTERNET.search(script), f"name this step, and list it in {PAGE}: {script}"
    for shortened, until in _shortened(script):
        runner.step(shortened, variables=variables, directory=directory, until=until)
        if until == IMAGE_IS_SET_UP:
            # The interrupted build may leave root's scratch directory, which a complete one removes.
            runner.host.run(f"rm -rf {WORKSPACE}/dist/images/{SCRATCH}*")


def _from_stand_in(script, site):
    archive = f"{site}/{CONSUL}/consul_{CONSUL}_linux_{architecture()}.zip"
    script = re.sub(r"inv consul --version \S+", f"inv consul --version {CONSUL} --archive {archive}", script)
    return script.replace("https://www.hashicorp.com/.well-known", site)


def _shortened(script):
    """Yield the scripts to run for a step, each with the output that shows its success; none for exit code 0."""
    if "./inv test.consul" in script:
        yield script, "== drills:"
        for suite, tests in named_tests(Workspace()).items():
            yield _collecting_instead(script, suite, tests), NOTHING_RAN
    elif "./inv bench.host" in script:
        yield _collecting(script), "tests/vm/bench_host.py: "
        yield _collecting_instead(script, "vm", ["tests/vm/bench_host.py"]), NOTHING_RAN
    elif "./inv test" in script:
        assert "--strict" in script, "without it, the job passes although a tool is missing"
        yield _collecting(_all_shards(script)), NOTHING_RAN
    elif re.search(r"cdh\S* image ", script):
        yield script, IMAGE_IS_SET_UP
    else:
        yield script, ""


def _all_shards(script):
    """Let one job stand for all shards. The linters have no long form, so the short job alone runs them."""
    suites = f" --suite {','.join(ALL)}" if "--long" in script and "--suite" not in script else ""
    return re.sub(r"--shard \S+", f"--shard 1/1{suites}", script)


def _collecting(script):
    return script.replace("./inv", 'env "PYTEST_ADDOPTS=$PYTEST_ADDOPTS --collect-only -q" ./inv')


def _collecting_instead(script, suite, tests):
    """Return a script that collects the tests of a task which cannot report their needs itself."""
    sudo = script.partition("./inv")[0]
    return _collecting(f"{sudo}./inv test.{suite} --strict --args={shlex.quote(shlex.join(tests))}")
