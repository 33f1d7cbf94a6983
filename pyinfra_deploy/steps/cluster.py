"""Make a host a member of a cluster by its own commands, `init` and `join`; the deploy stores no secret of the cluster.

A host's steps cannot ask other hosts, so `cdh deploy` adds an Entry to its instructions (clusters/cluster.py).
"""

from collections.abc import Mapping
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.api.operation import OperationMeta
from pyinfra.context import host

from consul_docker_host.core.invocation import command
from pyinfra_deploy.facts import MEMBERSHIP, Member, observe
from pyinfra_deploy.inventory.data import DECIDED, SECURE, role_of
from pyinfra_deploy.inventory.instructions import Entry, instructions_in
from pyinfra_deploy.operations import Change, add_step, run_script
from pyinfra_deploy.remote.repository import NAME
from pyinfra_deploy.steps.files import former_lines
from pyinfra_deploy.steps.names import INIT, JOIN

SECONDS = 600
LEAVE = f"run on that host: {NAME} leave"


class MembershipError(DeployError):
    """The host cannot become the member that the inventory describes; nothing was changed there."""


def entry_of_host() -> Entry:
    """Return the host's Entry; under pyinfra's own command it has none."""
    remedy = f"run {command()} deploy once, or {NAME} init or join on that host"
    other = f"for a manually configured cluster, set cdh_gossip_key, and {SECURE} = False"
    refusal = f"pyinfra's own command does not start or join a cluster with {SECURE}; {remedy}; {other}"
    return instructions_in(host.data.dict()).entry or Entry(refusal=refusal)


def fault(data: Mapping[str, Any], member: Member, entry: Entry, settings: str) -> str:
    """Return why a deploy must not change a host with this membership and this settings file; empty if it may."""
    if not member.cluster and former_lines(settings, ("ROLE", *DECIDED.values())):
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
    if reason := fault(data, observe().member, entry_of_host(), observe().settings):
        raise MembershipError(reason)


def enter(data: Mapping[str, Any]) -> OperationMeta:
    """Add the step that starts or joins the cluster."""
    entry = entry_of_host()
    is_first = entry.is_new and host.name in entry.servers
    return add_step(INIT if is_first else JOIN, _plan_membership, role_of(data), is_first=is_first)


def _plan_membership(role: str, *, is_first: bool) -> Change | None:
    """Run `init` or `join` unless the host is a member; the token is passed on standard input, so no log has it."""
    member = observe().member
    if member.cluster and not member.is_forming:
        return None
    if is_first:
        starting = run_script("enter.sh", MEMBERSHIP, "init", _timeout=SECONDS)
        return Change([starting], {"cluster": ["none -> first server of a new cluster"]})
    joining = run_script("enter.sh", MEMBERSHIP, "join", "-", _stdin=entry_of_host().token, _timeout=SECONDS)
    return Change([joining], {"cluster": [f"none -> {role}"]})
