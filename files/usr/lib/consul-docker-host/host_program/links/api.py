"""Check the link "api": Consul's HTTP API at our address."""

from __future__ import annotations

import os
from collections.abc import Iterator

from host_program import access, endpoints
from host_program.facts import Facts
from host_program.finding import Finding, broken, ok, warn
from host_program.links import consul
from host_program.settings import FILE, WRONG


def check(facts: Facts) -> Iterator[Finding]:
    """Check its answer; if Consul does not run, the link "consul" reports it."""
    built_in, agent = facts.host.built_in, facts.consul.agent
    at = f"http://{built_in.address}:{built_in.http_port}"
    if agent.stranger:
        yield broken(
            f"a program of {agent.stranger} listens at {at} in Consul's place, and gets no token",
            f"stop it: ss -ltnp 'sport = :{built_in.http_port}'; then systemctl restart {built_in.consul_unit}",
        )
    elif agent.place is not None and (agent.advertised or agent.itself.is_refused):
        yield _elsewhere(facts, at)
    elif agent.advertised:
        yield _answering(facts, at)
    elif consul.is_running(facts):
        if agent.itself.is_refused:
            yield _refused(facts, at)
        else:
            yield _silent(facts, at)


def _answering(facts: Facts, at: str) -> Finding:
    """Return what containers may do with the API that answers."""
    host, agent = facts.host, facts.consul.agent
    text = f"answers at {at}, advertises {agent.advertised}"
    if access.level(host) == access.NAMES_ONLY:
        if "CONSUL_ACCESS" in host.lines or host.built_in.keys["CONSUL_ACCESS"].value == access.NAMES_ONLY:
            return ok(f"{text}; containers get names only")
        reason = "no container could reach it before the package"
        return ok(f"{text}; containers get names only, because {reason}: CONSUL_ACCESS=open in {FILE} lets them use it")
    given_away = access.given_away(agent.itself)
    if not given_away:
        return ok(text)
    if choice := access.choice(host, facts.consul.effective):
        return ok(f"{text}; containers can {', '.join(given_away)}, as {choice} allows")
    settings = f"systemctl restart {host.built_in.consul_unit}"
    if facts.consul.is_unchanged:
        settings = f"set CONSUL_ACCESS=dns in {FILE}, which leaves them names only, then: consul-docker-host apply"
    elif "CONSUL_ACCESS" not in host.lines:
        settings = f"set CONSUL_ACCESS=open in {FILE}, which blocks these, or dns, then: consul-docker-host apply"
    return warn(f"{text}; containers can {', '.join(given_away)}", settings)


def _elsewhere(facts: Facts, at: str) -> Finding:
    """Return the finding that the agent answers, but not at our address: the keys that decide this, or a restart."""
    built_in, http = facts.host.built_in, facts.consul.http
    text = f"no answer at {at}, but at {facts.consul.agent.shown_place}"
    if http.serves(built_in.address, built_in.http_port) or not http.reasons:
        if facts.consul.is_left_alone:
            return broken(text, 'fix "consul" first')
        if facts.consul.is_unchanged:
            return broken(text, endpoints.invitation(facts.host))
        return broken(text, f"the running Consul has older settings: systemctl restart {built_in.consul_unit}")
    text = f"{text}: {', '.join(http.reasons)}"
    place = facts.consul.agent.place
    if isinstance(place, tuple) and place[0] == built_in.address:
        # Another port would leave those who use the present one without Consul.
        return warn(text, f"give programs and containers CONSUL_HTTP_ADDR={place[0]}:{place[1]}")
    return broken(text, _make_it_listen(facts))


def _silent(facts: Facts, at: str) -> Finding:
    built_in, http = facts.host.built_in, facts.consul.http
    if http.serves(built_in.address, built_in.http_port) or not http.reasons:
        return broken(f"no answer at {at}", f"systemctl restart {built_in.consul_unit}")
    if http.port or http.sockets:
        return broken(
            f"no answer at {at}: it listens at {http.shown}: {', '.join(http.reasons)}", _make_it_listen(facts)
        )
    return broken(f"no answer at {at}: HTTP is off: {', '.join(http.reasons)}", _make_it_listen(facts))


def _make_it_listen(facts: Facts) -> str:
    """Return what the administrator changes so that Consul listens at our address."""
    built_in, http = facts.host.built_in, facts.consul.http
    is_off = not http.port and not http.sockets
    wanted = f"make it {built_in.http_port}" if is_off else f"add {endpoints.addition(facts.host)} to {http.key}"
    return f"{wanted}, then: systemctl restart {built_in.consul_unit}"


def _refused(facts: Facts, at: str) -> Finding:
    place, theirs = facts.host.values["AGENT_TOKEN_FILE"], facts.consul.effective.config
    key = next((each for each in ("acl.tokens.agent", "acl.tokens.default") if theirs.get(each)), "")
    if place in {"", WRONG} and key:
        return warn(
            f"answers at {at}, but describes itself only to those who have a token (ACL)",
            f"set AGENT_TOKEN_FILE= in {FILE} to a file with the token of {key} in {theirs.source(key)}, then:"
            " consul-docker-host apply",
        )
    if place in {"", WRONG}:
        return broken(
            "the cluster requires a token for the agent (ACL)",
            f"set AGENT_TOKEN_FILE= in {FILE} to a file with its token, then: consul-docker-host apply",
        )
    if not facts.is_root and not os.access(facts.host.path(place), os.R_OK):
        return warn("only root can read the agent's token", "sudo consul-docker-host check")
    return broken(
        f"the cluster refuses the token in {place} (ACL)",
        "grant it the agent's policy (man consul-docker-host) or set another token, then: consul-docker-host apply",
    )
