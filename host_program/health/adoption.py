"""Say what is found on a host, what the package adds to it, and what it does not change and why."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from host_program import state
from host_program.consul import private_api
from host_program.consul.config import effective, endpoints
from host_program.consul.config.redact import without_secrets
from host_program.consul.rendering import layers, upstream_fallback
from host_program.health.checks.address import conflict
from host_program.health.probes import names
from host_program.health.survey import ENGINES, FIREWALLS, Facts
from host_program.settings import APPLY, OTHER_AGENT, OTHER_REGISTRAR, SET
from host_program.system.systemd import DNSMASQ, DOCKER, REGISTRATOR, SNAP_DOCKER, Unit

# What of Consul's configuration decides who this host is, and where it is reached.
TELLING = (
    "datacenter",
    "server",
    "bootstrap",
    "bootstrap_expect",
    "node_name",
    "bind_addr",
    "advertise_addr",
    "domain",
    "client_addr",
    "addresses.http",
    "addresses.https",
    "addresses.dns",
    "ports.http",
    "ports.https",
    "ports.dns",
    "data_dir",
    "retry_join",
    "encrypt",
    "recursors",
)
RUNNING = {"active", "activating", "reloading", "deactivating"}
EVERYWHERE = {"0.0.0.0", "*", "::"}  # noqa: S104 - nothing is bound


class Item(NamedTuple):
    """A line of the plan: its subject and text; ``remedy`` is how to go on where something is not changed."""

    subject: str
    text: str
    remedy: str = ""
    is_done: bool = False


class Adoption(NamedTuple):
    """What is found, what is added, what is not changed, and which programs the host lacks."""

    found: tuple[Item, ...]
    added: tuple[Item, ...]
    unchanged: tuple[Item, ...]
    missing: tuple[Item, ...] = ()


def make(facts: Facts) -> Adoption:
    """Decide what is added and what is not changed."""
    return Adoption(
        found=(*_found_consul(facts), *_found_dns(facts), *_found_network(facts)),
        added=(*_added_consul(facts), *_added_others(facts)),
        unchanged=(*_unchanged_consul(facts), *_unchanged_others(facts)),
        missing=tuple(Item(*each) for each in facts.missing),
    )


def _found_consul(facts: Facts) -> Iterator[Item]:
    command, unit = facts.effective.theirs.command, facts.consul_unit
    if unit.is_masked:
        yield Item("consul", f"{unit.name} is masked")
    elif command is None:
        yield Item("consul", f"there is no {unit.name}")
    elif unit.is_known and unit.active not in RUNNING:
        yield Item("consul", f"{unit.name} is {unit.active}, and would run: {command.shown} ({command.place})")
    else:
        yield Item("consul", f"{unit.name} starts {command.shown} ({command.place})")
    for process in facts.processes:
        if process.unit != unit.name:
            yield Item("consul", f"an agent runs in {process.shown}")
    yield Item("consul", _state(facts))
    theirs = facts.effective.theirs
    for key in TELLING:
        if key in theirs.values:
            yield Item("consul", effective.assignment(key, theirs.values[key]))
    for fault in theirs.faults:
        if command is None or not command.problem:
            yield Item("consul", f"not read: {fault}")


def _state(facts: Facts) -> str:
    agent = facts.agent
    if agent.is_ok:
        name, datacenter = agent.text("Config", "NodeName"), agent.text("Config", "Datacenter")
        leader = f"leader {facts.leader}" if facts.leader else "no leader known"
        return f"runs as {name}, {facts.role} in {datacenter}, {leader}"
    if agent.status:
        return "runs; it requires a token for more (ACL)"
    if facts.processes:
        return "runs, but its API does not answer"
    return "not running" if facts.consul_unit.is_missing else facts.consul_unit.active or "not running"


def _found_dns(facts: Facts) -> Iterator[Item]:
    for listener in facts.listeners:
        owner = listener.program or "a program that only root can see"
        unit = f" ({listener.unit})" if listener.unit else ""
        yield Item("port 53", f"{listener.address} is held by {owner}{unit}")
    if not facts.listeners:
        yield Item("port 53", "nothing listens")
    if facts.resolver:
        yield Item("resolver", facts.resolver)
    yield Item("upstreams", " ".join(facts.upstreams) or "none is known")


def _found_network(facts: Facts) -> Iterator[Item]:
    firewalls = " ".join(name.removesuffix(".service") for name in facts.active(*FIREWALLS))
    yield Item("firewalls", firewalls or "none is active")
    engines = facts.active(*ENGINES)
    podman = ["podman"] if facts.has_podman and "podman.socket" not in engines else []
    yield Item("engines", " ".join([*engines, *podman]) or "none runs")
    yield Item("bridges", " ".join(facts.bridges) or "there is none")


def is_changeable(facts: Facts) -> bool:
    """Return whether Consul's command line can get our directories."""
    command = facts.effective.theirs.command
    is_ours = not facts.consul_unit.is_masked and not facts.has_other_agent and not facts.foreign
    return command is not None and not command.limit and is_ours


