"""Write a host's commands so that they work as printed, on this machine and for the inventory's user."""

import shlex
from collections.abc import Mapping
from typing import Any

from pyinfra_deploy.ssh.ssh_config import arguments_of, target_of


def as_user_on(name: str, data: Mapping[str, Any]) -> str:
    """Return what precedes a command that is to run as the inventory's user on a host."""
    return as_root_on(name, {**data, "_sudo": False, "_doas": False})


def as_root_on(name: str, data: Mapping[str, Any]) -> str:
    """Return what precedes a command that is to run as root on a host."""
    elevation = ["sudo"] if data.get("_sudo") else ["doas"] if data.get("_doas") else []
    # With a terminal, sudo can ask for its password.
    terminal = ["-t"] if elevation else []
    user = f"{data['ssh_user']}@" if data.get("ssh_user") else ""
    arguments = arguments_of({**data, "ssh_user": ""})
    return shlex.join(["ssh", *terminal, *arguments, f"{user}{target_of(name, data)}", *elevation])
