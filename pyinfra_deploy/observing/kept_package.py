"""Download a package that a host has kept, to learn what its applications need. It is never sent to a host."""

import hashlib
import tempfile
from pathlib import Path
from typing import Any

from pyinfra.context import ctx_host

from pyinfra_deploy.facts import RELEASES
from pyinfra_deploy.inventory.content import files_in
from pyinfra_deploy.inventory.data import Hosts
from pyinfra_deploy.inventory.instructions import Instructions, with_instructions
from pyinfra_deploy.observing.new_package import NewPackage
from pyinfra_deploy.planning.rollback_goal import Goal
from pyinfra_deploy.ssh.session import TRIES, ask, connector_arguments


def add_kept_packages(hosts: Hosts, goal: Goal) -> None:
    """Add the package to the data of the hosts that have it. Its name is its SHA-256, so one download is enough."""
    holders: dict[str, dict[str, dict[str, Any]]] = {}
    for name, data in hosts.items():
        history = goal.histories[name]
        if own := history.own_copy(goal.release(history.family)):
            holders.setdefault(own.file, {})[name] = data
    for file, group in holders.items():
        if package := _downloaded(Path(RELEASES, file), group):
            for data in group.values():
                data.update(with_instructions(data, Instructions(kept_package=package)))


def _downloaded(source: Path, hosts: Hosts) -> NewPackage | None:
    """Return the package from the first of these hosts on which it is undamaged."""

    def download() -> NewPackage | None:
        host = ctx_host.get()
        with tempfile.TemporaryDirectory(prefix="cdh-kept-") as directory:
            copy = Path(directory, source.name)
            host.get_file(str(source), str(copy), **connector_arguments(host))
            if hashlib.sha256(copy.read_bytes()).hexdigest() != source.stem:
                return None
            return NewPackage(path=source, files=dict(files_in(copy, source.suffix.removeprefix("."))))

    answers = (ask({name: hosts[name]}, download)[0].get(name) for name in list(hosts)[:TRIES])
    return next(filter(None, answers), None)
