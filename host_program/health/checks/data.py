"""Check the item "data": what former applications and versions have left behind; it is listed only if there is any."""

from __future__ import annotations

import os
from collections.abc import Iterator
from shlex import quote
from typing import TYPE_CHECKING

from host_program import state
from host_program.health.finding import Finding, warn
from host_program.settings import APPLY

if TYPE_CHECKING:
    from host_program.health.facts import Facts


def check(facts: Facts) -> Iterator[Finding]:
    """Yield a line for each volume and directory of an application, and for each edited file of the package."""
    for each in facts.left_data:
        yield warn(each.text, each.remedy)
    for path in state.DROPPED_EDITED.read(facts.host).splitlines():
        if os.path.lexists(facts.host.path(path)):
            text = f"keeps {path}, which the package has dropped, because it was edited on this host"
            yield warn(text, f"rm {quote(path)} && {APPLY}; to keep it without a warning: rm {state.DROPPED_EDITED}")
