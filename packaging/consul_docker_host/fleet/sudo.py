"""Give sudo its password without showing it: pyinfra would write it into the command line of each command.

Every user of a host can read the command lines of all processes (proc(5)).
"""

from __future__ import annotations

import getpass
import warnings
from typing import Any

from gevent.lock import BoundedSemaphore
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.connectors import ssh, util

from consul_docker_host.fleet.interruption import question
from pyinfra_deploy import script

# pyinfra removes the file whose path is here when it disconnects.
ASKPASS_KEY = "sudo_askpass_path"
# pyinfra makes sudo ask only if there is a password, and writes this one into the command line.
SHOWN = "-"
NO_TERMINAL = "sudo asks for a password, and there is no terminal"
# What sudo-rs prints from 0.2.11 on. pyinfra knows the line only with the former prefix, "sudo-rs:".
SUDO_RS_ASKS = "sudo: interactive authentication is required"
# The password that the operator has typed, for all hosts and for the whole deploy.
_typed: list[str] = []
_one_question = BoundedSemaphore()
_make_command = util.make_unix_command_for_host
_asking_lines = util.SUDO_PASSWORD_REQUIRED_LINES


def hide_passwords() -> None:
    """Make pyinfra pass sudo's password in a file of the user's own, and ask the operator for it only once."""
    vars(util)["getpass"] = ask_once
    vars(util)["SUDO_PASSWORD_REQUIRED_LINES"] = (*_asking_lines, SUDO_RS_ASKS)
    vars(ssh)["make_unix_command_for_host"] = command_for_host


def ask_once(_prompt: str) -> str:
    """Return the password that the operator types, or has typed for another host."""
    with _one_question:
        if not _typed:
            try:
                with warnings.catch_warnings(), question("sudo password for the hosts: ") as text:
                    # Without a terminal getpass would read the standard input, after this warning.
                    warnings.simplefilter("error", getpass.GetPassWarning)
                    _typed.append(getpass.getpass(text))
            except (EOFError, getpass.GetPassWarning, OSError):
                raise PyinfraError(NO_TERMINAL) from None
        return _typed[0]


def command_for_host(state: State, host: Host, command: StringCommand, **arguments: Any) -> StringCommand:
    """Return the command as the host's shell gets it."""
    typed = host.connector_data.get("prompted_sudo_password") or next(iter(_typed), "")
    password = arguments.get("_sudo") and (arguments.get("_sudo_password") or typed)
    if not password:
        return _make_command(state, host, command, **arguments)
    arguments |= {"_sudo_askpass_path": askpass_on(host, str(password)), "_sudo_password": SHOWN}
    return util.make_unix_command(command, **arguments)


def askpass_on(host: Host, password: str) -> str:
    """Return the path of a program on the host that prints the password, and that only the user can read."""
    path = host.connector_data.get(ASKPASS_KEY)
    if not path:
        command = StringCommand(script.command("askpass.sh", str(host.get_temp_dir_config())))
        is_ok, output = host.run_shell_command(command, _stdin=password)
        if not is_ok or not output.stdout_lines:
            raise PyinfraError(f"the password for sudo could not be passed: {output.stderr}")
        path = host.connector_data[ASKPASS_KEY] = output.stdout_lines[-1]
    return str(path)