def _added_consul(facts: Facts) -> Iterator[Item]:
    if not is_changeable(facts) or facts.effective.theirs.faults:
        return
    host, theirs = facts.host, facts.effective.theirs
    decided = layers.decide(host, theirs)
    below, above = _flatten(decided.below.values()), _flatten(decided.above.values())
    in_effect = facts.effective.config.values if facts.effective.has_ours else {}
    for key, value in sorted(above.items()):
        name = effective.settings_key(key)
        source = host.source(name) if name in host.lines else "theirs and ours"
        yield Item("consul", f"{key} = {_shown(key, value)} ({source})", is_done=key in in_effect)
    for key, value in sorted(below.items()):
        if key not in theirs.values and key not in above:
            yield Item("consul", f"{key} = {_shown(key, value)} (built in)", is_done=key in in_effect)


def _shown(key: str, value: Any) -> str:
    """Return a value for people, without secrets."""
    return effective.shown_value(without_secrets(key, value))


def _flatten(documents: Iterable[dict[str, Any]], prefix: str = "") -> dict[str, Any]:
    """Return the values of all documents by their dotted keys."""
    values: dict[str, Any] = {}
    for document in documents:
        for name, value in document.items():
            values |= _flatten([value], f"{prefix}{name}.") if isinstance(value, dict) else {prefix + name: value}
    return values


def _added_others(facts: Facts) -> Iterator[Item]:
    host, built_in = facts.host, facts.host.built_in
    is_there = built_in.interface in facts.network.holders
    yield Item("address", f"{built_in.address} on {built_in.interface}", is_done=is_there)
    if facts.has_dnsmasq and not _dnsmasq_blocker(facts):
        text = f"answers at {built_in.address}:53, Consul's names and the others"
        yield Item("dnsmasq", text, is_done=_is_answering(facts))
    if built_in.guard:
        yield Item("guard", f"only this host and its containers reach {built_in.address}", is_done=is_there)
    unit = facts.units.get(REGISTRATOR, Unit(REGISTRATOR))
    if built_in.registrator and facts.active(DOCKER, SNAP_DOCKER) and not facts.other_registrar:
        text = "registers containers with published ports in Consul"
        yield Item("registrator", text, is_done=unit.active in RUNNING)
    if built_in.environment and not any(each.exists(host) for each in (state.API_ELSEWHERE, state.API_MOVED)):
        text = f"CONSUL_HTTP_ADDR={built_in.address}:{built_in.http_port} in /etc/environment"
        yield Item("environment", text, is_done=names.has_variable(host))


def _is_answering(facts: Facts) -> bool:
    """Return whether dnsmasq listens at our address, or at all addresses."""
    ours = facts.host.built_in.address
    return any(
        (each.address == ours and each.program in {"dnsmasq", ""})
        or (each.address in EVERYWHERE and each.program == "dnsmasq")
        for each in facts.listeners
    )


