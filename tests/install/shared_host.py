"""Keep a test that leaves a shared host unhealthy from failing the next tests of its file.

After a failed test, the file's fixtures are torn down, so the next test gets new hosts. The tests of a file that is
marked `sequence` build on each other's changes, so their hosts are neither checked nor replaced.
"""

from collections.abc import Generator, Iterator

import pytest

from consul_docker_host.testbed.host import Host
from tests.install.check_kit import faults, faulty_lines, wait_for_lines

HAS_FAILED = pytest.StashKey[bool]()
FAILURES = (Exception, pytest.fail.Exception)


@pytest.fixture(scope="module")
def known_faults(server: Host) -> set[str]:
    """Give the items of `check` that report a fault before the first test on this host."""
    return faults(server)


@pytest.fixture(autouse=True)
def no_new_faults(request: pytest.FixtureRequest) -> Iterator[None]:
    """Fail a test after which `check` keeps reporting a new fault on the host of the fixture `server`."""
    server = request.getfixturevalue("server") if "server" in request.fixturenames else None
    if not isinstance(server, Host) or request.node.get_closest_marker("sequence"):
        yield
        return
    known = request.getfixturevalue("known_faults")
    yield
    if not request.node.stash.get(HAS_FAILED, False):
        wait_for_lines(
            server,
            lambda: [line for line in faulty_lines(server) if line.name not in known],
            lambda lines: not lines,
            "the test leaves its host healthy",
        )


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    """Note that a test has failed."""
    try:
        yield
    except FAILURES:
        item.stash[HAS_FAILED] = True
        raise


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None]:
    """Discard the file's hosts if a test or its teardown has failed."""
    try:
        yield
    except FAILURES:
        item.stash[HAS_FAILED] = True
        raise
    finally:
        if item.stash.get(HAS_FAILED, False) and not item.get_closest_marker("sequence"):
            # This keeps only the session's fixtures; pytest has no public function for that.
            item.session._setupstate.teardown_exact(item.session)  # type: ignore[arg-type]
