"""Give sudo its password without showing it: pyinfra would write it into the command line of each command.

Every user of a host can read the command lines of all processes (proc(5)).
"""

from typing import Any

from gevent.lock import BoundedSemaphore
from pyinfra.api.command import StringCommand
from pyinfra.api.exceptions import PyinfraError
from pyinfra.api.host import Host
from pyinfra.api.state import State
from pyinfra.connectors import util

from pyinfra_deploy.remote import script
from pyinfra_deploy.ssh.prompts import typed

# pyinfra removes the file whose path is here when it disconnects.
ASKPASS_KEY = "sudo_askpass_path"
# pyinfra makes sudo ask only if there is a password, and writes this one into the command line.
SHOWN = "-"
NO_TERMINAL = "sudo asks for a password, and there is no terminal"
# What sudo-rs prints from 0.2.11 on. pyinfra knows the line only with the former prefix, "sudo-rs:".
SUDO_RS_ASKS = "sudo: interactive authentication is required"
ASKING = (*util.SUDO_PASSWORD_REQUIRED_LINES, SUDO_RS_ASKS)
# The password that the operator has typed, for all hosts and for the whole deploy.
_typed: list[str] = []
_one_question = BoundedSemaphore()


def ask_once(_prompt: str) -> str:
    """Return the password that the operator types, or has typed for another host."""
    with _one_question:
        if not _typed:
            password = typed("sudo password for the hosts: ")
            if password is None:
                raise PyinfraError(NO_TERMINAL)
            _typed.append(password)
        return _typed[0]


def with_authentication(command: str) -> str:
    """Return pyinfra's command without sudo's option -n, with which sudo does not even try a forwarded agent."""
    return command.replace("sudo -H -n ", "sudo -H ", 1)


def command_for_host(state: State, host: Host, command: StringCommand, **arguments: Any) -> StringCommand:
    """Return the command as the host's shell gets it."""
    known = host.connector_data.get("prompted_sudo_password") or next(iter(_typed), "")
    password = arguments.get("_sudo") and (arguments.get("_sudo_password") or known)
    if not password:
        return util.make_unix_command_for_host(state, host, command, **arguments)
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
