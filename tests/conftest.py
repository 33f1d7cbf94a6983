"""What every suite starts from: nothing of the caller's environment decides a test."""

import gc
import os
import signal
import sys
from collections.abc import Callable, Iterator
from typing import cast

import pytest

from consul_docker_host.core.run import program_path
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.testbed import speed
from consul_docker_host.testbed.machine import Machine
from tools.runner.shards import group_of, groups_in

# Tests copy the sources, and compare them, so bytecode stays out of those.
if not (sys.pycache_prefix or sys.dont_write_bytecode):
    sys.pycache_prefix = Workspace().bytecode["PYTHONPYCACHEPREFIX"]
# A caller's own value would be a second time stamp for everything that is built.
os.environ.pop("SOURCE_DATE_EPOCH", None)
# A need counts as met if its program is in /usr/sbin, which the PATH of a user may lack.
os.environ["PATH"] = program_path()
# A run in the background starts with Ctrl-C ignored, and so would the programs whose Ctrl-C is tested.
signal.signal(signal.SIGINT, signal.default_int_handler)
# Thousands of collected tests stay in memory, and Python's default has the collector walk them again and again.
gc.set_threshold(50_000)
# Their assertions tell what was compared, as those of the tests do.
pytest.register_assert_rewrite("tests.unit.kit", "tests.unit.shipped", "tests.package.readers")
# The later plugin is called first, so a step that is skipped for a need does not fail the rest of its sequence.
pytest_plugins = ("tests.support.needs", "tests.support.sequence", "tests.support.keep")
MARKS = (
    "slow: a unit or package test that plain ./inv test and plain pytest leave out",
    "long: takes minutes or needs more than the lab; runs with --long",
    "on_request: an install scenario that runs only if --story names it, so that no release waits for it",
    "family(name): is about distributions that install this format, deb or rpm",
    "runs_on(*names): these distributions are enough; --distro runs it on another one",
    "long_also_on(*names): with --long it also runs on these, because they can change the result",
    "only_on(*names): the test environment exists for these distributions alone",
    "not_on(*names): these distributions lack what the scenario is about",
)


def pytest_addoption(parser: pytest.Parser) -> None:
    """Define what every suite knows."""
    group = parser.getgroup("suites")
    text = "write what the code makes now into tests/golden"
    group.addoption("--rewrite-golden", action="store_true", help=text)
    group.addoption("--long", action="store_true", help="the long form: more rounds, more cases")
    group.addoption("--shard", default="", metavar="K/N", help="run only the K-th of N parts of the groups")
    group.addoption("--rounds", type=int, default=5, metavar="N", help="of each measurement in a bench_*.py")


def pytest_configure(config: pytest.Config) -> None:
    """Define the marks."""
    for mark in MARKS:
        config.addinivalue_line("markers", mark)


def pytest_sessionstart(session: pytest.Session) -> None:
    """Measure the machine and print the result, before xdist starts workers that inherit it."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if reporter and not hasattr(session.config, "workerinput") and not session.config.getoption("collectonly"):
        reporter.write_line(speed.header())


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Leave out long tests where they were not asked for; pytest counts them as deselected, so nothing is silent."""
    if not config.getoption("long"):
        leave_out(config, items, lambda item: item.get_closest_marker("long") is not None)
        if config.args_source is config.ArgsSource.TESTPATHS and not (config.option.markexpr or config.option.keyword):
            leave_out(config, items, lambda item: item.get_closest_marker("slow") is not None)
    if shard := config.getoption("shard"):
        groups = groups_in(shard, (group_of(item.nodeid) for item in items))
        leave_out(config, items, lambda item: group_of(item.nodeid) not in groups)
    if not config.getoption("collectonly"):
        for item in items:
            scale_timeout(item)


def scale_timeout(item: pytest.Item) -> None:
    """Give a test the time that its mark, or the configuration, has for it on the reference machine."""
    mark = item.get_closest_marker("timeout")
    seconds = float(mark.args[0] if mark else item.config.getini("timeout"))
    item.add_marker(pytest.mark.timeout(speed.scaled(seconds)), append=False)


def leave_out(config: pytest.Config, items: list[pytest.Item], is_unwanted: Callable[[pytest.Item], bool]) -> None:
    """Deselect the tests for which ``is_unwanted`` holds."""
    unwanted = [item for item in items if is_unwanted(item)]
    if unwanted:
        config.hook.pytest_deselected(items=unwanted)
        items[:] = [item for item in items if not is_unwanted(item)]


@pytest.fixture(scope="session")
def rounds(request: pytest.FixtureRequest) -> int:
    """Give how often a figure is taken."""
    return int(request.config.getoption("rounds"))


def words_of(machine: Machine) -> str:
    """Return what a machine has to say; one that is gone must not hide the failure itself."""
    try:
        return machine.report()
    except Exception as error:
        return f"no report: {error}"


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Iterator[None]:
    """Add what the machines in play have to say, such as the journal's end, to the report of a failed test."""
    report = cast("pytest.TestReport", (yield))
    if report.failed and isinstance(item, pytest.Function):
        for name, value in item.funcargs.items():
            if isinstance(value, Machine):
                section = (f"{value.name} (fixture {name})", words_of(value))
                # Only a section of the error itself gets into a JUnit report.
                if hasattr(report.longrepr, "addsection"):
                    report.longrepr.addsection(*section)
                else:
                    report.sections.append(section)
    return report  # type: ignore[return-value]
