"""Read a host in one call: scripts/observe.sh prints one JSON document, which becomes a HostState.

A state never contains a secret, only its digest.
"""

import json
import shlex
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Annotated, Any, Literal

from pydantic import BaseModel, PlainValidator
from pyinfra.context import host

from consul_docker_host.snippets.programs import HASHICORP
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import SECRETS, SECURE, package_name, private_files_of, secret_target
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.inventory.project import read_project
from pyinfra_deploy.record.revision import Record, record_in
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.agent import replies_in
from pyinfra_deploy.remote.questions import UnknownAnswerError, ask_script
from pyinfra_deploy.remote.repository import KEY_FILES, NAME, source_files
from pyinfra_deploy.remote.script import one_line

SETTINGS_FILE = f"/etc/default/{NAME}"
# The host's own command touches this file when it has rendered Consul's configuration completely.
APPLIED = f"/run/{NAME}/consul.whole"
MEMBERSHIP = f"/etc/{NAME}/cluster"
RELEASES = f"/var/lib/{NAME}-releases"
RECORD = f"{RELEASES}/revision.json"
# Like the data, and unlike RELEASES, it outlasts a removal.
DATA_ID = f"/var/lib/{NAME}-data-id"
# Every public file that a deploy may write, and Consul's secrets.
WRITTEN = (*map(secret_target, SECRETS), *source_files(), *KEY_FILES.values())
_ENV_FILE = script.HOST_PROGRAM / "applications/env_file.py"
_STATE = "consul_docker_host_state"
# These members of a state take long or need validated data, so they are read only on request.
type Extra = Literal[
    "content",
    "consul",
    "key",
    "lacks_compose",
    "unapplied",
    "check",
    "applications",
    "agent",
    "agent_start",
    "peers",
    "runs_server",
]


@dataclass(frozen=True, slots=True, kw_only=True)
class Installed:
    """The host's package family, and the version of a package; empty if it is missing or only partly installed.

    If it is missing, ``other`` is the package of another name that provides consul-docker-host on the host.
    ``kept`` are the overlay's files of which the host has its own version, or none.
    """

    family: str
    version: str
    is_zypper: bool = False
    other: str = ""
    other_version: str = ""
    kept: tuple[str, ...] = ()
    partial: str = ""  # the version that dpkg has begun to install

    @property
    def any_version(self) -> str:
        """The version of the package, of the one that it is to replace, or of a partial installation."""
        return self.version or self.other_version or self.partial


@dataclass(frozen=True, slots=True, kw_only=True)
class Member:
    """A host's membership; ``cluster`` is the digest of its CA's public key, and empty if the host has none."""

    cluster: str = ""
    role: str = ""
    datacenter: str = ""
    is_forming: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Stored:
    """What a host has of its applications; each mapping is by application."""

    started: list[str] = field(default_factory=list)  # the applications that have containers
    data: dict[str, list[str]] = field(default_factory=dict)  # the volumes and paths that hold its data
    resumable: list[str] = field(default_factory=list)  # those with data here that no setting has taken off the host
    filled: dict[str, list[str]] = field(default_factory=dict)  # the variables of its secrets that have a value
    watched: dict[str, list[str]] = field(default_factory=dict)  # the host's files that its containers are made of
    variables: dict[str, str] = field(default_factory=dict)  # the installed package's variables, as an env file
    index: list[dict[str, Any]] = field(default_factory=list)  # that of the installed package
    built_in: dict[str, Any] = field(default_factory=dict)  # the settings that the installed package was built with
    closed_ports: dict[str, list[list[str]]] = field(default_factory=dict)  # the ports that its guard closes
    open_ports: dict[str, dict[str, Any]] = field(default_factory=dict)  # or else its services, with their `ports`
    past: dict[str, dict[str, Any]] = field(default_factory=dict, repr=False)  # its secrets, as salted digests

    @property
    def present(self) -> set[str]:
        """The applications that the host may run although they keep data, and no setting names them."""
        return {*self.started, *self.resumable}


def _lines_in(text: str) -> tuple[str, ...]:
    return tuple(one_line(line) for line in text.split("\n") if line)


def pairs_in(lines: Iterable[str]) -> dict[str, str]:
    """Return the rest of each line by its first word."""
    return {word: rest for word, _, rest in (one_line(line).partition(" ") for line in lines)}


