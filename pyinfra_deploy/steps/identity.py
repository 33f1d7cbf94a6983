"""Read to which fleet and to which cluster a host belongs."""

import json

from pyinfra.api.facts import FactBase

from pyinfra_deploy.record.history import Cluster, Identity
from pyinfra_deploy.record.revision import Record, record_in
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.comparison import Question, ask_at_once, known
from pyinfra_deploy.steps.cluster import HostMember
from pyinfra_deploy.steps.releases import RECORD


class _HostRecord(FactBase[Record]):
    """The host's record; reading it needs neither the package nor its manager."""

    def command(self) -> str:
        """Print the file."""
        return script.command("settings-read.sh", RECORD)

    def process(self, output: list[str]) -> Record:
        """Return the parsed file."""
        return record_in("\n".join(output))

    @staticmethod
    def default() -> Record:
        """Return the value for a missing file."""
        return Record()


class _Peers(FactBase[frozenset[str] | None]):
    """The servers of the host's cluster; None if its agent or its package cannot tell."""

    def command(self) -> str:
        """Ask the agent, which needs no token: https://developer.hashicorp.com/consul/api-docs/status."""
        return script.agent_command("api", "status/peers")

    def process(self, output: list[str]) -> frozenset[str] | None:
        """Return the addresses."""
        try:
            return frozenset(map(script.one_line, json.loads(output[-1])))
        except ValueError, TypeError:
            return None


def identity_questions(*, with_peers: bool) -> list[Question]:
    """Return what read_identity asks."""
    files: list[Question] = [(_HostRecord, {}), (HostMember, {})]
    return [*files, (_Peers, {})] if with_peers else files


def read_identity(*, with_peers: bool) -> Identity:
    """Return the identity of the current host."""
    ask_at_once(identity_questions(with_peers=with_peers))
    peers = known(_Peers) if with_peers else None
    member = known(HostMember)
    cluster = Cluster(ca=member.cluster if member else "", peers=peers or frozenset())
    return Identity(record=known(_HostRecord), cluster=Cluster() if member and member.is_forming else cluster)
