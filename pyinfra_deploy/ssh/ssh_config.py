"""Translate the ``ssh_*`` keys of an inventory for OpenSSH, and ask it how it would reach a host."""

import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from consul_docker_host.core.run import run

SECONDS = 20.0
ACCEPTING = ("accept-new", "no", "off")
Options = dict[str, list[str]]


def target_of(name: str, data: Mapping[str, Any]) -> str:
    """Return the name by which ssh looks for a host in ssh_config."""
    return str(data.get("ssh_hostname") or name.removeprefix("@ssh/"))


def arguments_of(data: Mapping[str, Any]) -> list[str]:
    """Return the arguments of ssh for a host's keys, which override ssh_config."""
    arguments = own_file(data)
    for key, flag in (("ssh_user", "-l"), ("ssh_port", "-p")):
        arguments += [flag, str(data[key])] if data.get(key) else []
    for setting in settings_of(data):
        arguments += ["-o", setting]
    return arguments


def settings_of(data: Mapping[str, Any]) -> Iterator[str]:
    """Yield the options of ssh_config(5) that have the meaning of a host's keys."""
    if data.get("ssh_key"):
        yield f"IdentityFile={quoted(data['ssh_key'])}"
        yield "IdentitiesOnly=yes"
    elif data.get("ssh_look_for_keys") is False:
        yield "IdentityFile=none"
    if data.get("ssh_password"):
        yield "PasswordAuthentication=yes"
    if data.get("ssh_allow_agent") is False:
        yield "IdentityAgent=none"
    if data.get("ssh_forward_agent") is not None:
        yield f"ForwardAgent={'yes' if data['ssh_forward_agent'] else 'no'}"
    if data.get("ssh_known_hosts_file"):
        yield f"UserKnownHostsFile={quoted(data['ssh_known_hosts_file'])}"
    if data.get("ssh_strict_host_key_checking"):
        yield f"StrictHostKeyChecking={data['ssh_strict_host_key_checking']}"


def quoted(path: object) -> str:
    """Return a path as the value of an option, which ssh would split at spaces and search for tokens such as %h."""
    return f'"{home(path)}"'.replace("%", "%%")


def decision_of(name: str, data: Mapping[str, Any]) -> Options:
    """Return the options of ``ssh -G`` for a host, in lower case; empty if OpenSSH refuses the files."""
    argv = ["ssh", "-G", *arguments_of(data), "--", target_of(name, data)]
    # OpenSSH finds the operator's files by the user's entry in passwd, and their agent by this variable.
    result = run(argv, env=dict(os.environ), timeout=SECONDS, check=False)
    options: Options = {}
    if result.returncode == 0:
        for line in result.stdout.splitlines():
            key, _, value = line.partition(" ")
            options.setdefault(key.lower(), []).append(value)
    return options


def value_of(options: Options, key: str) -> str:
    """Return the value of an option; empty if it is not set."""
    value = options.get(key, ["none"])[0]
    return "" if value == "none" else value


def is_proxied(options: Options) -> bool:
    """Return whether the host is reached through another one, or through a program."""
    return bool(value_of(options, "proxyjump") or value_of(options, "proxycommand"))


def own_file(data: Mapping[str, Any]) -> list[str]:
    """Return the options of ssh for the file that the data of a host name."""
    return ["-F", str(home(data["ssh_config_file"]))] if data.get("ssh_config_file") else []


def home(path: object) -> Path:
    """Return a path with ~ replaced."""
    return Path(str(path)).expanduser()


def file_mistakes(name: str, data: Mapping[str, Any]) -> Iterator[str]:
    """Yield the mistakes in the data that name files of ssh's; a missing one would look like an unknown host key."""
    for key in ("ssh_config_file", "ssh_key", "ssh_known_hosts_file"):
        path = home(data.get(key) or "")
        is_written = key == "ssh_known_hosts_file" and data.get("ssh_strict_host_key_checking") in ACCEPTING
        if data.get(key) and not (path.parent.is_dir() if is_written else path.is_file()):
            yield f"{name}: {key}: {path}: no such {'directory' if is_written else 'file'}"
