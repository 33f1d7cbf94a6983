"""Read the inventory and the user's options, and report all their mistakes at once."""

import difflib
import os
import traceback
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pyinfra.api.inventory import Inventory
from pyinfra.api.state import State as PyinfraState
from pyinfra.context import ctx_state
from pyinfra_cli.inventory import make_inventory_from_files

from consul_docker_host.build import last
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.invocation import command
from consul_docker_host.core.workspace import Workspace
from pyinfra_deploy.clusters.cluster import mixed_mistakes
from pyinfra_deploy.clusters.gossip import key_mistakes
from pyinfra_deploy.clusters.new_key import use_made_keys
from pyinfra_deploy.inventory import secret_data
from pyinfra_deploy.inventory.data import DEFAULTS, Hosts, mistakes, name_mistakes, package_name
from pyinfra_deploy.inventory.index import local_packages
from pyinfra_deploy.inventory.instructions import Instructions, with_instructions
from pyinfra_deploy.inventory.project import read_project
from pyinfra_deploy.planning.waves import by_datacenter, parse_sizes
from pyinfra_deploy.ssh.ssh_config import file_mistakes


@dataclass(frozen=True, slots=True, kw_only=True)
class Asked:
    """The user's options."""

    action: str
    inventory: str
    limit: str
    waves: str
    dry: bool
    json: bool
    expel: str = ""
    force: bool = False
    allow: Sequence[str] = ()
    to: str = ""


def read_request(asked: Asked) -> tuple[Hosts, tuple[str, ...], Hosts]:
    """Return the hosts, the sizes of the waves and the inventory's hosts, also those that --limit leaves out.

    One BuildError lists the mistakes in the inventory and options.
    """
    mistakes = Mistakes()
    with mistakes.collected():
        sizes = parse_sizes(asked.waves)
    with mistakes.collected():
        inventory = read_inventory(Path(asked.inventory))
        # After a mistake in --limit it is unknown which hosts are meant, so the data of all of them is checked.
        everyone: Hosts = {host.name: with_project(host.data.dict()) for host in inventory}
        hosts = everyone
        use_made_keys(hosts, Path(asked.inventory))
        with mistakes.collected():
            hosts = limit_hosts(hosts, {host.name: set(host.groups) for host in inventory}, asked)
        # Other actions need no local file but those for ssh; of the other data, the names of keys and package matter.
        refuse_mistakes(hosts, asked, is_deploy=asked.action == "deploy")
    mistakes.refuse()
    if asked.action == "deploy":
        work = Workspace()
        last.refuse_outdated(work, packages_from(work.dist, hosts))
    return hosts, sizes, everyone


def packages_from(folder: Path, hosts: Hosts) -> Iterator[Path]:
    """Yield the packages of this directory that a deploy may install on the hosts."""
    local = (data for data in hosts.values() if not data.get("cdh_repository_url"))
    for directory, name in {(str(data["cdh_packages"]), package_name(data)) for data in local}:
        if Path(directory).resolve() == folder.resolve():
            for family in ("deb", "rpm"):
                yield from local_packages(directory, family, name)[-1:]


def with_project(data: Mapping[str, Any]) -> dict[str, Any]:
    """Return a host's data with the project and its Consul, and its package and dist/ unless they name others."""
    work = Workspace()
    # A checkout may be used from another directory, into whose dist/ the user builds with --out.
    is_here = not work.own and Path(DEFAULTS["cdh_packages"]).is_dir()
    project = read_project(work.own)
    own = {
        "cdh_package_name": project.package_name,
        "cdh_packages": DEFAULTS["cdh_packages"] if is_here else os.path.relpath(work.dist),
    }
    completed = {**data, **{name: value for name, value in own.items() if not data.get(name)}}
    return with_instructions(completed, Instructions(project=project, consul_version=project.consul_version))


