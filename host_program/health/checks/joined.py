"""Check the item "joined": this host knows the cluster's leader."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.consul import admission
from host_program.consul.config.effective import Effective
from host_program.consul.config.redact import without_secrets
from host_program.consul.stored import data
from host_program.health.checks import consul, reasons
from host_program.health.checks.servers import counted
from host_program.health.facts import Facts
from host_program.health.finding import STARTING, Finding, broken, ok, starting, warn
from host_program.health.probes import join
from host_program.health.probes.consul import is_server
from host_program.health.probes.join import JoinError
from host_program.health.probes.journal import JOIN
from host_program.settings import SET, UNSET, Host

# A server that waits for others cannot know whether they are late or do not exist.
FORMING_SECONDS = 300
# A client without a leader publishes and resolves nothing new.
CLIENT_SECONDS = 60
NOT_JOINED = "not joined with the configured join token"
# A host that is cut off sees the same as one whose servers are down.
RECOVER = (
    "first run consul-docker-host check on the other servers: if one has a leader, repair this host's network to it;"
    " else start the servers that are down; if they are gone for good, on a remaining one: consul-docker-host recover"
)
# A server that answers now shows that these causes are over.
PASSING = {join.DOWN, join.ADDRESS, join.NAME, join.ANSWERS}


def check(facts: Facts) -> Iterator[Finding]:
    """Check whether there is a leader; a host that is to join servers does not do its work without one."""
    agent = facts.consul.agent
    if unfinished := _unfinished(facts):
        yield unfinished
        return
    if agent.is_leaving or (not agent.advertised and not (agent.itself.is_refused and consul.is_running(facts))):
        return
    if facts.node.twin:
        yield _same_id(facts, facts.node.twin)
    elif facts.node.unreachable:
        yield warn(
            f"would not join again after a reboot: no answer from {' '.join(facts.node.unreachable)}",
            f"start the servers, or correct {_source(facts.host, facts.consul.effective, 'retry_join', 'RETRY_JOIN')}",
        )
    elif agent.leader:
        choice = f", as {admission.KEY}=yes allows" if facts.host.values[admission.KEY] == "yes" else ""
        yield ok(f"leader {agent.leader}" + (f"; gossip is not encrypted{choice}" if agent.is_gossip_open else ""))
    elif admission.lacks_key(facts.host, facts.consul.effective.theirs):
        yield broken(f"admits and joins nobody: {admission.REFUSAL}", f"{SET} {admission.CHOICES}")
    elif is_server(facts.host, agent, facts.consul.effective):
        yield _server(facts)
    else:
        yield _client(facts)


def _same_id(facts: Facts, twin: str) -> Finding:
    """Return the finding that two agents replace each other in the catalogue."""
    path = f"{data.directory(facts.host, facts.consul.effective)}/{data.NODE_ID}"
    return broken(
        f"the node {twin} has this host's node ID, as after the copy of a disk",
        f"on the copy: rm {path} && systemctl restart {facts.host.built_in.consul_unit}; if it is a server:"
        " systemctl stop consul && consul-docker-host leave",
    )


def _unfinished(facts: Facts) -> Finding | None:
    """Return the finding that `init`, `restore` or an unattended join has not come to its end."""
    if facts.host.member and facts.host.member.is_forming:
        return broken(
            "init or restore has not finished",
            "unless it still runs, repeat it: consul-docker-host init, or consul-docker-host restore FILE",
        )
    if not facts.host.awaits_join:
        return None
    if facts.consul.agent.leader:
        remedy = f"to stay in it: {SET} JOIN_TOKEN_FILE= JOIN_TOKEN_COMMAND=; else: consul-docker-host leave"
        return warn("a join token is configured, but this host is in another cluster", remedy)
    unit, error = facts.unit(JOIN), facts.complaints.get(JOIN)
    if unit.is_live and not error:
        return starting("is joining with its token")
    if error:
        return broken(f"{NOT_JOINED}: {error}", "correct that; the host keeps trying, or now: consul-docker-host join")
    return broken(NOT_JOINED, "sudo consul-docker-host join")


def _without_quorum(facts: Facts, seconds: float = FORMING_SECONDS) -> Finding | None:
    """Return the finding that too few servers of an existing cluster run; one that is forming has no Raft peers."""
    servers = facts.servers
    if leading := facts.isolation.leading:
        finding = _cut_off(facts, leading[0])
    elif servers.alive < servers.quorum and servers.peers:
        finding = broken(f"no quorum: a leader needs {servers.quorum} servers; {counted(servers)}", RECOVER)
    elif servers.peers > 1 and not servers.is_visible:
        finding = broken(f"no quorum: the {servers.peers} servers have no leader", RECOVER)
    else:
        return None
    # After a power cut the servers start one after the other.
    is_early = not servers.failed and facts.consul_unit.is_younger_than(seconds)
    return finding._replace(state=STARTING) if is_early else finding


def _cut_off(facts: Facts, leading: str) -> Finding:
    """Return the finding that the cluster works without this host."""
    config, unit = facts.consul.effective.config, facts.host.built_in.consul_unit
    rpc, gossip = config.number("ports.server", 8300), config.number("ports.serf_lan", 8301)
    return broken(
        f"this host has no leader, although {leading} answers and has one",
        f"open TCP port {rpc}, and TCP and UDP port {gossip}, in both directions between this host and the servers;"
        f" if they are open: systemctl restart {unit}",
    )


def _server(facts: Facts) -> Finding:
    error, effective = facts.consul.join_error, facts.consul.effective
    if error and error.cause not in {join.DOWN, join.ADDRESS, join.ANSWERS, join.OTHER}:
        return _not_joined(facts.host, effective, error)
    if lost := _without_quorum(facts):
        return lost
    if facts.servers.peers > 1:
        log = f"journalctl -u {facts.host.built_in.consul_unit}"
        remedy = f"if that lasts a minute, open TCP port 8300 between the servers, or see {log}"
        return warn(f"no leader: the servers are electing one; {counted(facts.servers)}", remedy)
    waiting = _leaderless(facts, error)
    if not _servers(facts) or not (error or facts.consul.agent.is_alone):
        return waiting
    # The servers of a new cluster start one after the other, so the first one has nobody to join.
    if facts.consul_unit.is_younger_than(FORMING_SECONDS):
        return waiting._replace(state=STARTING)
    return _without_answer(facts)


def _leaderless(facts: Facts, error: JoinError | None) -> Finding:
    """Return the finding that the servers have not elected a leader yet."""
    effective = facts.consul.effective
    expected = effective.get("bootstrap_expect") or int(facts.host.values["BOOTSTRAP_EXPECT"] or 0)
    last = f"; the last try: {_shown(error)}" if error else ""
    if expected == 1 or effective.get("bootstrap"):
        remedy = f"if its cluster had other servers, start them; or see journalctl -u {facts.host.built_in.consul_unit}"
        return warn("no leader yet: a server that is alone elects itself within a minute", remedy)
    servers = f"{expected} servers elect one" if expected else "the servers elect one"
    remedy = f"on each server: {SET} RETRY_JOIN=ADDRESSES (those of all servers)"
    if _servers(facts):
        remedy = "start the other servers; all of them need the same BOOTSTRAP_EXPECT= (Consul's bootstrap_expect)"
    return warn(f"no leader yet: {servers} when they know each other{last}", remedy)


def _client(facts: Facts) -> Finding:
    agent = facts.consul.agent
    if lost := _without_quorum(facts, CLIENT_SECONDS):
        return lost
    if probed := _by_servers(facts):
        return probed
    if agent.known_servers:
        return broken(
            f"joined {agent.known_servers} servers, but they have no leader",
            "consul-docker-host check on the servers reports why",
        )
    if not _servers(facts):
        until = "; until then the site's name servers answer Consul's names" if facts.consul.has_site_names else ""
        remedy = "start a cluster: consul-docker-host init; or join one with its token: consul-docker-host join -"
        by_hand = f"or one that init did not make: {SET} RETRY_JOIN=ADDRESSES"
        if admission.is_closed(facts.host, facts.consul.effective.theirs):
            by_hand += " GOSSIP_KEY_FILE=FILE"
        return warn(f"not joined: no server is configured{until}", f"{remedy}; {by_hand}")
    return _without_answer(facts)


def _by_servers(facts: Facts) -> Finding | None:
    """Return what the servers' own answers show, unless Consul's log has a reason that they do not rule out."""
    outage, error = facts.outage, facts.consul.join_error
    if outage and facts.consul.agent.known_servers and not outage.is_listening:
        return broken(
            f"gossip lists {facts.consul.agent.known_servers} servers, but none answers at {' '.join(outage.asked)}",
            f"start the servers, or open TCP port {_port(outage.asked[0])} to them",
        )
    if not outage or not (outage.leading or outage.unknown) or (error and error.cause not in PASSING):
        return None
    if not outage.leading:
        return broken(f"finds no leader, and {outage.unknown}", reasons.after_unknown_answer(facts, outage))
    remedy = reasons.returning(facts, outage)
    # With an outdated gossip key, Consul tries to reconnect without a word.
    if facts.host.member and outage.has_gossip:
        remedy += f"; if it was expelled, or has missed a rotation, {reasons.new_token(facts.host)}"
    return broken(f"not joined, although {outage.leading} answers and has a leader", remedy)


def _servers(facts: Facts) -> list[str]:
    """Return the servers that this host is to join."""
    configured = facts.consul.effective.config.texts("retry_join") or facts.host.values["RETRY_JOIN"].split()
    return configured or list(facts.host.member.servers if facts.host.member else ())


def _without_answer(facts: Facts) -> Finding:
    """Return the finding that none of the servers answers, with Consul's own reason if it is known."""
    host, effective = facts.host, facts.consul.effective
    if facts.consul.join_error:
        return _not_joined(host, effective, facts.consul.join_error)
    shown = " ".join(without_secrets("retry_join", _servers(facts)))
    remedy = f"start the servers, or correct {_source(host, effective, 'retry_join', 'RETRY_JOIN')}"
    if not facts.is_root:
        remedy = "sudo consul-docker-host check reports the reason"
    return broken(f"not joined: no answer from {shown}", remedy)


