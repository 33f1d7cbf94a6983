"""Read the arguments that the distribution's or the administrator's unit gives dnsmasq, which our drop-in replaces."""

from __future__ import annotations

import os
from typing import NamedTuple

from host_program.dns.dnsmasq_conf import VARIABLE
from host_program.settings import Host
from host_program.system import systemd, unit_files
from host_program.system.files import read_text
from host_program.system.process import run

OUR_DROP_IN = "50-consul-docker-host.conf"
# Debian's and Ubuntu's units start a script, which ends with this and the arguments.
HELPER_EXEC = "exec ${DAEMON} "


class Vendor(NamedTuple):
    """The arguments of dnsmasq's unit, and the file and line of a later drop-in that starts it without ours."""

    arguments: list[str]
    override: str


def read_vendor_arguments(host: Host, unit: unit_files.UnitFile | None) -> Vendor:
    """Return what the unit would pass to dnsmasq without our drop-in."""
    if unit is None:
        return Vendor([], "")
    earlier = [each for each in unit.entries if each.path == unit.path or os.path.basename(each.path) < OUR_DROP_IN]
    later = [each for each in unit.entries[len(earlier) :] if each.key == "ExecStart" and each.value]
    override = later[-1].place if later and VARIABLE not in later[-1].value else ""
    return Vendor(_arguments(host, unit._replace(entries=tuple(earlier))), override)


def _arguments(host: Host, unit: unit_files.UnitFile) -> list[str]:
    environment, specifiers = unit_files.environment_of(host, unit), unit_files.specifiers_of(systemd.DNSMASQ)
    command = [word for word in unit_files.command_words(unit.last("ExecStart"), environment, specifiers) if word]
    if not command or command[0].endswith(("/bin/dnsmasq", "/sbin/dnsmasq")):
        return [f'"{word}"' if " " in word else word for word in command[1:]]
    script = read_text(host.path(command[0]))
    if HELPER_EXEC not in script:
        # Of any other script only the PID file is kept, which systemd needs to find the process.
        return ["-x", *unit.last("PIDFile").split()]
    printing = script.replace(HELPER_EXEC, "echo ").encode(errors="replace").decode()
    # The environment is empty, so that ours does not affect the arguments.
    path = f"PATH={os.environ.get('PATH', os.defpath)}"
    return run("env", "-i", path, "sh", "-s", *command[1:2], text=printing, seconds=60).out.split()