def read_inventory(path: Path) -> Inventory:
    """Return the inventory; raise BuildError if pyinfra cannot read it, or if it contains no host."""
    folder = str(path.resolve().parent)
    try:
        # pyinfra needs a state in which to record the file that it is reading.
        with ctx_state.use(PyinfraState()):
            inventory: Inventory = make_inventory_from_files(str(path), cwd=folder)
    except (Exception, SystemExit) as error:
        # pyinfra wraps an error in the inventory, or in its group data, in one without a text.
        cause = getattr(error, "exception", error)
        frames = [frame for frame in traceback.extract_tb(getattr(cause, "_traceback", None)) if is_own(frame, folder)]
        place = f"{frames[-1].filename}:{frames[-1].lineno}" if frames else path
        raise BuildError(
            f"{place}: {type(cause).__name__}: {cause}", hint="an inventory is a Python file in pyinfra's format"
        ) from None
    if not len(inventory):
        raise BuildError(f"{path}: contains no host", hint='list them, such as: clients = ["10.0.0.2"]')
    return inventory


def is_own(frame: traceback.FrameSummary, folder: str) -> bool:
    """Return whether a frame belongs to the user's files, and not to a library."""
    return str(Path(frame.filename).absolute()).startswith(folder) and "site-packages" not in frame.filename


def limit_hosts(hosts: Hosts, groups: Mapping[str, set[str]], asked: Asked) -> Hosts:
    """Return the hosts that --limit names by host or group; all hosts if it is not given."""
    if not asked.limit:
        return hosts
    wanted = [word.strip() for word in asked.limit.split(",") if word.strip()]
    names = set(hosts).union(*groups.values())
    unknown = [word for word in wanted if word not in names]
    if unknown:
        near = [name for word in unknown for name in difflib.get_close_matches(word, sorted(names), n=1)]
        hint = f"did you mean {', '.join(near)}?" if near else "name hosts or groups of the inventory"
        reason = f"{asked.inventory} has no host or group {', '.join(unknown)}"
        raise BuildError(f"--limit {asked.limit}: {reason}", hint=hint)
    return {name: data for name, data in hosts.items() if name in wanted or groups[name] & set(wanted)}


def refuse_mistakes(hosts: Hosts, asked: Asked, *, is_deploy: bool) -> None:
    """Raise one BuildError with every mistake in the hosts' data."""
    lines = [line for name, data in hosts.items() for line in file_mistakes(name, data)]
    if is_deploy:
        lines += deploy_mistakes(hosts)
    else:
        lines += [line for name, data in hosts.items() for line in name_mistakes(name, data)]
    if lines:
        count = "1 mistake" if len(lines) == 1 else f"{len(lines)} mistakes"
        text = "\n".join(f"{asked.inventory}: {line}" for line in lines)
        raise BuildError(text, hint=f"{count}; {command()} deploy.keys lists every key with its default")


def deploy_mistakes(hosts: Hosts) -> list[str]:
    """Return the mistakes in what a deploy sets on the hosts."""
    lines = [
        line for name, data in hosts.items() for line in (*mistakes(name, data), *secret_data.mistakes(name, data))
    ]
    for name, data in hosts.items():
        folder, package = str(data.get("cdh_packages", DEFAULTS["cdh_packages"])), package_name(data)
        if data.get("cdh_repository_url") or name_mistakes(name, {"cdh_package_name": package}):
            continue
        if not any(local_packages(folder, family, package) for family in ("deb", "rpm")):
            lines.append(f"{name}: cdh_packages: {folder} contains no {missing_package(Path(folder), package)}")
    return [*lines, *key_mistakes(hosts), *mixed_mistakes(hosts), *repeated_values(hosts)]


def missing_package(folder: Path, package: str) -> str:
    """Return what a directory lacks, with the remedy; it may have the packages of another name."""
    others = sorted({path.name.partition("_")[0] for path in folder.glob("*_all.deb")})
    if others:
        return f'package {package}; {command()} build makes it, or set cdh_package_name = "{others[0]}"'
    return f"package; {command()} build makes them"


def repeated_values(hosts: Hosts) -> Iterator[str]:
    """Yield a mistake for each host that has another one's node name or address, as a group's data give them."""
    for group in by_datacenter(hosts).values():
        for key in ("cdh_node_name", "cdh_host_ip"):
            first: dict[str, str] = {}
            for name, data in group.items():
                value = str(data.get(key) or "")
                if value and first.setdefault(value, name) != name:
                    yield f"{name}: {key}: {value!r} is that of {first[value]}; each host of a cluster needs its own"
