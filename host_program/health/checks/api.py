"""Check the item "api": Consul's HTTP API, at the address unless it is private."""

from __future__ import annotations

import os
from collections.abc import Iterator

from host_program import state
from host_program.consul import access, discovery, private_api
from host_program.consul.api import FAILING, UNREADABLE, Answer, ask, with_reason
from host_program.consul.config import endpoints
from host_program.health.checks import consul
from host_program.health.facts import Facts
from host_program.health.finding import OK, Finding, broken, needs_root, ok, timed_out, warn
from host_program.settings import FILE, SET, UNSET, WRONG, Host
from host_program.system import systemd
from host_program.system.output import PROGRAM


def check(facts: Facts) -> Iterator[Finding]:
    """Check its answer; if Consul does not run, the item "consul" reports it."""
    built_in, agent = facts.host.built_in, facts.consul.agent
    at = f"http://{built_in.address}:{built_in.http_port}"
    if agent.stranger:
        yield broken(
            f"a program of {agent.stranger} listens at {at} in Consul's place, and gets no token",
            f"stop it: ss -ltnp 'sport = :{built_in.http_port}'; then systemctl restart {built_in.consul_unit}",
        )
    elif facts.consul.is_private and agent.plain_addresses:
        yield warn(
            f"still serves plain HTTP at {' '.join(agent.plain_addresses)}, which its configuration does not have",
            _restart(facts),
        )
    elif facts.unusable and agent.advertised and (agent.place is None or agent.is_private):
        yield _failing(facts, agent.shown_place or at, facts.unusable)
    elif agent.place is not None and (agent.advertised or agent.itself.is_refused):
        yield _for_image(facts, _elsewhere(facts, at))
    elif agent.advertised:
        yield _answering(facts, at)
        yield from map(_open_prefix, facts.not_denied)
    elif agent.itself.status >= FAILING:
        yield _failing(facts, agent.shown_place or at, agent.itself)
    elif consul.is_running(facts):
        yield _refused(facts, at) if agent.itself.is_refused else _silent(facts, at)


def _failing(facts: Facts, at: str, answer: Answer) -> Finding:
    """Return the error with which the agent answers."""
    unit = facts.host.built_in.consul_unit
    how = "unreadably" if answer.status == UNREADABLE else f"with HTTP {answer.status}"
    text = with_reason(f"answers at {at} {how}", answer)
    if "concurrent connections" not in text:
        return broken(text, f"see journalctl -u {unit}")
    return broken(
        text,
        f"ss -tnp 'dport = :{facts.consul.http.port}' names the program that holds them; stop it, or raise "
        f"limits.http_max_conns_per_client in Consul's configuration, then: systemctl restart {unit}",
    )


def _answering(facts: Facts, at: str) -> Finding:
    """Return what containers may do with the API that answers."""
    host, agent = facts.host, facts.consul.agent
    text = f"answers at {at}, advertises {agent.advertised}"
    if access.level(host) == access.NAMES_ONLY:
        if "CONSUL_ACCESS" in host.lines or host.built_in.keys["CONSUL_ACCESS"].value == access.NAMES_ONLY:
            return ok(f"{text}; containers get names only")
        reason = "no container could reach it before the package"
        return ok(f"{text}; containers get names only, because {reason}: CONSUL_ACCESS=open in {FILE} lets them use it")
    if other := _other_level(host, text):
        return other
    given_away = access.given_away(agent.itself)
    if not given_away:
        return ok(text)
    if choice := access.choice(host, facts.consul.effective):
        return ok(f"{text}; containers can {', '.join(given_away)}, as {choice} allows")
    settings = f"systemctl restart {host.built_in.consul_unit}"
    if facts.consul.is_unchanged:
        settings = f"{SET} CONSUL_ACCESS=dns; that leaves them names only"
    elif "CONSUL_ACCESS" not in host.lines:
        settings = f"{SET} CONSUL_ACCESS=open; that blocks these, and the level dns allows names only"
    return warn(f"{text}; containers can {', '.join(given_away)}", settings)


