"""Render what the check has measured in Prometheus' text format; labels are only our own names."""

from __future__ import annotations

from host_program.health.checks import backup
from host_program.health.facts import Facts

# The end of each gauge's name, and what it is.
MEANINGS = {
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


def render(facts: Facts, now: int) -> str:
    """Return the gauges; one whose value is unknown, or does not apply to this host, is left out."""
    servers, found, is_known = facts.servers, facts.node.maintenance, facts.consul.agent.itself.is_ok
    ours = sum(each.is_ours for each in found)
    samples: tuple[dict[str, int | None], ...] = (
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
        if lines := [f"{full}{labels} {value}" for labels, value in by_labels.items() if value is not None]:
            text += [f"# HELP {full} {meaning}", f"# TYPE {full} gauge", *lines]
    return "\n".join([*text, ""])