def installed_in(text: str) -> Installed:
    """Parse the output of scripts/installed.sh."""
    first, version, *more = (*text.split("\n"), "")
    family, _, manager = first.partition(" ")
    if family not in {"deb", "rpm"}:
        raise UnknownAnswerError("no answer about the installed packages; find out what dpkg or rpm waits for there")
    is_zypper = manager == "zypper"
    match one_line(version).split():
        case ["other", other, its_version]:
            return Installed(family=family, version="", is_zypper=is_zypper, other=other, other_version=its_version)
        case ["partial", its_version]:
            return Installed(family=family, version="", partial=its_version)
    kept = tuple(one_line(line.removeprefix("kept ")) for line in more if line.startswith("kept "))
    return Installed(family=family, version=one_line(version), is_zypper=is_zypper, kept=kept)


def member_in(text: str) -> Member:
    """Parse a membership; the host's own check reports a damaged record."""
    cluster, progress, *lines = (*text.split("\n"), "")
    try:
        record = json.loads("".join(lines))
        role, datacenter = (one_line(record[key]) for key in ("role", "datacenter"))
    except ValueError, KeyError, TypeError:
        role = datacenter = ""
    return Member(cluster=cluster, role=role, datacenter=datacenter, is_forming=progress == "forming")


def check_in(text: str) -> dict[str, Any] | None:
    """Parse the report of a host's check; None if the text is none."""
    try:
        report = json.loads(text)
    except ValueError:
        return None
    return report if isinstance(report, dict) else None


def _files_in(text: str) -> dict[str, str]:
    return dict(line.split("|", 1) for line in text.split("\n") if "|" in line)


_Flag = Annotated[bool, PlainValidator(bool)]
_Line = Annotated[str, PlainValidator(one_line)]
_Lines = Annotated[tuple[str, ...], PlainValidator(_lines_in)]
_Pairs = Annotated[Mapping[str, str], PlainValidator(lambda text: pairs_in(_lines_in(text)))]
_Text = Annotated[str, PlainValidator(str)]


class HostState(BaseModel, frozen=True):
    """What a host has and runs. The members with a default are those of ``Extra``."""

    package: Annotated[Installed, PlainValidator(installed_in)]
    has_old_package: _Flag  # of a release before 0.6.0, whatever its name and version are
    pin: _Line  # the series or release at which the package manager keeps Consul
    programs: _Lines
    has_consul_group: _Flag
    files: Annotated[Mapping[str, str], PlainValidator(_files_in)]  # MODE OWNER DIGEST of those of WRITTEN that exist
    settings: _Text  # the host's own file, which names files with secrets but contains none
    member: Annotated[Member, PlainValidator(member_in)]
    signs: _Lines  # that the host runs Consul, or has been a member of a cluster
    record: Annotated[Record, PlainValidator(record_in)]
    releases: _Text
    data_id: _Line

    content: _Pairs = {}  # the digest of the package's content, by family
    consul: Annotated[Installed, PlainValidator(installed_in)] = Installed(family="", version="")
    unapplied: _Lines = (APPLIED,)  # those of applied_paths that are newer than the last rendering
    lacks_compose: _Flag = False  # the host has Docker, but not Compose 2
    key: _Pairs = {}  # the lines of scripts/key-state.sh
    check: Annotated[dict[str, Any] | None, PlainValidator(check_in)] = None
    runs_server: _Flag = False
    # What changes with each start of Consul's own unit; empty unless that runs.
    agent_start: Annotated[str, PlainValidator(lambda text: text if "ActiveState=active" in text else "")] = ""
    # Who the agent is: node, address, datacenter, role, consul (its version) and joined; empty without one.
    agent: Annotated[Mapping[str, Any], PlainValidator(lambda text: replies_in(text)[0].value or {})] = {}
    # The servers of its cluster: https://developer.hashicorp.com/consul/api-docs/status
    peers: Annotated[frozenset[str], PlainValidator(lambda text: frozenset(replies_in(text)[0].value or ()))] = (
        frozenset()
    )
    applications: Annotated[Stored, PlainValidator(lambda text: Stored(**json.loads(text or "{}")))] = Stored()

    def has_applied(self, paths: Iterable[str]) -> bool:
        """Return whether the host runs with the present content of these files; it needs ``unapplied``."""
        return {APPLIED, *paths}.isdisjoint(self.unapplied)


