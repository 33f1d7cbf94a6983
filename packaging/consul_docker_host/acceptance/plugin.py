"""The plugin of pytest that gives the fixture `host` to our checks and to the user's own tests."""

from __future__ import annotations

import contextlib
import itertools
import os
import threading
from collections.abc import Generator, Iterator
from pathlib import Path

import pytest

from consul_docker_host.acceptance.host import InstalledHost
from consul_docker_host.acceptance.subject import VARIABLE, Subject
from consul_docker_host.testbed.engine import answering

BEAT_SECONDS = 8.0


def read_subject() -> Subject:
    """Return what this run tests."""
    return Subject.model_validate_json(Path(os.environ[VARIABLE]).read_text(encoding="utf-8"))


@contextlib.contextmanager
def connected(subject: Subject, container: str) -> Iterator[InstalledHost]:
    """Give the host that runs in a container."""
    client = answering(subject.engine)
    if client is None:
        pytest.fail("the Docker engine does not answer any more", pytrace=False)
    with contextlib.closing(client):
        yield InstalledHost(container=client.containers.get(container), name=subject.distribution.name, subject=subject)


@pytest.fixture(scope="session")
def host() -> Iterator[InstalledHost]:
    """Give the host on which the package is installed; all tests share it."""
    subject = read_subject()
    with connected(subject, subject.container) as installed:
        yield installed


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_protocol(item: pytest.Item) -> Generator[None, object, object]:
    """Print the time of a slow test at intervals, so that no log is silent."""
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
    """Stop after a failure of a check that the others need, and show the host's journal."""
    report = yield
    if report.failed and item.get_closest_marker("cdh_required"):
        item.session.shouldfail = f"{item.name} failed: the other checks need it"
        if installed := getattr(item, "funcargs", {}).get("host"):
            report.sections.append(("the host", installed.report()))
    return report