def _not_joined(host: Host, effective: Effective, error: JoinError) -> Finding:
    return broken(f"not joined: {_shown(error)}", _remedy(host, effective, error))


def _shown(error: JoinError) -> str:
    """Return what Consul itself reports."""
    target = without_secrets("retry_join", error.target)
    if error.cause == join.CONFLICT:
        return f"the node at {target} has this host's name" + (f", {error.detail}" if error.detail else "")
    if error.cause == join.ANSWERS:
        return f"{target} answers now; before: {error.reason}"
    if error.cause == join.LOCKED:
        return f"{target}: systemd keeps programs from the cloud's metadata"
    return f"{target}: {error.reason}"


def _remedy(host: Host, effective: Effective, error: JoinError) -> str:
    """Return the remedy for a cause; every one of them names the place that sets the value."""
    servers = _source(host, effective, "retry_join", "RETRY_JOIN")
    gossip_key = _source(host, effective, "encrypt", "GOSSIP_KEY_FILE")
    command = "consul keyring -list"
    set_key = f"the key that `{command}` prints there, with this package `consul-docker-host {command}`"
    if host.member and error.cause == join.WRONG_KEY:
        return f"the cluster has another gossip key; {reasons.new_token(host)}"
    remedies = {
        join.DOWN: f"no Consul listens there: start it on that host, or correct {servers}",
        join.ADDRESS: f"open TCP and UDP port {_port(error.target)} between the two hosts, or correct {servers}",
        join.ANSWERS: f"Consul tries again within 30 s; if that fails, see journalctl -u {host.built_in.consul_unit}",
        join.NAME: f"add it to the name server or /etc/hosts, or correct the name in {servers}",
        join.LOCKED: f"boot with systemd.imds.network=unlocked, or name the servers by their addresses in {servers}",
        join.PROVIDER: f"correct {servers}",
        join.DATACENTER: f"{_source(host, effective, 'datacenter', 'DATACENTER', error.detail)}; or correct {servers}",
        join.CONFLICT: _source(host, effective, "node_name", "NODE_NAME", "another name"),
        join.NO_KEY: _source(host, effective, "encrypt", "GOSSIP_KEY_FILE", "the cluster's gossip key"),
        join.WRONG_KEY: _source(host, effective, "encrypt", "GOSSIP_KEY_FILE", set_key),
        join.NO_ENCRYPTION: f"the cluster has no gossip key: {SET} {admission.KEY}=yes, and remove {gossip_key}",
        join.OTHER: f"see journalctl -u {host.built_in.consul_unit}, or correct {servers}",
    }
    return remedies[error.cause]


def _source(host: Host, effective: Effective, key: str, name: str, wanted: str = "") -> str:
    """Return where a value is set, or with ``wanted`` what to set there; both with the command for its effect."""
    source = effective.theirs.source(key)
    if source and name not in host.lines:
        set_value = f"set {key} in {source} to {wanted}" if wanted else f"{key} in {source}"
        return f"{set_value}, then: systemctl restart {host.built_in.consul_unit}"
    placeholder = {"RETRY_JOIN": "ADDRESSES", "GOSSIP_KEY_FILE": "FILE"}.get(name, "NAME")
    if not wanted:
        return f"{name}: {UNSET} {name}" if key == "encrypt" else f"{name}: {SET} {name}={placeholder}"
    return f"{SET} {name}={placeholder} ({wanted})" if " " in wanted else f"{SET} {name}={wanted}"


def _port(target: str) -> str:
    port = target.rpartition(":")[2]
    return port if port.isdigit() else "8301"
