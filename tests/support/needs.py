"""A plugin for pytest: skip a test if the machine lacks what it needs, and say how to get it.

`./inv test` lists these skips at its end, and fails for them with --strict. `testbed/tools.py` defines the names.
The mark `needs` is also evaluated with --collect-only, so prefer it to the function `need`.
A test that needs a newer Consul names an entry of the host's table of versions; it is listed too, but fails no run.
"""

import functools

import pytest

from consul_docker_host.testbed import NeedsRootError, tools
from consul_docker_host.testbed.consul_binary import VERSION
from host_program.consul import releases
from tests.support.tested_consul import pin_program
from tools.runner.results import NEEDS_CONSUL, NOT_CALLED, needs_in, needs_reason

is_present = functools.cache(tools.is_present)


def missing_of(names):
    return [name for name in dict.fromkeys(names) if not is_present(name)]


def marked_needs(item):
    return [name for mark in item.iter_markers("needs") for name in mark.args]


def need(*names):
    """Skip the running test unless the machine has all of these; for fixtures, which cannot have marks."""
    if missing := missing_of(names):
        pytest.skip(needs_reason(missing))


def pytest_configure(config):
    pin_program()
    config.addinivalue_line("markers", "needs(*names): keys of tools.REMEDIES, or entries of system-packages.toml")
    config.addinivalue_line("markers", "needs_consul(name): an entry of host_program/consul/releases.py")


def pytest_collection_modifyitems(items):
    for item in items:
        for (name,) in (mark.args for mark in item.iter_markers("needs_consul")):
            since = releases.shown(releases.DIFFERENCES[name].since)
            item.add_marker(pytest.mark.skipif(not releases.has(VERSION, name), reason=f"{NEEDS_CONSUL}{since}"))


def pytest_collection_finish(session):
    # Look into the user's cache before a fixture replaces it with an empty one.
    for name in ("fpm", "consul", "actionlint"):
        is_present(name)
    if session.config.getoption("collectonly") and session.config.getoption("report_log", default=None):
        for item in session.items:
            report_as_not_run(item)


def report_as_not_run(item):
    """Tell `./inv test` about a test that is only collected, and what it would lack."""
    missing = missing_of(marked_needs(item))
    reason = needs_reason(missing) if missing else NOT_CALLED
    report = pytest.CollectReport(item.nodeid, "skipped", (str(item.path), 0, reason), [])
    item.ihook.pytest_collectreport(report=report)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    need(*marked_needs(item))


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    """Skip a test whose base image only root can make."""
    report = yield
    if call.excinfo and call.excinfo.errisinstance(NeedsRootError):
        report.outcome, report.longrepr = "skipped", (str(item.path), 0, f"Skipped: {needs_reason(['root'])}")
    return report


def pytest_terminal_summary(terminalreporter, config):
    """Print the remedies for plain pytest; `./inv test` prints its own from the report log."""
    if not config.getoption("report_log", default=None):
        reasons = [report.longrepr[2] for report in terminalreporter.stats.get("skipped", [])]
        for line in tools.remedies({name for reason in reasons for name in needs_in(reason)}):
            terminalreporter.write_line(f"skipped tests need {line}")
