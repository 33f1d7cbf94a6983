"""Read and validate the inventory, run the rollout, and report it to a person or a program."""

from __future__ import annotations

import difflib
import os
import sys
import traceback
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import gevent
from pyinfra.api.inventory import Inventory
from pyinfra.api.state import State as PyinfraState
from pyinfra.context import ctx_state
from pyinfra_cli.inventory import make_inventory_from_files
from rich.console import Console
from rich.live import Live
from rich.table import Table

from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.invocation import command
from consul_docker_host.core.report import is_terminal, say
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.fleet.cluster import add_entries, mixed_mistakes, secure_servers
from consul_docker_host.fleet.connections import close_all
from consul_docker_host.fleet.gossip import change_keys, key_mistakes, names_all_keys
from consul_docker_host.fleet.left import left_lines
from consul_docker_host.fleet.lock import lock_clusters
from consul_docker_host.fleet.new_key import make_keys, use_made_keys
from consul_docker_host.fleet.outcome import as_json, summary
from consul_docker_host.fleet.placement import multiplied_data
from consul_docker_host.fleet.rollout import Rollout
from consul_docker_host.fleet.rotation import Rotation, StoppedError
from consul_docker_host.fleet.session import ask, silent
from consul_docker_host.fleet.ssh_config import file_mistakes
from consul_docker_host.fleet.status import report_status
from consul_docker_host.fleet.waves import by_datacenter, parse_sizes
from pyinfra_deploy import secret_data
from pyinfra_deploy.application_secrets import missing_variables, not_supplied
from pyinfra_deploy.consul import SETTING
from pyinfra_deploy.data import DEFAULTS, PROJECT, mistakes, name_mistakes, with_defaults
from pyinfra_deploy.host import consul_docker_host, consul_docker_host_removed, package_name
from pyinfra_deploy.operations import local_packages
from pyinfra_deploy.project import read_project

ACTIONS: dict[str, Callable[[], object]] = {"deploy": consul_docker_host, "remove": consul_docker_host_removed}
Hosts = dict[str, dict[str, Any]]
# After so many seconds without a line, one says what is running, with the steps of a few hosts.
SILENT_SECONDS = 5.0
FEW = 4
# A host's last steps; the others are shown only on a terminal.
LAST = ("ok", "planned", "unreachable", "failed", "unhealthy")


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


def drive(asked: Asked) -> int:
    """Run the action and return the exit code: 0 if every host is as the inventory describes it."""
    try:
        hosts, sizes, everyone = read_request(asked)
        if asked.action == "rotate":
            return rotate(asked, hosts)
        if asked.action != "remove":
            add_entries(hosts, everyone)
        if asked.action == "status":
            return report_status(hosts, as_json=asked.json)
        return deploy(asked, hosts, sizes, everyone)
    except BuildError as error:
        if asked.json:
            say(as_json((), "", mistakes=str(error).splitlines()))
        raise
    finally:
        close_all()


def deploy(asked: Asked, hosts: Hosts, sizes: tuple[str, ...], everyone: Hosts) -> int:
    """Change the hosts, print the result and return the exit code."""
    is_deploy = asked.action == "deploy"
    messages: list[str] = []
    quiet = messages if asked.json else None
    servers = secure_servers(hosts, everyone)
    with shown(list(hosts), quiet=quiet) as (show_step, show_line):
        for line in multiplied_data(everyone) if is_deploy else ():
            show_line(line)

        def prepare_keys() -> str:
            options: dict[str, Any] = {"dry": asked.dry, "tell": show_step, "say": show_line}
            return change_keys(hosts, **options) or make_keys(hosts, everyone, Path(asked.inventory), **options)

        rollout = Rollout(
            hosts=hosts,
            secure_servers=servers,
            steps=ACTIONS[asked.action],
            sizes=sizes,
            dry=asked.dry,
            tell=show_step,
            say=show_line,
            is_removal=asked.action == "remove",
            prepare=(lambda: lacking_variables(hosts) or prepare_keys()) if is_deploy else str,
        )
        may_be_unchanged = is_deploy and not asked.dry and names_all_keys(hosts)
        if not (may_be_unchanged and rollout.is_up_to_date()):
            with guarded({**hosts, **servers}, asked, show_line) as rollout.fault:
                rollout.run()
        outcomes = rollout.outcomes()
        left = () if is_deploy or asked.dry else left_lines(hosts, outcomes)
    if asked.json:
        say(as_json(outcomes, rollout.stopped, [*messages, *left]))
    else:
        for line in ("", *summary(outcomes), *left, *([rollout.stopped] if rollout.stopped else [])):
            say(line)
    return 0 if not rollout.stopped and all(outcome.is_good for outcome in outcomes) else 1


def lacking_variables(hosts: Hosts) -> str:
    """Return a line for each application that would lack a variable on a host; empty if none would."""
    doubtful = {name: data for name, data in hosts.items() if any(not_supplied(with_defaults(data)))}
    if not doubtful:
        return ""
    answers, _ = ask(doubtful, lambda _, host: list(missing_variables(with_defaults(hosts[host.name]))), silent)
    return "\n".join(f"{name}: {line}" for name in hosts for line in answers.get(name, ()))


