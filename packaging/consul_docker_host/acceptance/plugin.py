"""The plugin of pytest with the fixtures `server`, `client` and `host`, for our checks and the user's own tests."""

import contextlib
import itertools
import os
import threading
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from consul_docker_host.acceptance.host import InstalledHost, members
from consul_docker_host.acceptance.subject import VARIABLE, Subject
from consul_docker_host.testbed.engine import answering

BEAT_SECONDS = 120.0


def read_subject() -> Subject:
    """Return what this run tests."""
    return Subject.model_validate_json(Path(os.environ[VARIABLE]).read_text())


@contextlib.contextmanager
def connected(subject: Subject, container: str) -> Iterator[InstalledHost]:
    """Give the server that runs in a container, which knows the subject's client."""
    client = answering(subject.engine)
    if client is None:
        pytest.fail("the Docker engine does not answer any more", pytrace=False)
    with contextlib.closing(client):
        cluster: list[InstalledHost] = []
        for role, name in (("server", container), ("client", subject.client)):
            if name:
                running = client.containers.get(name)
                cluster.append(InstalledHost(container=running, name=role, subject=subject, role=role, cluster=cluster))
        yield cluster[0]


@pytest.fixture(scope="session")
def host() -> Iterator[InstalledHost]:
    """Give the server; all tests share it."""
    subject = read_subject()
    with connected(subject, subject.container) as installed:
        yield installed


@pytest.fixture(scope="session")
def server(host: InstalledHost) -> InstalledHost:
    """Give the server, as `host` does."""
    return host


@pytest.fixture(scope="session")
def client(host: InstalledHost) -> InstalledHost:
    """Give the client that has joined the server."""
    if not host.subject.client:
        pytest.skip(host.subject.no_client)
    return host.cluster[1]


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Leave out the checks of applications if the package has none."""
    items[:] = [item for item in items if not item.get_closest_marker("cdh_absent")]


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Print the time of a test that takes minutes, because some pipelines end a job that prints nothing."""
    ended = threading.Event()

    def beat(output: int) -> None:
        for number in itertools.count(1):
            if ended.wait(BEAT_SECONDS):
                break
            os.write(output, f"\n... {item.name}: {number * BEAT_SECONDS:.0f} s ".encode())
        os.close(output)

    # pytest captures the standard output while a test runs, but not yet.
    threading.Thread(target=beat, args=(os.dup(1),), daemon=True).start()
    try:
        return (yield)
    finally:
        ended.set()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Stop after a failure of a check that the others need, and show the hosts' journals."""
    report = yield
    # pytest's JUnit report would count such a test as passed.
    if item.config.getoption("setuponly") and report.when == "setup" and report.passed:
        report.outcome = "failed"
        report.longrepr = "the test did not run: remove --setup-only or --setup-plan"
    if report.failed and item.get_closest_marker("cdh_required"):
        item.session.shouldfail = f"{item.name} failed: the other checks need it"
        if installed := getattr(item, "funcargs", {}).get("host"):
            report.sections += [(f"the {each.name}", each.report()) for each in members(installed)]
    return report