def observe(*extras: Extra) -> HostState:
    """Return the state of the current host. It is read again only after a change, or for a further extra."""
    data = host_data()
    # pyinfra's own command may wait for a confirmation between its plan and the steps.
    subject = data, host.state.is_executing
    former, document, state = host.connector_data.get(_STATE, (None, {}, None))
    if former != subject:
        document, state = {}, None
    readers = ({} if state else _readers(data)) | {
        each: _reader_of(each, data) for each in extras if each not in document
    }
    if readers:
        document = document | _read(readers)
        state = HostState.model_validate(document)
        host.connector_data[_STATE] = subject, document, state
    found: HostState = state
    return found


def assume_check(check: Mapping[str, Any] | None) -> None:
    """Let the steps be planned with a check that the host has given before."""
    host.connector_data[_STATE] = (host_data(), False), {"check": json.dumps(check)}, None


def forget_state() -> None:
    """Let the next ``observe`` ask the host, which is about to change."""
    host.connector_data.pop(_STATE, None)


def _read(readers: Mapping[str, tuple[str, ...]]) -> dict[str, str]:
    output = "\n".join(ask_script("observe.sh", *(shlex.join((name, *call)) for name, call in readers.items())))
    # pyinfra's own connector lets a greeting through.
    if greeting := output.partition('{"')[0]:
        remedy = "let start-up files such as .bashrc print only in interactive shells"
        raise UnknownAnswerError(f'it has printed "{one_line(greeting)}" before its answer; {remedy}')
    try:
        # The script escapes only quotes, backslashes and line breaks.
        return dict(json.loads(output.partition("\n")[0], strict=False))
    except ValueError:
        raise UnknownAnswerError("its answer is missing or incomplete") from None


def _readers(data: Mapping[str, Any]) -> dict[str, tuple[str, ...]]:
    """Return the function of observe.sh, with its arguments, for each member that every state has."""
    return {
        "package": ("read_installed", data["cdh_manager"], package_name(data)),
        "has_old_package": ("read_old_package",),
        "pin": ("read_pin",),
        "programs": ("read_programs",),
        "has_consul_group": ("read_group", "consul"),
        "files": ("read_files", *WRITTEN),
        "settings": ("read_text", SETTINGS_FILE),
        "member": ("read_member", MEMBERSHIP),
        "signs": ("read_signs",),
        "record": ("read_text", RECORD),
        "releases": ("read_releases", RELEASES),
        "data_id": ("read_text", DATA_ID),
    }


def _reader_of(extra: Extra, data: Mapping[str, Any]) -> tuple[str, ...]:
    readers: dict[Extra, Callable[[], tuple[str, ...]]] = {
        "content": lambda: ("read_content", package_name(data)),
        "consul": lambda: ("read_installed", data["cdh_manager"], "consul"),
        "key": lambda: ("read_key_state", *key_arguments(data)),
        "lacks_compose": lambda: ("read_compose",),
        "unapplied": lambda: ("read_unapplied", APPLIED, *applied_paths(data)),
        "check": lambda: ("read_check",),
        "applications": lambda: ("read_by_python", script.text_of("applications.py"), _ENV_FILE.read_text()),
        "agent": lambda: _asking_agent("itself"),
        "agent_start": lambda: ("read_agent_start",),
        "peers": lambda: _asking_agent("api", "status/peers"),
        "runs_server": lambda: ("read_server",),
    }
    return readers[extra]()


def _asking_agent(action: str, *arguments: str) -> tuple[str, ...]:
    return "read_agent", script.text_of("agent.py"), json.dumps([{"action": action, "arguments": arguments}])


def applied_paths(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the files after whose change the host has to apply its settings."""
    placed = (secret_target(name) for name in SECRETS if data[name])
    return SETTINGS_FILE, *placed, *private_files_of(data), *([f"{MEMBERSHIP}/member.json"] if data[SECURE] else [])


def key_arguments(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the URLs of Consul's deb and rpm repositories, and the fingerprints of their keys."""
    project = instructions_in(data).project or read_project(None)
    return *(project.consul_mirror or HASHICORP[family] for family in ("deb", "rpm")), " ".join(project.consul_keys)
