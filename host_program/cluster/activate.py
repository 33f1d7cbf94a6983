"""Put a new or changed membership into effect on the running host."""

from __future__ import annotations

from host_program import restarts, state
from host_program.consul.config import effective
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.consul.rendering import render
from host_program.consul.restarting import restart
from host_program.consul.stored import data
from host_program.settings import Host, load_host
from host_program.system import changes, scripts
from host_program.system.files import locked
from host_program.system.output import PROGRAM, Failure, report, shorten
from host_program.system.process import run


def discard_node_id(host: Host) -> None:
    """Let a host that is in no cluster get a new ID at Consul's next start: its disk may be a copy of a template."""
    data.remove(host, data.directory(host, effective.read(host)), data.NODE_ID)


def start_consul(host: Host) -> None:
    """Replace an agent that is in no cluster by one with the new membership, and start all that belongs to it."""
    unit = host.built_in.consul_unit
    if unit == PACKAGED_UNIT:
        # Asked to stop, it would take five seconds to leave a cluster that it does not have.
        run("systemctl", "kill", "--kill-who=main", "--signal=KILL", unit)
    done = run("systemctl", "--no-block", "restart", unit, seconds=30)
    if not done.is_ok:
        raise Failure(f"{unit} does not start: {shorten(done.err)}")
    restart.wait_until_ready(host, 60)
    apply(host)


def apply(host: Host, outcome: str = "is a member") -> None:
    """Apply the settings, and print only what fails; ``outcome`` says what has become of the host regardless."""
    done = scripts.ask(host, "apply", seconds=300)
    if not done.is_ok:
        for line in done.err.splitlines():
            report(line)
        raise Failure(f"this host {outcome}, but its settings are not applied; correct that, then: {PROGRAM} apply")


def reload_consul(host: Host, *, has_key: bool = False) -> bool:
    """Render Consul's files, and let it reload certificates and tokens if they differ; return whether all worked.

    With ``has_key`` the agent already sends with the gossip key of the settings, so that needs no restart.
    """
    with locked(host.path(state.CONSUL_LOCK)):
        host = load_host(host.root)
        planned = render.plan(host, mode="now")
        others = [change for change in planned.changes if not change.path.endswith("/encrypt.json")]
        records = (restarts.consul(host), restarts.consul_ours(host)) if has_key else ()
        current = [inputs for inputs in records if not restarts.is_stale(host, inputs, others)]
        is_written = changes.execute(planned.changes)
        for inputs in current:
            restarts.amend(host, inputs)
    for line in planned.problems:
        report(line)
    return changes.execute(restart.reload_if_stale(host)) and is_written and planned.is_ok


def control_consul(host: Host, verb: str) -> None:
    """Start or stop Consul's unit; a start is only requested, because a unit of Type=notify waits for a leader."""
    unit = host.built_in.consul_unit
    done = run("systemctl", *(["--no-block"] if verb == "start" else []), verb, unit, seconds=120)
    if not done.is_ok:
        raise Failure(f"systemctl {verb} {unit} failed: {shorten(done.err)}")
