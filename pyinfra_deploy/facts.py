"""Facts about a host, read before anything is changed; a fact never contains a secret, only its digest."""

import json
from dataclasses import dataclass
from typing import Any

from pyinfra.api.facts import FactBase

from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.comparison import ForeignOutputError
from pyinfra_deploy.remote.repository import NAME

SETTINGS_FILE = f"/etc/default/{NAME}"
# The host's own command touches this file when it has rendered Consul's configuration completely.
APPLIED = f"/run/{NAME}/consul.whole"


@dataclass(frozen=True, slots=True, kw_only=True)
class Installed:
    """The host's package family, and the version of our package; empty if it is missing or only partly installed.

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


class InstalledPackage(FactBase[Installed]):
    """The state of a package in dpkg's or rpm's database."""

    def command(self, manager: str = "", package: str = NAME) -> str:
        """Print the family in the first line, and the version in the second."""
        return script.command("installed.sh", manager, package)

    def process(self, output: list[str]) -> Installed:
        """Return the parsed lines."""
        family, _, manager = output[0].partition(" ")
        if family not in {"deb", "rpm"}:
            raise ForeignOutputError(output[0])
        version, is_zypper = output[1] if len(output) > 1 else "", manager == "zypper"
        match version.split():
            case ["other", other, its_version]:
                return Installed(family=family, version="", is_zypper=is_zypper, other=other, other_version=its_version)
            case ["partial", its_version]:
                return Installed(family=family, version="", partial=script.one_line(its_version))
        kept = tuple(line.removeprefix("kept ") for line in output[2:] if line.startswith("kept "))
        return Installed(family=family, version=version, is_zypper=is_zypper, kept=kept)


class Content(FactBase[dict[str, str]]):
    """The digest of our installed package's content, by family."""

    def command(self, offered: tuple[str, ...] = (), package: str = NAME) -> str:
        """Print the digests; ``offered`` are the script's arguments for a version in the repository instead."""
        return script.command("content.sh", package, *offered)

    def process(self, output: list[str]) -> dict[str, str]:
        """Return the lines as a mapping."""
        return {family: digest for family, _, digest in (line.partition(" ") for line in output)}

    default = dict  # for a host without the package


class MissingPackages(FactBase[list[str]]):
    """Those of some packages that the host lacks."""

    def command(self, family: str, packages: tuple[str, ...]) -> str:
        """Print each such package."""
        return script.command("missing.sh", family, *packages)

    def process(self, output: list[str]) -> list[str]:
        """Return the packages."""
        return output

    default = list  # for a host that has all of them


class PlacedFiles(FactBase[dict[str, str]]):
    """Files by path as ``MODE OWNER DIGEST``; the key "group" is present if the host has Consul's group."""

    def command(self, paths: tuple[str, ...]) -> str:
        """Print a line for each existing file."""
        return script.command("placed.sh", *paths)

    def process(self, output: list[str]) -> dict[str, str]:
        """Return the lines as a mapping."""
        return dict(line.split("|", 1) for line in output if "|" in line)

    default = dict


class _Lines(FactBase[list[str]]):
    def process(self, output: list[str]) -> list[str]:
        """Return the lines."""
        return [script.one_line(line) for line in output]

    default = list  # for a host that prints nothing


class OtherSecrets(_Lines):
    """A first line, and then the paths whose files do not have the digests and owners on standard input."""

    def command(self) -> str:
        """Compare on the host, so that no digest is printed."""
        return script.command("private-state.sh")


class OtherLogins(_Lines):
    """The lines of scripts/logins.py about the logins on standard input; none on a host without Python."""

    def command(self) -> str:
        """Compare on the host, so that no login is printed."""
        return script.command("if-python.sh", script.text_of("logins.py"), "compare")


class ListedSources(_Lines):
    """apt's sources as ``ADDRESS SUITE FILE``."""

    def command(self) -> str:
        """Let apt read its files."""
        return script.command("listed.sh")


class UnsetVariables(_Lines):
    """Those of some variables that an env file does not set."""

    def command(self, path: str, names: tuple[str, ...]) -> str:
        """Print each such name."""
        return script.command("unset.sh", path, *names)


class PackagedFiles(FactBase[list[str]]):
    """The paths that belong to a package in dpkg's or rpm's database."""

    def command(self, paths: tuple[str, ...]) -> str:
        """Print each such path."""
        return script.command("packaged.sh", *paths)

    def process(self, output: list[str]) -> list[str]:
        """Return the paths."""
        return output

    default = list


class HostSettings(FactBase[str]):
    """The text of the host's own settings file, which names files with secrets but contains none."""

    def command(self) -> str:
        """Print the file."""
        return script.command("settings-read.sh", SETTINGS_FILE)

    default = str  # for a missing file


class IsApplied(FactBase[bool]):
    """Whether the host has applied its settings and secrets: none of the files is newer than the last rendering."""

    def command(self, paths: tuple[str, ...]) -> str:
        """Print a first line, which distinguishes an answer from silence, and then each newer file."""
        return script.command("applied.sh", APPLIED, *paths)

    def process(self, output: list[str]) -> bool:
        """Return whether no file is newer."""
        return output == ["asked"]

    default = bool