def _other_level(host: Host, text: str) -> Finding | None:
    """Return the finding that containers lack the level "keys", although it is the default or was chosen."""
    if host.has_our_acls and host.former_access:
        # It is no warning, because an upgrade must not make a healthy host fail its monitoring.
        first = "" if access.has_keys_token(host) else f"upgrade {PROGRAM} on the servers, wait 5 minutes, and "
        return ok(
            f"{text}; any container can redirect or hide any service, because this host has kept the former level open;"
            " unless containers register themselves, or have TTL checks or HTTP checks that redirect,"
            f" {first}run: {SET} CONSUL_ACCESS=keys"
        )
    if host.values["CONSUL_ACCESS"] != access.KEYS:
        return None
    if not host.has_our_acls:
        return warn(
            f"{text}; containers can only read, because the level keys needs the ACLs of a cluster of init",
            f"{UNSET} ACL" if host.member else f"run {PROGRAM} init or join, or: {SET} CONSUL_ACCESS=read",
        )
    if not access.has_keys_token(host):
        return warn(
            f"{text}; containers can only read, because the cluster has no token for the level keys",
            f"upgrade {PROGRAM} on the servers; this host then gets their token within 5 minutes",
        )
    return None


def _open_prefix(policy: str) -> Finding:
    """Return the risk of a prefix that an upgrade has left open; like the former level, it is no warning."""
    return ok(
        f"any container can use the keys below {access.CLOSING[policy]} without a token; upgrade {PROGRAM} on the"
        " servers, give the programs that use these keys a token, and then run on a server:"
        f" {PROGRAM} consul acl policy update -name {PROGRAM}-{policy}"
        f" -rules @/usr/share/{PROGRAM}/policies/{policy}.hcl"
    )


def _elsewhere(facts: Facts, at: str) -> Finding:
    """Return the finding that the agent answers at another endpoint: by its configuration, or until a restart."""
    built_in, http, agent = facts.host.built_in, facts.consul.http, facts.consul.agent
    theirs = facts.consul.effective.theirs
    is_unknown = theirs.command is None or bool(theirs.faults) or bool(facts.consul.foreign)
    is_private = agent.is_private and (facts.consul.is_private or is_unknown)
    is_other_port = agent.place == (built_in.address, http.port)
    if (is_private or is_other_port) and agent.itself.is_refused:
        return _refused(facts, agent.shown_place)
    if is_private:
        why = private_api.explain(facts.host, theirs) if facts.consul.is_private else f"no plain HTTP at {at}"
        return ok(f"answers at {agent.shown_place}, advertises {agent.advertised}; {why}")
    if is_other_port:
        # Another port would leave those who use the present one without Consul.
        return _answering(facts, f"{agent.shown_place} ({facts.consul.effective.place('ports.http')})")
    if f"{built_in.address}:{built_in.http_port}" in agent.plain_addresses:
        return _unserved(facts, at)
    return _lacking(facts, f"no answer at {at}, but at {agent.shown_place}")


def _unserved(facts: Facts, at: str) -> Finding:
    """Return why our address is not served like the other endpoint; Consul limits the connections of each caller."""
    built_in = facts.host.built_in
    answer = ask(facts.host, "agent/self", at=(built_in.address, built_in.http_port))
    if answer.status >= FAILING:
        return _failing(facts, at, answer)
    return timed_out(f"a request to {at}", built_in.consul_unit)


def _lacking(facts: Facts, text: str) -> Finding:
    """Return what makes the API listen at our address: a restart, or the key that leaves the address out."""
    built_in, http = facts.host.built_in, facts.consul.http
    if not http.has_tcp:
        # The settings file has opened a private API, or the administrator has just made it private.
        return broken(text, _restart(facts))
    if http.serves(built_in.address, http.port) or not http.reasons:
        if facts.consul.is_unchanged and not facts.consul.is_left_alone:
            return broken(text, endpoints.invitation(facts.host) or _restart(facts))
        return broken(text, _restart(facts))
    remedy = f"add {endpoints.addition(facts.host)} to {http.key}, then: systemctl restart {built_in.consul_unit}"
    return broken(f"{text}: {', '.join(http.reasons)}", remedy)


