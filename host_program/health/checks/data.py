"""Check the item "data": what former applications and versions have left behind; it is listed only if there is any."""

from __future__ import annotations

import os
from collections.abc import Iterator
from shlex import quote

from host_program import state
from host_program.applications import project
from host_program.applications.project import Difference
from host_program.health.facts import Facts
from host_program.health.finding import Finding, warn
from host_program.settings import APPLY, Host
from host_program.system import docker


def probe_left_data(host: Host, *, is_root: bool) -> tuple[Difference, ...]:
    """Return the applications that stay because of their data, and the data that others have left behind."""
    dropped = project.dropped(host) if is_root else ()
    errors = ((each.name, *each.error.read(host).partition("\n")) for each in dropped)
    staying = tuple(Difference(f"{name} is not removed: {text}", remedy) for name, text, _, remedy in errors if text)
    if not (is_root and state.LEFT_DATA.exists(host) and docker.may_ask()):
        return staying
    from host_program.applications import left_data  # noqa: PLC0415 - few hosts have any

    return (*staying, *left_data.warnings(host))


def check(facts: Facts) -> Iterator[Finding]:
    """Yield a line for each volume and directory of an application, and for each edited file of the package."""
    for each in probe_left_data(facts.host, is_root=facts.is_root):
        yield warn(each.text, each.remedy)
    for path in state.DROPPED_EDITED.read(facts.host).splitlines():
        if os.path.lexists(facts.host.path(path)):
            text = f"keeps {path}, which the package has dropped, because it was edited on this host"
            yield warn(text, f"rm {quote(path)} && {APPLY}; to keep it without a warning: rm {state.DROPPED_EDITED}")
