"""Print the overlay's units that fail after an upgrade, and the way back. The maintainer scripts run this."""

from __future__ import annotations

from host_program.applications import way_back
from host_program.health.checks import units
from host_program.settings import Host
from host_program.system.output import warn
from host_program.system.process import wait_until

# A program with a wrong option or file ends within the first of these times. The second is the longest wait.
SETTLED_SECONDS, WAIT_SECONDS = 2, 10


def main(host: Host, arguments: list[str]) -> int:
    """Wait until the restarted units have had the time to fail, and print those that have."""
    del arguments

    def are_settled() -> bool:
        return not any(each.has_job or each.is_younger_than(SETTLED_SECONDS) for each in units.show_units(host))

    wait_until(are_settled, WAIT_SECONDS)
    for failed in units.probe_units(host):
        warn(f"{units.describe(failed)}{way_back.find_former(host).advice}")
    return 0
