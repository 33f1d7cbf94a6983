"""Read a host's `check --json`: its lines, and the applications that somebody has stopped or edited there."""

from collections.abc import Collection, Iterable, Mapping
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


def is_fine(check: Mapping[str, Any] | None, may_break: Iterable[str], must_be_ok: Iterable[str]) -> bool:
    """Return whether a host is healthy: only items in ``may_break`` are broken, and those in ``must_be_ok`` are ok.

    An item that is starting or stopping is not healthy yet.
    """
    if not check:
        return False
    # An item may have several lines, such as one for each application.
    spared = set(may_break)
    lines = (item for item in check["links"] if f"{item.get('code')}:{item.get('application')}" not in spared)
    bad = {item["name"] for item in lines if item["state"] not in FINE} - spared
    states = {item["name"]: item["state"] for item in check["links"]}
    # While an agent leaves its cluster, the check lacks the item "joined".
    return bool(states) and not bad and all(states.get(name) == "ok" for name in must_be_ok)


def application_states(check: Mapping[str, Any] | None) -> dict[str, str]:
    """Return the state of each application that a host runs, by its check; its last line has that state."""
    return {line["application"]: line["state"] for line in lines_of(check, "application") if line["application"]}


def outdated_applications(check: Mapping[str, Any] | None) -> list[str]:
    """Return the applications that run with former files or secrets."""
    # Other warnings, such as that of a kept file, outlast `apply`, and would make every deploy change the host.
    lines = lines_of(check, "application")
    return [line["application"] for line in lines if line["code"] == host_codes.APPLICATION_OUTDATED]


def is_consul_current(check: Mapping[str, Any] | None) -> bool:
    """Return whether the check has no line about Consul that may call for a restart."""
    return all(line["code"] == host_codes.CONSUL_CURRENT for line in lines_of(check, "consul"))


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
