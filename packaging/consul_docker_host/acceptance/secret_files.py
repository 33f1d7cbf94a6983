"""Write the secrets of applications with the deploy's own script, and explain one that a container cannot read."""

import hashlib
import re
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from consul_docker_host.acceptance.host import WORK, InstalledHost
from consul_docker_host.acceptance.subject import Subject
from consul_docker_host.settings.secret_owners import ENV_FILE, PATH
from pyinfra_deploy.inventory.data import is_text, secret_text
from pyinfra_deploy.remote import script
lazy from host_program.applications import env_file

INPUT = f"{WORK}/secret"


def owners(subject: Subject) -> dict[str, int]:
    """Return the user ID for each path that secret_owners names."""
    return {path: owner for each in subject.applications for path, owner in each.secret_owners.items()}


def write(host: InstalledHost, path: str, content: bytes) -> None:
    """Write a file with the mode, the owner and the directories that the deploy gives it."""
    host.put(INPUT, f"{hashlib.sha256(content).hexdigest()}\n".encode() + content, mode=0o600)
    command = script.command("private-write.sh", path, str(owners(host.subject).get(path, "")))
    host.run(f"{command} <{INPUT}")


def write_given(host: InstalledHost) -> None:
    """Write the variables of the applications, and test.files. The deploy does that before the installation."""
    for each in host.subject.applications:
        if each.variables:
            write(host, ENV_FILE.format(each.name), env_file.as_text(each.variables).encode())
    for path, source in host.subject.given_files.items():
        write(host, path, source.read_bytes() if why_undeployable(path, source) else secret_text(source).encode())


def why_undeployable(path: str, source: Path) -> str:
    """Return why cdh_secret_files would refuse an entry of test.files; empty if it accepts it."""
    if not re.fullmatch(PATH, path):
        return "that path has other characters than letters, digits and _.@+-"
    if not source.stat().st_size:
        return "it is empty"
    return "" if is_text(source) else "it is not a text"


def advice(subject: Subject, containers: Iterable[Mapping[str, Any]], fault: str) -> str:
    """Return a line to follow a fault for each secret file that one of the containers may be unable to read."""
    written = {*subject.given_files, *(path for each in subject.applications for path in each.files)}
    lines = []
    for container in containers:
        user = container["Config"]["User"].partition(":")[0]
        is_numeric = user.isdecimal() and user != "0"
        # Only the image knows the ID of a name, and a program that starts as root may change its user.
        if not is_numeric and not re.search(r"denied|EACCES", fault, re.IGNORECASE):
            continue
        mounted = {mount["Source"] for mount in container["Mounts"]}
        for path in sorted(written.difference(subject.files)):
            owner = owners(subject).get(path, 0)
            if (directory := path.rpartition("/")[0]) in mounted:
                lines.append(f"the deploy creates {directory} for root alone, so mount {path} itself")
            elif path in mounted and not (is_numeric and int(user) == owner):
                lines.append(
                    f"only user {owner} can read {path}, as after a deploy; if {container['Name'][1:]} needs it,"
                    " add this to its table in [[applications]]:\n"
                    f'  secret_owners = {{ "{path}" = {user if is_numeric else "UID"} }}'
                )
    return "".join(f"\n{line}" for line in dict.fromkeys(lines))
