"""Read a host's `check --json`: its lines, and the applications that somebody has stopped or edited there."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any

from pyinfra_deploy.remote.script import printable
lazy from host_program.health import codes as host_codes

FINE = ("ok", "warn")


@dataclass(frozen=True, slots=True, kw_only=True)
class Drift:
    """A line of the check; ``fails_health`` says that a deploy would wait in vain for the application."""

    application: str
    code: str
    text: str
    remedy: str
    fails_health: bool = False

    @property
    def is_stopped(self) -> bool:
        """Whether the application was stopped; otherwise its files were edited."""
        return self.code in stopped_codes()

    @property
    def starts_at_apply(self) -> bool:
        """Whether the host's `apply` starts the application, even if nothing of it changes."""
        return self.code == host_codes.APPLICATION_STOPPED_UNTIL_APPLY


def stopped_codes() -> tuple[str, ...]:
    """Return the codes of an application that somebody has stopped."""
    return host_codes.APPLICATION_STOPPED, host_codes.APPLICATION_STOPPED_UNTIL_APPLY


def drift_of(check: Mapping[str, Any] | None, may_break: Collection[str] = ()) -> tuple[Drift, ...]:
    """Return the stopped applications and the edited files of a host."""
    codes = (*stopped_codes(), host_codes.APPLICATION_EDITED, host_codes.APPLICATION_FILES_LOST)
    return tuple(
        Drift(
            application=printable(line["application"]),
            code=line["code"],
            text=printable(line["text"]),
            remedy=printable(line["remedy"]),
            fails_health=line["state"] not in FINE and "application" not in may_break,
        )
        for line in lines_of(check, "application")
        if line["code"] in codes
    )


def has_lost_files(check: Mapping[str, Any] | None) -> bool:
    """Return whether the host lacks files that only another installation of its package restores."""
    return any(each.code == host_codes.APPLICATION_FILES_LOST for each in drift_of(check))


def lines_of(check: Mapping[str, Any] | None, name: str) -> list[dict[str, Any]]:
    """Return the lines of one item; a line without a code or an application has an empty one."""
    lines = (line for line in (check or {}).get("links", ()) if line["name"] == name)
    return [{"code": "", "application": "", **line} for line in lines]
