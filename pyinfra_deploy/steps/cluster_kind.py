"""Tell a secure cluster from a manually configured one: by what the user has chosen, and by what a host has."""

from collections.abc import Mapping
from typing import Any

from pyinfra_deploy.facts import observe
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import DECIDED, OPEN_GOSSIP, SECRETS, SECURE, has_membership, role_of
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.remote.agent import request
from pyinfra_deploy.steps.files import former_lines
lazy from host_program.settings import parser


def manual_choice(data: Mapping[str, Any]) -> str:
    """Return the key that chooses a manually configured cluster, or names a user's secret; empty if none does."""
    project = instructions_in(data).project
    chosen = {
        SECURE: data.get(SECURE) is False,
        "cdh_acl": data.get("cdh_acl") in ("off", "allow"),
        **{name: data.get(name) for name in (OPEN_GOSSIP, *SECRETS)},
    }
    return next(filter(chosen.get, chosen), project.manual_choice if project else "")


def is_secure_by_host(data: Mapping[str, Any]) -> bool:
    """Return whether the current host is a member of a secure cluster or would start one, and no key says otherwise."""
    if manual_choice(data) or has_membership(data):
        return False
    found = has_secure_cluster()
    if found is None:
        return role_of(data) == "server" and not observe("runs_server").runs_server
    return found


def has_secure_cluster() -> bool | None:
    """Return whether the current host's cluster is one of `init` and `join`; None if the host has no cluster."""
    if observe().member.cluster:
        return True
    settings = read_settings()
    # The deploy writes this line before `init`, and may have been interrupted there.
    if role_of(host_data()) == "server" and former_lines(observe().settings, ["RETRY_JOIN"]):
        del settings["RETRY_JOIN"]
    is_configured = (
        settings.get("ROLE") == "server"
        or settings.get("OPEN_GOSSIP") == "yes"
        or any(map(settings.get, ("RETRY_JOIN", *DECIDED.values())))
    )
    return False if is_configured or find_sign() else None


def read_settings() -> dict[str, str]:
    """Return the values in the current host's settings file."""
    return {line.key: line.value for line in map(parser.parse_line, observe().settings.splitlines())}


def find_sign() -> str:
    """Return the sign that the current host belongs to a cluster, or may; empty if it does not.

    A baked image runs an agent that waits for its servers, so an agent that is alone does not count.
    """
    signs = observe().signs
    return signs[0] if signs and request("membership").state != "alone" else ""