def _restart(facts: Facts) -> str:
    if facts.consul.is_left_alone:
        return 'fix "consul" first'
    return f"the running Consul has older settings: systemctl restart {facts.host.built_in.consul_unit}"


def _for_image(facts: Facts, finding: Finding) -> Finding:
    """Return the finding about an API at another endpoint, which is a warning if Registrator's image needs it."""
    host = facts.host
    is_used = host.built_in.registrator and facts.docker.is_answering and not facts.unit(systemd.REGISTRATOR).is_masked
    is_image = host.values["REGISTRATOR_ENGINE"] == "image" and not state.OTHER_REGISTRAR.exists(host)
    if finding.state != OK or not (is_used and is_image):
        return finding
    return warn(
        f"answers at {facts.consul.agent.shown_place}, where Registrator's image does not find it",
        f"{SET} REGISTRATOR_ENGINE=native",
    )


def _silent(facts: Facts, at: str) -> Finding:
    """Return why no endpoint answers; no remedy adds a TCP listener, which would follow client_addr."""
    config, restart = facts.consul.effective, f"systemctl restart {facts.host.built_in.consul_unit}"
    http, https = endpoints.apis(facts.host, config)
    if not facts.is_root and facts.consul.is_moved:
        return needs_root("use the endpoint of this agent's API")
    if facts.is_late(http.port):
        return timed_out(f"a request to {at}", facts.host.built_in.consul_unit)
    if http.port:
        is_usual = http.serves(facts.host.built_in.address, facts.host.built_in.http_port) or not http.reasons
        return broken(f"no answer at {at if is_usual else http.shown}", restart)
    if not https.port:
        return broken(f"HTTP is off: {', '.join(http.reasons)}", f"{_add_socket(facts)}, then: {restart}")
    # An agent whose DNS answers does not hang.
    has_certificate = bool(discovery.tls_value(config, "cert_file"))
    if discovery.tls_value(config, "verify_incoming") and (not has_certificate or facts.consul.reply):
        lack = "refuses the agent's own" if has_certificate else "the agent has none in a file"
        text = f"HTTPS at {https.shown} requires a client certificate (verify_incoming), and {lack}"
        return broken(text, f"{_add_socket(facts)}, then: {restart}")
    return broken(f"no answer to HTTPS at {https.shown}", restart)


def _add_socket(facts: Facts) -> str:
    """Return how HTTP is switched on for root and Consul's user alone; at a socket, the port only has to be set."""
    config = facts.consul.effective.config
    socket = f"unix://{config.text('data_dir', '/opt/consul').rstrip('/')}/http.sock"
    return (
        f'serve it at a private socket: set addresses.http = "{socket}", unix_sockets.mode = "600" and'
        f" ports.http = {facts.host.built_in.http_port} in {config.source('ports.http')}"
    )


def _refused(facts: Facts, at: str) -> Finding:
    place, theirs = facts.host.values["AGENT_TOKEN_FILE"], facts.consul.effective.config
    key = next((each for each in ("acl.tokens.agent", "acl.tokens.default") if theirs.get(each)), "")
    if place in {"", WRONG} and key:
        return warn(
            f"answers at {at}, but describes itself only to those who have a token (ACL)",
            f"{SET} AGENT_TOKEN_FILE=FILE (the token of {key} in {theirs.source(key)})",
        )
    if place in {"", WRONG}:
        return broken(
            "the cluster requires a token for the agent (ACL)", f"{SET} AGENT_TOKEN_FILE=FILE (the agent's token)"
        )
    if not facts.is_root and not os.access(facts.host.path(place), os.R_OK):
        return needs_root("read the agent's token")
    if not facts.consul.agent.leader:
        return warn(f"answers at {at}, but cannot verify tokens without a leader", 'fix "joined" first')
    return broken(
        with_reason(f"the cluster refuses the token in {place} (ACL)", facts.consul.agent.itself),
        "grant it the agent's policy (man consul-docker-host) or set another token, then: consul-docker-host apply",
    )
