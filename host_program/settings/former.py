"""Keep the former default of CONSUL_ACCESS on a host where the new one could cause an outage.

A state file has the former value. It takes the place of the package's default until the administrator sets that key,
and `check` names the risk for as long.
"""

from __future__ import annotations

from collections.abc import Iterator

from host_program import state
from host_program.settings import Host
from host_program.system import changes


def record(host: Host) -> Iterator[changes.Change]:
    """Yield the change that stores the former default while it is in effect, and else removes it."""
    path = state.FORMER_CHOICE("CONSUL_ACCESS")
    if level := host.former_access:
        yield from changes.write(host, "settings", path, f"{level}\n".encode())
    else:
        yield from changes.remove(host, "settings", path)
