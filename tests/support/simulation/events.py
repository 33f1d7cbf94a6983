"""The events in a fleet's life. They know nothing of the fake hosts, so that containers can take their place."""

import copy
import json
from abc import ABC, abstractmethod
from dataclasses import dataclass, replace
from functools import cached_property

from tests.support.simulation.builds import Application, Build
from tests.support.simulation.project import MISTYPED, Project

CACHE = "cache"


class ImpossibleEventError(Exception):
    """The event needs a host or an application that is not there, or adds one that is."""


@dataclass(frozen=True, kw_only=True)
class Command:
    """A run of `cdh deploy`, `deploy.rollback`, `deploy.remove` or `deploy.status`."""

    action: str
    limit: str = ""
    to: str = ""
    allow: tuple[str, ...] = ()
    dry: bool = False
    json: bool = False
    interrupt: int | str = 0  # Ctrl-C comes before the step with this number, or with a name such as "b install.sh"


@dataclass(frozen=True, kw_only=True)
class Result:
    """What a command has printed, and its exit code."""

    code: int
    stdout: str
    stderr: str

    @property
    def text(self) -> str:
        return self.stdout + self.stderr

    @cached_property
    def report(self) -> dict:
        return json.loads(self.stdout)


class Team(ABC):
    """Edits its project and runs commands. An edit of an application builds the next version: 1.1.0, 1.2.0 and so on.

    Several hosts are written as for --limit: "a,b".
    """

    def __init__(self, project: Project) -> None:
        self.project = project
        self._changed_secrets = 0
        self._last_minor = 0
        self._checkouts: list[Project] = []  # the project as it was at each deploy
        self._newest: Project | None = None  # only while an outdated checkout is in use

    @abstractmethod
    def run(self, command: Command) -> Result:
        """Run a command in the project as it is now."""

    @abstractmethod
    def host_down(self, host: str) -> None:
        """Cut a host's power."""

    @abstractmethod
    def host_up(self, host: str) -> None:
        """Boot a host that is down."""

    @abstractmethod
    def install_by_hand(self, hosts: str) -> None:
        """Install the project's package with apt or dnf."""

    def deploy(self, **options) -> Result:
        if not self._newest and [self.project] != self._checkouts[-1:]:
            self._checkouts.append(_copy_of(self.project))
        return self.run(Command(action="deploy", **options))

    def rollback(self, **options) -> Result:
        return self.run(Command(action="rollback", **options))

    def remove(self, **options) -> Result:
        return self.run(Command(action="remove", **options))

    def status(self, **options) -> Result:
        return self.run(Command(action="status", **options))

    def release(self, name: str = "shop", fails_on: str = "") -> None:
        """Give an application a new image, which crashes on some hosts, or on all for "*"."""
        self._edit(name, tag=self._next_version(), fails_on=_split(fails_on))

    def change_revision(self, revision: str) -> None:
        """Build the next version with this package.revision."""
        self.project.build = replace(self.project.build, version=self._next_version(), revision=revision)
        self._note_version()

    def check_out(self, age: int = 1, *, only_secrets: bool = False) -> None:
        """Work in the checkout of a colleague who has missed so many changes, or take only its secrets."""
        earlier = [each for each in self._checkouts if each != self.project]
        require(not self._newest and age <= len(earlier))
        self._newest = _copy_of(self.project)
        outdated = _copy_of(earlier[-age])
        if only_secrets:
            # A missing variable would be refused anyway.
            for name, values in self.project.secrets.items():
                values |= {key: value for key, value in outdated.secrets.get(name, {}).items() if key in values}
        else:
            vars(self.project).update(vars(outdated), fleet=self.project.fleet)

    def pull(self) -> None:
        """Return to the current checkout, which gets the package that was built meanwhile."""
        require(self._newest)
        is_released = _minor_of(self.project.build) > _minor_of(self._newest.build)
        vars(self.project).update(vars(self._newest))
        self._newest = None
        if is_released:
            self._build(list(self.project.build.applications))

    def add_application(self, name: str, hosts: str, *, has_data: bool = False) -> None:
        require(name not in self.project.build.by_name)
        self.require_hosts(hosts)
        added = Application(name=name, tag=self._next_version(), has_data=has_data)
        self._build([*self.project.build.applications, added])
        self._place(name, hosts)

    def add_cache(self, hosts: str = "a,b") -> None:
        """Add the application `cache`, of which each host has a volume of its own."""
        self.add_application(CACHE, hosts, has_data=True)

    def remove_application(self, name: str) -> None:
        require(name in self.project.build.by_name)
        self._build([each for each in self.project.build.applications if each.name != name])
        self._place(name, "")
        self.project.secrets.pop(name, None)

    def rename_application(self, name: str, new: str) -> None:
        require(new not in self.project.build.by_name)
        self._edit(name, name=new)
        self._place(new, ",".join(self.project.hosts_of(name)))
        self._place(name, "")
        if name in self.project.secrets:
            self.project.secrets[new] = self.project.secrets.pop(name)

    def move_application(self, name: str, hosts: str) -> None:
        """Let exactly these hosts run an application; only the inventory changes."""
        require(name in self.project.build.by_name)
        self.require_hosts(hosts)
        self._place(name, hosts)

    def rename_variable(self, name: str = "shop", new: str = "PAY_KEY") -> None:
        """Rename an application's variable in its Compose file and in its secrets."""
        require(name in self.project.secrets and new not in self.project.secrets[name])
        (value,) = self.project.secrets[name].values()
        self.project.secrets[name] = {new: value}
        self._edit(name, variables=(new,))

    def change_secret(self, name: str = "shop", *, mistyped: bool = False) -> None:
        require(name in self.project.secrets)
        self._changed_secrets += 1
        value = f"{MISTYPED if mistyped else 'secret'}-{self._changed_secrets}"
        self.project.secrets[name] = dict.fromkeys(self.project.secrets[name], value)

    def undo_secret(self, name: str = "shop") -> None:
        """Put back the last value that was deployed and not mistyped."""
        require(MISTYPED in self.project.env_file(name))
        wanted = self.project.secrets[name].keys()
        earlier = [each for each in self._checkouts if MISTYPED not in each.env_file(name)]
        require(earlier and earlier[-1].secrets.get(name, {}).keys() == wanted)
        self.project.secrets[name] = dict(earlier[-1].secrets[name])

    def upgrade_consul(self) -> None:
        """Name the next revision of Consul's package, whose installation restarts the agent."""
        version, _, revision = self.project.consul.partition("-")
        self.project.consul = f"{version}-{int(revision) + 1}"

    def add_host(self, host: str, applications: str = "shop") -> None:
        """Add a blank client to the inventory."""
        require(host not in self.project.placement and set(_split(applications)) <= set(self.project.build.by_name))
        self.project.placement[host] = _split(applications)

    def delete_host(self, host: str) -> None:
        """Delete a host from the inventory, and do nothing to the host."""
        self.require_hosts(host)
        del self.project.placement[host]

    def name_fleet(self, name: str = "production") -> None:
        """Set cdh_fleet; an empty name deletes the key."""
        self.project.fleet = name

    def require_hosts(self, hosts: str) -> None:
        require(set(_split(hosts)) <= set(self.project.placement))

    def _next_version(self) -> str:
        return f"1.{max(self._last_minor, _minor_of(self.project.build)) + 1}.0"

    def _note_version(self) -> None:
        self._last_minor = _minor_of(self.project.build)

    def _build(self, applications: list[Application]) -> None:
        self.project.build = replace(self.project.build, version=self._next_version(), applications=tuple(applications))
        self._note_version()

    def _edit(self, name: str, /, **changes) -> None:
        build = self.project.build
        require(name in build.by_name)
        self._build([replace(each, **changes) if each.name == name else each for each in build.applications])

    def _place(self, name: str, hosts: str) -> None:
        for host, names in self.project.placement.items():
            placed = {*names, name} if host in _split(hosts) else {*names} - {name}
            self.project.placement[host] = tuple(sorted(placed))


def require(condition: object) -> None:
    if not condition:
        raise ImpossibleEventError


def _minor_of(build: Build) -> int:
    return int(build.version.split(".")[1])


def _copy_of(project: Project) -> Project:
    return copy.deepcopy(project, {id(project.build): project.build})


def _split(names: str) -> tuple[str, ...]:
    return tuple(filter(None, names.split(",")))
