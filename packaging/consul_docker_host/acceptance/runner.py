"""Run the checks and the user's tests on a test host.

They run in separate processes of pytest, so that the configuration and plugins of the user's project apply only to
the user's own tests.
"""

from __future__ import annotations

import contextlib
import os
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import docker
from docker.errors import DockerException

from consul_docker_host.acceptance import SCRIPTS
from consul_docker_host.acceptance.consul import Consul, limits_of
from consul_docker_host.acceptance.images import ensure_tools, host_image
from consul_docker_host.acceptance.provision import RESOLV_CONF
from consul_docker_host.acceptance.report import Report
from consul_docker_host.acceptance.subject import VARIABLE, Subject
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import IS_INSTALLED, PACKAGE
from consul_docker_host.core.report import say, stage
from consul_docker_host.core.run import follow
from consul_docker_host.testbed import speed
from consul_docker_host.testbed.engine import answering, own_engine, running_engine
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab

HERE = Path(__file__).absolute().parent
PLUGIN = "consul_docker_host.acceptance.plugin"
REQUIRED = frozenset({"test_install", "test_consul_starts", "checks"})
RUN_SECONDS = 3600.0
KEEP_SECONDS = 12 * 3600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class OwnTests:
    """The user's tests: the directory in which pytest runs, and its arguments."""

    project: Path
    arguments: Sequence[str]


@contextlib.contextmanager
def engine() -> Iterator[tuple[docker.DockerClient, str | None]]:
    """Give a client of the machine's engine, or of one that root starts, with the address of the latter."""
    url = None
    if client := answering(None):
        client.close()
    elif os.geteuid() == 0:
        ensure_tools("docker.io", "iptables")
        url = own_engine().url
    try:
        with running_engine() as client:
            yield client, url
    except DockerException as error:
        raise BuildError(f"the Docker engine failed: {error}") from error


def run_checks(
    client: docker.DockerClient, subject: Subject, consul: Consul, *, own: OwnTests | None, keep: bool = False
) -> Report:
    """Test a package on its distribution; with ``keep``, wait after a failure with the host running."""
    report = Report(subject.distribution.name, consul)
    say(f"== {report.name}: {subject.package.name} with {consul}")
    with stage("preparing the image"):
        image = host_image(client, subject, consul)
        speed.slowness()  # measured once: the processes of pytest inherit it
    # Without a network, nothing that the settings name can be contacted.
    lab = Lab(client=client, network=client.networks.get("none"))
    with contextlib.ExitStack() as stack:

        def boot(name: str) -> Host:
            with stage("booting a host"):
                return stack.enter_context(lab.host(image, name=name, resolv_conf=RESOLV_CONF))

        hosts = [boot("host")]
        of_consul = {"consul_version": consul.version, "limits": limits_of(subject.settings, consul.version)}
        subject = subject.model_copy(update={"container": hosts[0].container.id, **of_consul})
        _run_ours("checks", subject, report)
        if REQUIRED & set(report.failed):
            report.add("the other checks", "skipped", "the package was not installed, or Consul did not start")
        else:
            if own:
                _pytest(own.arguments, subject, report, title="own tests", cwd=own.project)
            if keep and report.failed:
                report.add("removal and upgrade", "skipped", "--keep leaves the failed host as it is")
            else:
                if subject.earlier:
                    hosts.append(boot("upgrade"))
                _run_ours("lifecycle", subject.model_copy(update={"spare": hosts[-1].container.id}), report)
        if keep and report.failed:
            _hold(hosts)
        with stage("removing the hosts"):
            stack.close()
    return report


def _run_ours(module: str, subject: Subject, report: Report) -> None:
    arguments = ["-c", str(SCRIPTS / "pytest.ini"), f"--rootdir={HERE}", f"{module}.py"]
    _pytest(arguments, subject, report, title=module, cwd=HERE)


def _pytest(arguments: Sequence[str], subject: Subject, report: Report, *, title: str, cwd: Path) -> None:
    with tempfile.TemporaryDirectory(prefix="cdh-test-") as folder:
        given, result = Path(folder, "subject.json"), Path(folder, "junit.xml")
        given.write_text(subject.model_dump_json(), encoding="utf-8")
        environment = {VARIABLE: str(given)}
        python = [sys.executable]
        if cwd == HERE:
            python += ["-P"]
            environment |= {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": "", "PYTEST_PLUGINS": ""}
        if not IS_INSTALLED:
            environment["PYTHONPATH"] = os.pathsep.join(filter(None, (str(PACKAGE.parent), os.getenv("PYTHONPATH"))))
            environment["PYTHONDONTWRITEBYTECODE"] = "1"
        argv = [*python, "-m", "pytest", "-p", PLUGIN, *arguments, f"--junitxml={result}"]
        report.add_run(result, code=follow(argv, cwd=cwd, env=environment, timeout=RUN_SECONDS), title=title)


def _hold(hosts: Sequence[Host]) -> None:
    for host in hosts:
        say(f"kept: enter {host.name} with: {host.enter_command()}")
    say("press Ctrl-C to remove it")
    with contextlib.suppress(KeyboardInterrupt):
        time.sleep(KEEP_SECONDS)
