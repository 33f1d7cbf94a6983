"""Run the checks and the user's tests on the test hosts.

They run in separate processes of pytest, so that the configuration and plugins of the user's project apply only to
the user's own tests.
"""

import contextlib
import os
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import docker
from docker.errors import DockerException

from consul_docker_host.acceptance import SCRIPTS
from consul_docker_host.acceptance.consul import Consul, limits_of
from consul_docker_host.acceptance.images import ensure_tools, host_image
from consul_docker_host.acceptance.provision import RESOLV_CONF, link
from consul_docker_host.acceptance.report import Report
from consul_docker_host.acceptance.subject import VARIABLE, Subject
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import IS_INSTALLED, PACKAGE
from consul_docker_host.core.report import say, stage
from consul_docker_host.core.run import follow
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed import speed
from consul_docker_host.testbed.engine import OwnEngine, answering, running_engine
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
        url = OwnEngine().url
    try:
        with running_engine() as client:
            yield client, url
    except DockerException as error:
        raise BuildError(f"the Docker engine failed: {error}") from error


def run_checks(
    client: docker.DockerClient,
    subject: Subject,
    consul: Consul,
    *,
    own: OwnTests | None,
    keep: bool = False,
    drills: bool = False,
) -> Report:
    """Test a package on its distribution; with ``keep``, wait after a failure with the hosts running."""
    report = Report(subject.distribution.name, consul)
    say(f"== {report.name}: {subject.package.name} with {consul}")
    with stage("preparing the image"):
        image = host_image(client, subject, consul)
        speed.slowness()  # measured once: the processes of pytest inherit it
    # Without a network, nothing that the settings name can be contacted.
    lab = Lab(client=client, network=client.networks.get("none"))
    with contextlib.ExitStack() as stack:
        stacks = {name: stack.enter_context(contextlib.ExitStack()) for name in ("host", "client", "upgrade")}

        def boot(name: str) -> Host:
            return stacks[name].enter_context(lab.host(image, name=name, resolv_conf=RESOLV_CONF))

        with stage("booting the hosts"), ThreadPoolExecutor() as pool:
            lab.probe(image)
            hosts = list(pool.map(boot, ["host"] if subject.no_client else ["host", "client"]))
            if not subject.no_client:
                link(*hosts)
        limits = limits_of(subject.settings, consul.version, is_init=subject.is_init)
        placed = dict(zip(("container", "client"), (host.container.id for host in hosts), strict=False))
        subject = subject.model_copy(update={**placed, "consul_version": consul.version, "limits": limits})
        if subject.no_client:
            report.add("the client", "skipped", subject.no_client)
        _run_ours("checks", subject, report)
        if REQUIRED & set(report.failed):
            report.add("the other checks", "skipped", "they need the installed package and a working cluster")
        else:
            if own:
                _pytest(own.arguments, subject, report, title="own tests", cwd=own.project)
            if drills:
                _run_drills(subject, report)
            if keep and report.failed:
                report.add("removal and upgrade", "skipped", "--keep leaves the failed hosts as they are")
            else:
                if subject.earlier:
                    with stage("booting a host"):
                        hosts.append(boot("upgrade"))
                _run_ours("lifecycle", subject.model_copy(update={"spare": hosts[-1].container.id}), report)
        if keep and report.failed:
            _hold(hosts)
        with stage("removing the hosts"), ThreadPoolExecutor() as pool:
            list(pool.map(contextlib.ExitStack.close, stacks.values()))
    return report


def _run_drills(subject: Subject, report: Report) -> None:
    if report.failed:
        report.add("the drills", "skipped", "they need hosts that pass all other tests")
    else:
        _run_ours("drills", subject, report)


def _run_ours(module: str, subject: Subject, report: Report) -> None:
    arguments = ["-c", str(SCRIPTS / "pytest.ini"), f"--rootdir={HERE}", f"{module}.py"]
    _pytest(arguments, subject, report, title=module, cwd=HERE)


def _pytest(arguments: Sequence[str], subject: Subject, report: Report, *, title: str, cwd: Path) -> None:
    with tempfile.TemporaryDirectory(prefix="cdh-test-") as folder:
        given, result = Path(folder, "subject.json"), Path(folder, "junit.xml")
        given.write_text(subject.model_dump_json())
        environment = {VARIABLE: str(given)}
        python = [sys.executable]
        if cwd == HERE:
            python += ["-P"]
            environment |= {"PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PYTEST_ADDOPTS": "", "PYTEST_PLUGINS": ""}
        if not IS_INSTALLED:
            paths = (str(PACKAGE.parent), str(ROOT), os.getenv("PYTHONPATH"))
            environment["PYTHONPATH"] = os.pathsep.join(filter(None, paths))
            environment["PYTHONDONTWRITEBYTECODE"] = "1"
        argv = [*python, "-m", "pytest", "-p", PLUGIN, *arguments, f"--junitxml={result}"]
        report.add_run(result, code=follow(argv, cwd=cwd, env=environment, timeout=RUN_SECONDS), title=title)


def _hold(hosts: Sequence[Host]) -> None:
    for host in hosts:
        say(f"kept: enter {host.name} with: {host.enter_command()}")
    say("press Ctrl-C to remove them")
    with contextlib.suppress(KeyboardInterrupt):
        time.sleep(KEEP_SECONDS)
