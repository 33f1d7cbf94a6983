"""The names that ``fleet.sudo`` had in 0.5.0."""

from __future__ import annotations

from pyinfra.connectors import ssh, util

from consul_docker_host.fleet.ssh.sudo import ASKING, ask_once, command_for_host


def hide_passwords() -> None:
    """Make pyinfra's own connector pass sudo's password in a file, and ask the operator for it only once."""
    vars(util)["getpass"] = ask_once
    vars(util)["SUDO_PASSWORD_REQUIRED_LINES"] = ASKING
    vars(ssh)["make_unix_command_for_host"] = command_for_host
