"""Take this host's agent out of its cluster and stop it, also where the agent blocks `consul leave`."""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Any
from urllib.parse import quote

from host_program.consul import admin_agent, quorum
from host_program.consul.admin import subcommands
from host_program.consul.api import ALIVE, Answer, Client
from host_program.settings import Host
from host_program.system import systemd
from host_program.system.http import OK, with_port
from host_program.system.output import Failure, say, warn
from host_program.system.process import pass_through


def leave(api: Client, arguments: Sequence[str], stock: admin_agent.RootAgent | None) -> int:
    """Leave, by Consul's own command if the agent ``stock`` accepts it; raise Failure if the quorum would be lost."""
    unit = api.host.built_in.consul_unit
    if not subcommands.has_only_api_options(arguments[1:]):
        raise Failure("consul leave takes only the options of the API, such as -token-file", subcommands.USAGE)
    itself, members = _describe(api), api.items("agent/members")
    name, own = itself.text("Config", "NodeName"), quorum.raft_address(itself.pick("Member"))
    others = [each for each in members if each.get("Name") != name and each.get("Status") == ALIVE]
    # A token may hide members.
    is_alone = not others and str(len(members)) == itself.text("Stats", "serf_lan", "members")
    if own and not (is_alone and api.items("status/peers") in ([], [own])):
        quorum.require_quorum_without(api, own, members)
    is_in_unit = systemd.show(unit).get(unit, systemd.Unit(unit)).is_live
    if stock:
        code = stock.run("leave", *arguments[1:])
        # An administrator's unit may restart it.
        return _stop(api.host) if not code and is_in_unit and os.geteuid() == 0 else code
    if not is_in_unit:
        raise Failure(f"not leaving: {unit} does not run this agent, or is being stopped")
    if is_alone:
        warn("no other member is alive, so there is nothing to leave; Consul is stopped")
    if is_alone or (not own and _leaves_at_stop(api.host, itself)):
        return _stop(api.host)
    return _by_second_agent(api, name, own, others)


def _describe(api: Client) -> Answer:
    itself = api.read("agent/self")
    if itself.is_refused:
        raise Failure("not leaving: the agent requires a token (ACL); set CONSUL_HTTP_TOKEN")
    if not itself.is_ok:
        start = f"systemctl start {api.host.built_in.consul_unit}"
        raise Failure(f"not leaving: the agent does not answer; start it first: {start}")
    return itself


def _by_second_agent(api: Client, name: str, own: str, others: list[Any]) -> int:
    """Remove a server from the Raft peers while it still votes, stop the agent, and mark it as left."""
    join = [with_port(each["Addr"], each["Port"]) for each in others]
    with admin_agent.running(api.host, join=join) as agent:
        second = api._replace(place=agent.socket)
        if own:
            quorum.remove(second, own)
        if code := _stop(api.host):
            return code
        status, reason = second.send("PUT", f"agent/force-leave/{quote(name, safe='')}")
        if status != OK:
            raise Failure(f"Consul is stopped, but the cluster lists {name} as failed, not as left: {reason}")
        if own:
            # A leader adds every live server that is missing, and may have done so before the stop.
            quorum.remove(second, own)
    say("Graceful leave complete")
    return 0


def _stop(host: Host) -> int:
    return pass_through("systemctl", "stop", host.built_in.consul_unit, environment=os.environ)


def _leaves_at_stop(host: Host, itself: Answer) -> bool:
    """Return whether the running agent leaves its cluster on the signal with which its unit stops it."""
    if subcommands.is_stopped_by_interrupt(host):
        return itself.pick("DebugConfig", "SkipLeaveOnInt") is False
    return itself.pick("DebugConfig", "LeaveOnTerm") is True
