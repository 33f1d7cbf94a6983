"""The plugin of pytest that fits the failures of our checks into a terminal. The user's own tests do not load it."""

from dataclasses import dataclass
from typing import Any

import pytest

from consul_docker_host.core.report import fitted


@dataclass(frozen=True, slots=True)
class _Failure:
    """A failure as pytest prints it: the text, and the cause for its short summary."""

    text: str
    reprcrash: object

    def toterminal(self, writer: Any) -> None:
        writer.line(self.text)


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Break the long lines of each failure. The JUnit report has them already, and the terminal not yet."""
    terminal = session.config.pluginmanager.getplugin("terminalreporter")
    for report in (*terminal.getreports("failed"), *terminal.getreports("error")):
        report.longrepr = _Failure(fitted(report.longreprtext), getattr(report.longrepr, "reprcrash", None))
        report.sections = [(title, fitted(text)) for title, text in report.sections]