class OutdatedAgent(FactBase[list[str]]):
    """Why the running agent needs a restart although no setting has changed, such as a new version of Consul."""

    def command(self) -> str:
        """Ask the host's own command."""
        return script.command("outdated.sh")

    def process(self, output: list[str]) -> list[str]:
        """Return the reasons."""
        try:
            return [script.one_line(reason) for reason in json.loads(output[-1])["value"]]
        except ValueError, KeyError, TypeError:
            return []

    default = list


class RunsServer(FactBase[bool]):
    """Whether a Consul server runs on the host, whatever installed it."""

    def command(self) -> str:
        """Print a first line, which distinguishes an answer from silence, and then "server" if there is one."""
        return script.command("server.sh")

    def process(self, output: list[str]) -> bool:
        """Return whether the second line is there."""
        return "server" in output[1:]

    default = bool


class ConsulProgram(FactBase[str]):
    """``present`` if the host has Consul's program, ``offered`` if its package manager can install it, else empty."""

    def command(self) -> str:
        """Print a first line, which distinguishes an answer from silence, and then the word."""
        return script.command("consul.sh")

    def process(self, output: list[str]) -> str:
        """Return the word."""
        return output[-1] if len(output) > 1 else ""

    @staticmethod
    def default() -> str:
        """Return the value for a host that gives no answer; the next step finds out why it gives none."""
        return "present"


class LacksCompose(FactBase[bool]):
    """Whether the host has Docker, but not Compose 2."""

    def command(self) -> str:
        """Print a word if so."""
        return script.command("compose.sh")

    def process(self, output: list[str]) -> bool:
        """Return whether the word is there."""
        return output == ["missing"]

    default = bool  # for a host that prints nothing


class ConsulProgramVersion(FactBase[str]):
    """The version of Consul's program, whatever installed it; empty without one."""

    def command(self) -> str:
        """Print a first line, and then the version."""
        return script.command("consul.sh", "version")

    def process(self, output: list[str]) -> str:
        """Return the version."""
        return script.one_line(output[-1]) if len(output) > 1 else ""

    default = str


class ConsulPin(FactBase[str]):
    """The series or release at which the package manager keeps Consul; empty without a pin."""

    def command(self, family: str) -> str:
        """Print the version."""
        return script.command("pinned.sh", family)

    def process(self, output: list[str]) -> str:
        """Return the version."""
        return script.one_line(output[0])

    default = str  # for a host without a pin


class OfferedConsul(FactBase[list[str]]):
    """The versions of the package consul in the host's repositories."""

    def command(self, family: str, lists: str) -> str:
        """Print each version; the script explains ``lists``."""
        return script.command("offered.sh", family, lists)

    def process(self, output: list[str]) -> list[str]:
        """Return the versions."""
        return [script.one_line(line) for line in output if line.strip()]

    default = list  # for a host whose repositories have none


class LeftPrograms(FactBase[dict[str, str]]):
    """The programs that a removal leaves, each with the addresses at which other hosts reach it."""

    def command(self) -> str:
        """Print a line for each."""
        return script.command("left.sh")

    def process(self, output: list[str]) -> dict[str, str]:
        """Return the lines as a mapping."""
        return {name: places for name, _, places in (script.one_line(line).partition(" ") for line in output[1:])}

    default = dict


class Itself(FactBase[dict[str, Any]]):
    """Who the host's agent is: node, address, datacenter, role, consul (its version), joined; empty without one."""

    def command(self) -> str:
        """Ask the agent."""
        return script.agent_command("itself")

    def process(self, output: list[str]) -> dict[str, Any]:
        """Return the parsed answer; a host whose package is unusable gives none."""
        try:
            answer = json.loads(output[-1])
        except ValueError:
            return {}
        return answer if isinstance(answer, dict) else {}

    default = dict


class AgentStart(FactBase[str]):
    """What changes with each start of Consul's own unit; empty unless that runs."""

    def command(self) -> str:
        """Ask systemd."""
        return script.command("started.sh")

    def process(self, output: list[str]) -> str:
        """Return the lines."""
        return " ".join(output) if "ActiveState=active" in output else ""

    default = str  # for a host without systemd


class SeenMembers(FactBase[dict[str, str]]):
    """How a host's agent sees other members: by node "alive", or what is wrong; empty without a cluster."""

    def command(self, seconds: float, nodes: tuple[str, ...]) -> str:
        """Ask the agent about NODE@ADDRESS."""
        return script.agent_command("seen", str(seconds), *nodes)

    def process(self, output: list[str]) -> dict[str, str]:
        """Return the lines as a mapping."""
        lines = (script.one_line(line).partition(" ") for line in output if not line.startswith(script.UNUSABLE))
        return {node: state for node, _, state in lines}

    default = dict


class Check(FactBase[dict[str, Any] | None]):
    """The report of the host's own check; None if it is not installed."""

    def command(self) -> str:
        """Run the check; a broken item is an answer, not an error."""
        return script.command("check.sh", NAME)

    def process(self, output: list[str]) -> dict[str, Any] | None:
        """Return the parsed answer."""
        try:
            answer = json.loads("\n".join(output))
        except ValueError:
            return None
        return answer if isinstance(answer, dict) else None


class Api(FactBase[str]):
    """An answer of the host's own agent, asked with the agent's rights; empty if it gives none."""

    def command(self, path: str) -> str:
        """Ask through the package's own modules, which keep the token out of argv."""
        return script.agent_command("api", path)

    def process(self, output: list[str]) -> str:
        """Return the parsed answer."""
        script.raise_unusable(output)
        return "\n".join(output)

    default = str
