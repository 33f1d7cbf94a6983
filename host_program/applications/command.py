"""Start the command "application". An update first stops the unit, and that needs none of unit.py's imports."""

from __future__ import annotations

from host_program.applications.project import Application
from host_program.settings import Host
from host_program.system.process import run


def main(host: Host, arguments: list[str]) -> int:
    """Run an action of unit.py."""
    if len(arguments) == 2 and arguments[0] == "stop" and _is_restarting(Application(host, arguments[1])):
        return 0
    from host_program.applications import unit  # noqa: PLC0415 - see above

    return unit.main(host, arguments)


def _is_restarting(application: Application) -> bool:
    job = run("systemctl", "list-jobs", "--no-legend", application.unit, seconds=30)
    return job.out.split()[1:3] == [application.unit, "restart"]
