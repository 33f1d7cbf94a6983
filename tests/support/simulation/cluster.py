"""A fake Consul cluster. A dead server stays a peer, because `init` sets the autopilot's min_quorum to 3."""

import re
from dataclasses import dataclass, field
from http import HTTPStatus
from urllib.parse import unquote

from tests.support.simulation.host import Host, merged

ALIVE = 1
FAILED = 4


@dataclass
class Cluster:
    """The hosts that have joined, and the holder of the deploy's lock."""

    ca_digest: str = ""
    members: list[Host] = field(default_factory=list)
    leader: Host | None = None
    lock: str = ""
    replaced: dict[tuple[str, str], int] = field(default_factory=dict)  # the key that the registrars share

    @property
    def peers(self) -> list[Host]:
        return [host for host in self.members if host.role == "server"]

    @property
    def alive(self) -> list[Host]:
        return [host for host in self.peers if host.is_up]

    @property
    def quorum(self) -> int:
        return len(self.peers) // 2 + 1

    @property
    def is_healthy(self) -> bool:
        return len(self.alive) == len(self.peers)

    def join(self, host: Host, role: str) -> None:
        """Add a member, which takes the place of a failed one of its name."""
        self.members = [each for each in self.members if each.name != host.name]
        host.cluster = self.ca_digest
        host.role = role
        host.agent_starts += 1
        self.members.append(host)
        self.elect()

    def prune(self, host: Host) -> None:
        self.members.remove(host)
        self.elect()

    def elect(self, resigning: Host | None = None) -> None:
        if len(self.alive) < self.quorum:
            self.leader = None
        elif not self.leader or not self.leader.is_up or self.leader is resigning:
            self.leader = min(self.alive, key=lambda host: host is resigning)

    def share_replacements(self) -> None:
        """Do what the registrars of the hosts with data do. A read needs a server, and a write needs a leader."""
        sharing = [host for host in self.members if host.is_up and host.volumes.keys() & host.containers.keys()]
        if self.leader:
            self.replaced = merged(self.replaced, *(host.replacements() for host in sharing))
        for host in sharing if self.alive else ():
            host.replaced = merged(host.replaced, self.replaced)

    def get(self, host: Host, url: str) -> tuple[int, object]:
        """Return the status and the body with which a host's agent answers."""
        path, _, query = url.partition("?")
        if path == "agent/self":
            return HTTPStatus.OK, {"Member": _member(host)}
        if path == "agent/members":
            return HTTPStatus.OK, list(map(_member, self.members if host.role else [host]))
        has_server = host.role and self.alive
        if has_server and path == "status/leader":
            return HTTPStatus.OK, _raft_address(self.leader) if self.leader else ""
        if has_server and path == "status/peers":
            return HTTPStatus.OK, list(map(_raft_address, self.peers))
        if has_server and self.leader:
            return self._ask_leader(path, unquote(query))
        return HTTPStatus.INTERNAL_SERVER_ERROR, None

    def _ask_leader(self, path: str, query: str) -> tuple[int, object]:
        match path.split("/"):
            case ["operator", "autopilot", "health"]:
                body = {
                    "Healthy": self.is_healthy,
                    "FailureTolerance": len(self.alive) - self.quorum,
                    "Servers": list(map(self._server, self.peers)),
                }
                return HTTPStatus.OK if self.is_healthy else HTTPStatus.TOO_MANY_REQUESTS, body
            case ["catalog", "services"]:
                (name,) = re.findall(r'== "(.*)"', query)
                return HTTPStatus.OK, {name: []} if any(name in host.containers for host in self.members) else {}
            case ["catalog", "service", name]:
                return HTTPStatus.OK, [{"Node": host.name} for host in self.members if name in host.containers]
        raise NotImplementedError(path)

    def _server(self, host: Host) -> dict:
        identity = {"ID": host.name, "Name": host.name, "Address": _raft_address(host)}
        return {**identity, "Healthy": host.is_up, "Voter": True, "Leader": host is self.leader}


def _raft_address(host: Host) -> str:
    return f"{host.address}:8300"


def _member(host: Host) -> dict:
    tags = {"role": "consul", "port": "8300"} if host.role == "server" else {"role": "node"}
    return {"Name": host.name, "Addr": host.address, "Status": ALIVE if host.is_up else FAILED, "Tags": tags}
