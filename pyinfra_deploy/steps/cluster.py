"""Make a host a member of a cluster by its own commands, `init` and `join`; the deploy stores no secret of the cluster.

A host's steps cannot ask other hosts, so `cdh deploy` adds an Entry to its instructions (clusters/cluster.py).
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.api.facts import FactBase
from pyinfra.api.operation import OperationMeta, operation
from pyinfra.context import host

from consul_docker_host.core.invocation import command
from pyinfra_deploy import operations
from pyinfra_deploy.facts import HostSettings
from pyinfra_deploy.inventory.data import DECIDED, SECURE, role_of
from pyinfra_deploy.inventory.instructions import Entry, instructions_in
from pyinfra_deploy.remote import script
from pyinfra_deploy.remote.comparison import known
from pyinfra_deploy.remote.repository import NAME
from pyinfra_deploy.steps.names import INIT, JOIN

DIRECTORY = f"/etc/{NAME}/cluster"
RECORD = f"{DIRECTORY}/member.json"
# A token is made before its wave, and has to outlast the installation of the packages.
TOKEN_TTL = "30m"  # noqa: S105 - a time
SECONDS = 600
LEAVE = f"run on that host: {NAME} leave"


class MembershipError(DeployError):
    """The host cannot become the member that the inventory describes; nothing was changed there."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Member:
    """A host's membership; ``cluster`` is the digest of its CA's public key, and empty if the host has none."""

    cluster: str = ""
    role: str = ""
    datacenter: str = ""
    is_forming: bool = False


class HostMember(FactBase[Member | None]):
    """The host's membership; None if the host gives no answer."""

    def command(self) -> str:
        """Read the files of the membership that are not secret."""
        return script.command("member.sh", DIRECTORY)

    def process(self, output: list[str]) -> Member:
        """Return the membership; the host's own check reports a damaged record."""
        if len(output) < 3:
            return Member()
        try:
            record = json.loads("".join(output[3:]))
            role, datacenter = (script.one_line(record[key]) for key in ("role", "datacenter"))
        except ValueError, KeyError, TypeError:
            role = datacenter = ""
        return Member(cluster=output[1], role=role, datacenter=datacenter, is_forming=output[2] == "forming")


class NewToken(FactBase[str | None]):
    """A new join token, which is a secret; None if the host cannot make one."""

    def command(self, role: str) -> str:
        """Run the host's command."""
        return script.command("token.sh", "--ttl", TOKEN_TTL, *(["--server"] if role == "server" else []))

    def process(self, output: list[str]) -> str:
        """Return the token."""
        return output[-1]


class RevokedToken(FactBase[bool | None]):
    """The result of revoking the join token on standard input; None if the host could not."""

    def command(self) -> str:
        """Revoke the token."""
        return script.agent_command("revoke")

    def process(self, output: list[str]) -> bool | None:
        """Return whether it is revoked."""
        return True if output[-1] == "revoked" else None


class CommandResult(FactBase[tuple[bool, list[str]] | None]):
    """Whether the host's command has succeeded, and at least one line that it has printed."""

    def command(self, words: tuple[str, ...]) -> str:
        """Run the command."""
        return script.command("outcome.sh", *words)

    def process(self, output: list[str]) -> tuple[bool, list[str]]:
        """Return the result."""
        return output[-1] == "0", [script.printable(line) for line in output[:-1]] or [f"exit code {output[-1]}"]


def entry_of_host() -> Entry:
    """Return the host's Entry; under pyinfra's own command it has none."""
    remedy = f"run {command()} deploy once, or {NAME} init or join on that host"
    refusal = f"pyinfra's own command does not start or join a cluster with {SECURE}; {remedy}"
    return instructions_in(host.data.dict()).entry or Entry(refusal=refusal)


def fault(data: Mapping[str, Any], member: Member | None, entry: Entry, settings: str) -> str:
    """Return why a deploy must not change a host with this membership and this settings file; empty if it may."""
    if member is None:
        return "gives no answer about its cluster"
    if not member.cluster and operations.former_lines(settings, ("ROLE", *DECIDED.values())):
        # The deploy would remove the role and the secrets with which the host works in its present cluster.
        remedy = f"remove the key, or give that cluster up: {NAME} leave on the host, then {command()} deploy.remove"
        reason = f"was deployed without {SECURE}, and an existing cluster is not converted"
        return f"{reason}; check its address, {remedy}"
    if entry.refusal and (not member.cluster or member.is_forming):
        return f"is not a member yet, and {entry.refusal}"
    if member.cluster and entry.cluster not in {"", member.cluster}:
        return f"is a member of another cluster than {entry.servers[0]}; check both addresses in the inventory"
    for key, have, wanted in (
        ("cdh_role", member.role, role_of(data)),
        ("cdh_datacenter", member.datacenter, str(data["cdh_datacenter"]).lower()),
    ):
        if have and wanted and have != wanted:
            return f'has joined with {key} "{have}", not "{wanted}"; correct the inventory, or {LEAVE}'
    return ""


def require_fit(data: Mapping[str, Any]) -> None:
    """Raise MembershipError if the host cannot become, or stay, the member that its data describe."""
    if reason := fault(data, known(HostMember), entry_of_host(), known(HostSettings)):
        raise MembershipError(reason)


def enter(data: Mapping[str, Any]) -> OperationMeta:
    """Add the step that starts or joins the cluster."""
    entry = entry_of_host()
    is_first = entry.is_new and host.name in entry.servers
    return be_member(role=role_of(data), is_first=is_first, name=INIT if is_first else JOIN)


@operation()
def be_member(role: str, is_first: bool) -> operations.Commands:
    """Run `init` or `join` unless the host is a member; the token is passed on standard input, so no log has it."""
    member = known(HostMember)
    if member and member.cluster and not member.is_forming:
        host.noop(f"the host is a {role} of its cluster")
    elif is_first:
        operations.note_difference("cluster", "none -> first server of a new cluster")
        yield operations.run_script("enter.sh", DIRECTORY, "init", _timeout=SECONDS)
    else:
        operations.note_difference("cluster", f"none -> {role}")
        yield operations.run_script("enter.sh", DIRECTORY, "join", "-", _stdin=entry_of_host().token, _timeout=SECONDS)
