"""Render what the check has measured in Prometheus' text format; labels are only our own names."""

from __future__ import annotations

import time

from host_program.containers.registrar import metrics as registrar_metrics
from host_program.health.checks import Line, backup, worst
from host_program.health.facts import Facts
from host_program.health.finding import BROKEN, EXIT_CODES, OK
from host_program.system import shared_directory

# The end of each gauge's name, and what it is.
MEANINGS = {
    "link": "1: the item of the check works, 0: it is broken, 0.5: any state between.",
    "state": "The exit code of the check: 0: ok, 2: an item is broken, 1: in between.",
    "check_timestamp_seconds": "When the check ran.",
    "has_leader": "1: this agent knows a leader, 0: it does not.",
    "raft_peers": "Servers in the Raft configuration.",
    "raft_voters": "Those of them that vote; only a server knows this.",
    "servers_alive": "Those of them that gossip finds alive.",
    "certificate_expiry_timestamp_seconds": "When a certificate or CA expires.",
    "backup_last_success_timestamp_seconds": "When the newest verified backup was made; 0: there is none.",
    "drained": "1: drain has taken this host out of DNS, 0: it has not.",
    "maintenance": "How much is in maintenance here, the node and each service, by who has set it.",
}


def write(path: str, facts: Facts, lines: tuple[Line, ...]) -> None:
    """Replace the file for node_exporter's textfile collector; it also gets the registrar's metrics."""
    text = render(facts, lines, int(time.time())) + registrar_metrics.read(facts.host)
    shared_directory.replace(path, text.encode("ascii", "replace"))


def render(facts: Facts, lines: tuple[Line, ...], now: int) -> str:
    """Return the gauges; one whose value is unknown, or does not apply to this host, is left out."""
    servers, found, is_known = facts.servers, facts.node.maintenance, facts.consul.agent.itself.is_ok
    ours = sum(each.is_ours for each in found)
    states = {
        name: worst(line for line in lines if line.item == name) for name in sorted({line.item for line in lines})
    }
    samples: tuple[dict[str, float | None], ...] = (
        {f'{{link="{name}"}}': {OK: 1, BROKEN: 0}.get(state, 0.5) for name, state in states.items()},
        {"": EXIT_CODES[worst(lines)]},
        {"": now},
        {"": int(bool(facts.consul.agent.leader))},
        {"": servers.peers or None},
        {"": servers.voters},
        {"": servers.alive if servers.is_visible else None},
        {f'{{certificate="{each.key}"}}': each.validity.end for each in facts.certificates},
        {"": backup.find_newest(facts)},
        {"": sum(each.is_ours and not each.service for each in found)} if is_known else {},
        {'{by="drain"}': ours, '{by="other"}': len(found) - ours} if is_known else {},
    )
    text = []
    for (name, meaning), by_labels in zip(MEANINGS.items(), samples):
        full = f"consul_docker_host_{name}"
        if values := [f"{full}{labels} {value}" for labels, value in by_labels.items() if value is not None]:
            text += [f"# HELP {full} {meaning}", f"# TYPE {full} gauge", *values]
    return "\n".join([*text, ""])