def _dnsmasq_blocker(facts: Facts) -> str:
    """Return why dnsmasq does not answer at our address whatever this package does; empty if it does."""
    override = "" if _is_answering(facts) else facts.blockers.get("command", "")
    return facts.blockers.get("off") or facts.blockers.get("port") or _holder_of_ours(facts) or override


def _holder_of_ours(facts: Facts) -> str:
    """Return who listens where dnsmasq would answer; empty if nobody does."""
    for listener in facts.listeners:
        is_ours = listener.program in {"dnsmasq", ""} and listener.unit in {"", DNSMASQ}
        if listener.address in {facts.host.built_in.address, *EVERYWHERE} and not is_ours:
            return f"{listener.program or listener.unit} listens at {listener.address}:53"
    return ""


def _unchanged_consul(facts: Facts) -> Iterator[Item]:
    theirs, unit = facts.effective.theirs, facts.consul_unit
    command = theirs.command
    if unit.is_masked:
        yield Item("consul", f"{unit.name} is masked, so Consul is not started", f"systemctl unmask {unit.name}")
    elif command is not None and command.limit:
        yield Item("consul", f"is not changed: {command.place} {command.limit}", endpoints.invitation(facts.host))
    if private_api.is_kept(facts.host, theirs) and not facts.foreign:
        yield Item("consul", f"keeps its API private: {private_api.explain(facts.host, theirs)}")
    if facts.has_other_agent and not facts.foreign:
        text = f"another unit runs Consul, so {unit.name} is not started beside it ({OTHER_AGENT})"
        yield Item("consul", text, f"to use {unit.name} instead, remove that file, then: {APPLY}")
    for process in facts.foreign:
        text = f"the agent in {process.shown} is not changed: another unit than {unit.name} runs it"
        yield Item("consul", text, endpoints.invitation(facts.host))
    if command is None or not command.problem:
        for fault in theirs.faults:
            yield Item("consul", f"keeps all its values, because {fault}", f"fix that file, then: {APPLY}")
    if facts.processes and not facts.agent.status and not theirs.faults:
        # A Consul that hangs must not be taken for one that is stopped.
        yield Item("consul", "its API does not answer, so its role is not known", f"journalctl -u {unit.name}")


def _unchanged_others(facts: Facts) -> Iterator[Item]:
    if not facts.has_dnsmasq:
        yield Item("dnsmasq", "is not installed", "install dnsmasq; it then starts by itself")
    ours = facts.host.built_in.address
    if blocker := _dnsmasq_blocker(facts):
        text = f"does not answer at {ours}:53: {blocker}"
        yield Item("dnsmasq", text, "consul-docker-host check reports how to change that")
    if upstream_fallback.are_used(facts.host):
        text = "the site's name servers answer Consul's names until this host has joined"
        remedy = "" if facts.effective.get("retry_join") else f"{SET} RETRY_JOIN=SERVER"
        yield Item("dnsmasq", text, remedy)
    if facts.is_resolver_blocked:
        remedy = names.unfit_remedy(facts.host, facts.blockers)
        yield Item("resolver", facts.resolver, "consul-docker-host check" if remedy.startswith("fix ") else remedy)
    if facts.other_registrar and facts.host.built_in.registrator:
        text = f"{facts.other_registrar} registers this host's containers, so ours is not started beside it"
        yield Item("registrator", text, _registrator_remedy(facts.other_registrar))
    for listener in facts.listeners:
        if listener.program not in {"dnsmasq", ""} and listener.address != ours:
            yield Item("port 53", f"{listener.program} keeps {listener.address}")
    if conflicting := conflict(ours, facts.network):
        yield Item("address", conflicting.text, conflicting.remedy)
    allowed = [f"'{each}'" if "*" in each else each for each in facts.host.values["BRIDGES"].split()]
    for name in facts.blocked:
        yield Item("bridges", f"{name} is not let in", f"{SET} BRIDGES={','.join((*allowed, name))}")


def _registrator_remedy(other: str) -> str:
    if other == "nomad":
        return f"to register the others as well, remove {OTHER_REGISTRAR}, then: systemctl start {REGISTRATOR}"
    return f"to use ours, end that one, then: {APPLY}"