def rotate(asked: Asked, hosts: Hosts) -> int:
    """Replace the clusters' secrets, print the result and return the exit code."""
    expel = [name.strip() for name in asked.expel.split(",") if name.strip()]
    stopped = ""
    with shown(list(hosts), quiet=None) as (show_step, show_line), guarded(hosts, asked, show_line):
        rotation = Rotation(hosts=hosts, expel=expel, is_forced=asked.force, tell=show_step, say=show_line)
        try:
            rotation.run()
        except StoppedError as error:
            stopped = f"stopped: {error}"
    for name, reason in rotation.left_out.items():
        say(f"{name}: {reason}, so it gets no new secrets")
    say(stopped or "the secrets are replaced")
    return 1 if stopped else 0


@contextmanager
def guarded(
    hosts: Mapping[str, Mapping[str, Any]], asked: Asked, show_line: Callable[[str], None]
) -> Iterator[Callable[[], str]]:
    """Hold the clusters' lock while hosts are changed; yield a function that returns why it was lost, or nothing."""
    if asked.dry:
        yield str
        return
    with lock_clusters(hosts, asked.action, tell=silent, say=show_line) as lock:
        yield lock.fault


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
        everyone = hosts = {host.name: with_project(host.data.dict()) for host in inventory}
        use_made_keys(hosts, Path(asked.inventory))
        with mistakes.collected():
            hosts = limit_hosts(hosts, {host.name: set(host.groups) for host in inventory}, asked)
        # A removal uses none of the data that may be wrong but those for ssh, and the names of keys and package.
        refuse_mistakes(hosts, asked, is_deploy=asked.action == "deploy")
    mistakes.refuse()
    return hosts, sizes, everyone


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
    return {
        **data,
        **{name: value for name, value in own.items() if not data.get(name)},
        SETTING: project.consul_version,
        PROJECT: project,
    }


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


def refuse_mistakes(hosts: Mapping[str, Mapping[str, Any]], asked: Asked, *, is_deploy: bool) -> None:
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


def deploy_mistakes(hosts: Mapping[str, Mapping[str, Any]]) -> list[str]:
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


def repeated_values(hosts: Mapping[str, Mapping[str, Any]]) -> Iterator[str]:
    """Yield a mistake for each host that has another one's node name or address, as a group's data give them."""
    for group in by_datacenter(hosts).values():
        for key in ("cdh_node_name", "cdh_host_ip"):
            first: dict[str, str] = {}
            for name, data in group.items():
                value = str(data.get(key) or "")
                if value and first.setdefault(value, name) != name:
                    yield f"{name}: {key}: {value!r} is that of {first[value]}; each host of a cluster needs its own"


@contextmanager
def shown(
    names: list[str], *, quiet: list[str] | None
) -> Iterator[tuple[Callable[[str, str], None], Callable[[str], None]]]:
    """Yield functions that show a host's step and a line: a moving table on a terminal, else lines.

    The steps of "" are those of the deploy itself. With a list in ``quiet`` the lines are added to it, and the standard
    error shows what is running.
    """
    steps = dict.fromkeys([*names, ""], "")
    if quiet is None and is_terminal():
        with live_table(steps) as functions:
            yield functions
        return

    def show_line(line: str) -> None:
        beat.is_due = False
        say(line) if quiet is None else quiet.append(line)

    def show_step(host: str, step: str) -> None:
        steps[host] = step
        if step.startswith(LAST) and quiet is None:
            show_line(f"{host}: {step}")

    beat = Beat(steps=steps)
    running = gevent.spawn(beat.run)
    try:
        yield show_step, show_line
    finally:
        running.kill()


@dataclass(kw_only=True)
class Beat:
    """A line about the hosts at work whenever nothing else was printed for a while, so that no log is silent."""

    steps: Mapping[str, str]
    is_due: bool = True

    def run(self) -> None:
        """Print such lines until it is killed."""
        while True:
            gevent.sleep(SILENT_SECONDS)
            busy = [f"{name}: {step}" if name else step for name, step in self.steps.items() if is_running(step)]
            if self.is_due and busy:
                more = f" and {len(busy) - FEW} more" if len(busy) > FEW else ""
                print(f"... {'; '.join(busy[:FEW])}{more}", file=sys.stderr, flush=True)
            self.is_due = True


def is_running(step: str) -> bool:
    """Return whether a step is neither empty nor a host's last one."""
    return bool(step) and not step.startswith(LAST)


@contextmanager
def live_table(steps: dict[str, str]) -> Iterator[tuple[Callable[[str, str], None], Callable[[str], None]]]:
    """Show the hosts at work as a table that moves, and yield the functions of ``shown``."""
    console = Console(file=sys.stdout)

    def step_table() -> Table:
        grid = Table("host", "step", box=None)
        # A large fleet does not fit on a screen, so only the hosts with a running step are shown.
        busy = [name for name, step in steps.items() if is_running(step)]
        for name in busy[: max(console.height - 4, 1)]:
            grid.add_row(name, steps[name])
        return grid

    with Live(get_renderable=step_table, console=console, refresh_per_second=4, transient=True):

        def show_step(host: str, step: str) -> None:
            steps[host] = step
            if step.startswith(LAST):
                console.print(f"{host}: {step}", markup=False, highlight=False)

        yield show_step, lambda line: console.print(line, markup=False, highlight=False)
