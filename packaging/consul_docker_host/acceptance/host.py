"""A test host with the package, as tests get it from the fixtures `server`, `client` and `host`."""

# ruff: noqa: S108 - paths of the container

import json
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any

from consul_docker_host.acceptance import SCRIPTS
from consul_docker_host.acceptance.subject import Subject
from consul_docker_host.core.run import Result
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.testbed.host import Host

WORK = "/var/tmp/cdh-test"
# Has the line of an HTTP header, so that no command line has the token.
TOKEN_HEADER = f"{WORK}/token-header"
CONTAINER = "cdh-test"
IMAGE = "localhost/cdh-test:1"
CURL = ("curl", "--silent", "--max-time", "10", "--connect-timeout", "3")
DIG = ("dig", "+short", "+time=2", "+tries=1")


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class InstalledHost(Host):
    """A host with the package: the server or the client of a cluster that has no way to any network.

    It also has `run`, `output`, `file`, `service` and `wait_until`. Commands are a list of words or a line of shell,
    and run as root.
    """

    subject: Subject
    role: str = "server"
    # The server and the client, which share this list.
    cluster: list[InstalledHost] = field(default_factory=list, compare=False)

    def __repr__(self) -> str:
        """Return what pytest shows in a failed assertion."""
        return f"<host {self.name}>"

    @property
    def settings(self) -> dict[str, Any]:
        """The settings of the package, by table and key."""
        return self.subject.settings

    def put(self, path: str, data: str | bytes, *, mode: int = 0o644) -> None:
        """Write a file that root owns, and create its directory."""
        # Docker cannot copy into a tmpfs such as /tmp or /run.
        Host.put(self, f"{WORK}/upload", data, mode=0o600)
        self.run(["install", "-D", f"--mode={mode:o}", f"{WORK}/upload", path])

    def resolve(self, name: str, kind: str = "A") -> list[str]:
        """Return the DNS records of a name as `dig +short` prints them, by the host's own resolver."""
        return records(self.run([*DIG, name, kind], check=False))

    def api(self, path: str, *, method: str = "GET", data: object = None) -> Any:
        """Return the decoded answer of Consul's API to a path such as /v1/agent/services; it must succeed.

        The request has the management token if ACLs are on; ``data`` is sent as JSON.
        """
        words = [*CURL, "--show-error", "--fail", "--request", method, "--header", f"@{TOKEN_HEADER}"]
        if data is not None:
            self.put(f"{WORK}/body", json.dumps(data), mode=0o600)
            words += ["--data-binary", f"@{WORK}/body"]
        text = self.output([*words, f"http://127.0.0.1:{self.subject.consul['ports']['http']}{path}"])
        return json.loads(text) if text else None

    def in_container(self, command: str | Sequence[str], *, check: bool = True) -> Result:
        """Run a command in a container on the default bridge, which has the host's programs and the package's DNS."""
        enter = ["docker", "exec", CONTAINER] if self.subject.is_deb else ["ip", "netns", "exec", "app"]
        return self.run([*enter, *(["sh", "-c", command] if isinstance(command, str) else command)], check=check)


def members(host: InstalledHost) -> list[InstalledHost]:
    """Return the hosts of a host's cluster, the server first."""
    return host.cluster or [host]


def on_each[T](host: InstalledHost, action: Callable[[InstalledHost], T]) -> list[T]:
    """Do something on all hosts of a host's cluster at once, and return the results."""
    with ThreadPoolExecutor() as pool:
        return list(pool.map(action, members(host)))


def findings(host: InstalledHost) -> list[dict[str, str]]:
    """Return the items of `check`, each with its name, state, text and remedy."""
    done = host.run([PROJECT, "check", "--json"], check=False)
    if not done.stdout:
        raise AssertionError(f"{host.name}: {PROJECT} check prints no report: {done.stderr}")
    return list(json.loads(done.stdout)["links"])


def indented(lines: Iterable[str]) -> str:
    """Return lines of a log, to follow the line of a message."""
    return "".join(f"\n  {line}" for line in lines)


def records(answer: Result) -> list[str]:
    """Return the records that dig printed; it also complains there, even if the next server answers."""
    lines = answer.stdout.splitlines() if answer.returncode == 0 else []
    return [line for line in lines if not line.startswith(";")]


def run_script(host: Host, name: str, *arguments: str) -> None:
    """Run one of our scripts on the host."""
    host.run(["sh", "-c", (SCRIPTS / name).read_text(), name, *arguments], seconds=120)
