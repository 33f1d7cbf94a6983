"""Say what is found on a host, what the package adds to it, and what it does not change and why."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from host_program import state
from host_program.consul import missing, private_api
from host_program.consul.config import effective, endpoints
from host_program.consul.config.redact import without_secrets
from host_program.consul.rendering import layers, upstream_fallback
from host_program.health.probes import names
from host_program.health.probes.network import find_conflict
from host_program.health.survey import ENGINES, FIREWALLS, Survey
from host_program.settings import APPLY, SET
from host_program.system.process import have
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
    missing: tuple[Item, ...]


def make(survey: Survey) -> Adoption:
    """Decide what is added and what is not changed."""
    return Adoption(
        found=(*_found_consul(survey), *_found_dns(survey), *_found_network(survey)),
        added=(*_added_consul(survey), *_added_others(survey)),
        unchanged=(*_unchanged_consul(survey), *_unchanged_others(survey)),
        missing=tuple(Item(*each) for each in missing.programs(survey.host)),
    )


def _found_consul(survey: Survey) -> Iterator[Item]:
    command, unit = survey.effective.theirs.command, survey.consul_unit
    if unit.is_masked:
        yield Item("consul", f"{unit.name} is masked")
    elif command is None:
        yield Item("consul", f"there is no {unit.name}")
    elif unit.is_known and unit.active not in RUNNING:
        yield Item("consul", f"{unit.name} is {unit.active}, and would run: {command.shown} ({command.place})")
    else:
        yield Item("consul", f"{unit.name} starts {command.shown} ({command.place})")
    for process in survey.processes:
        if process.unit != unit.name:
            yield Item("consul", f"an agent runs in {process.shown}")
    yield Item("consul", _state(survey))
    theirs = survey.effective.theirs
    for key in TELLING:
        if key in theirs.values:
            yield Item("consul", effective.assignment(key, theirs.values[key]))
    for fault in theirs.faults:
        if command is None or not command.problem:
            yield Item("consul", f"not read: {fault}")


def _state(survey: Survey) -> str:
    agent = survey.agent
    if agent.is_ok:
        name, datacenter = agent.text("Config", "NodeName"), agent.text("Config", "Datacenter")
        leader = f"leader {survey.leader}" if survey.leader else "no leader known"
        return f"runs as {name}, {survey.role} in {datacenter}, {leader}"
    if agent.status:
        return "runs; it requires a token for more (ACL)"
    if survey.processes:
        return "runs, but its API does not answer"
    return "not running" if survey.consul_unit.is_missing else survey.consul_unit.active or "not running"


def _found_dns(survey: Survey) -> Iterator[Item]:
    for listener in survey.listeners:
        owner = listener.program or "a program that only root can see"
        unit = f" ({listener.unit})" if listener.unit else ""
        yield Item("port 53", f"{listener.address} is held by {owner}{unit}")
    if not survey.listeners:
        yield Item("port 53", "nothing listens")
    if survey.resolver:
        yield Item("resolver", survey.resolver)
    yield Item("upstreams", " ".join(survey.upstreams) or "none is known")


def _found_network(survey: Survey) -> Iterator[Item]:
    firewalls = " ".join(name.removesuffix(".service") for name in survey.active(*FIREWALLS))
    yield Item("firewalls", firewalls or "none is active")
    engines = survey.active(*ENGINES)
    podman = ["podman"] if have("podman") and "podman.socket" not in engines else []
    yield Item("engines", " ".join([*engines, *podman]) or "none runs")
    yield Item("bridges", " ".join(survey.bridges) or "there is none")


def _is_changeable(survey: Survey) -> bool:
    """Return whether Consul's command line can get our directories."""
    command = survey.effective.theirs.command
    is_ours = not survey.consul_unit.is_masked and not state.OTHER_AGENT.exists(survey.host) and not survey.foreign
    return command is not None and not command.limit and is_ours


def _added_consul(survey: Survey) -> Iterator[Item]:
    if not _is_changeable(survey) or survey.effective.theirs.faults:
        return
    host, theirs = survey.host, survey.effective.theirs
    decided = layers.decide(host, theirs)
    below, above = _flatten(decided.below.values()), _flatten(decided.above.values())
    in_effect = survey.effective.config.values if survey.effective.has_ours else {}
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


def _added_others(survey: Survey) -> Iterator[Item]:
    host, built_in = survey.host, survey.host.built_in
    is_there = built_in.interface in survey.network.holders
    yield Item("address", f"{built_in.address} on {built_in.interface}", is_done=is_there)
    if have("dnsmasq") and not _dnsmasq_blocker(survey):
        text = f"answers at {built_in.address}:53, Consul's names and the others"
        yield Item("dnsmasq", text, is_done=_is_answering(survey))
    if built_in.guard:
        yield Item("guard", f"only this host and its containers reach {built_in.address}", is_done=is_there)
    unit = survey.units.get(REGISTRATOR, Unit(REGISTRATOR))
    if built_in.registrator and survey.active(DOCKER, SNAP_DOCKER) and not survey.other_registrar:
        text = "registers containers with published ports in Consul"
        yield Item("registrator", text, is_done=unit.active in RUNNING)
    if built_in.environment and not any(each.exists(host) for each in (state.API_ELSEWHERE, state.API_MOVED)):
        text = f"CONSUL_HTTP_ADDR={built_in.address}:{built_in.http_port} in /etc/environment"
        yield Item("environment", text, is_done=names.has_variable(host))


def _is_answering(survey: Survey) -> bool:
    """Return whether dnsmasq listens at our address, or at all addresses."""
    ours = survey.host.built_in.address
    return any(
        (each.address == ours and each.program in {"dnsmasq", ""})
        or (each.address in EVERYWHERE and each.program == "dnsmasq")
        for each in survey.listeners
    )


def _dnsmasq_blocker(survey: Survey) -> str:
    """Return why dnsmasq does not answer at our address whatever this package does; empty if it does."""
    override = "" if _is_answering(survey) else survey.blockers.get("command", "")
    return survey.blockers.get("off") or survey.blockers.get("port") or _holder_of_ours(survey) or override


def _holder_of_ours(survey: Survey) -> str:
    """Return who listens where dnsmasq would answer; empty if nobody does."""
    for listener in survey.listeners:
        is_ours = listener.program in {"dnsmasq", ""} and listener.unit in {"", DNSMASQ}
        if listener.address in {survey.host.built_in.address, *EVERYWHERE} and not is_ours:
            return f"{listener.program or listener.unit} listens at {listener.address}:53"
    return ""


def _unchanged_consul(survey: Survey) -> Iterator[Item]:
    theirs, unit = survey.effective.theirs, survey.consul_unit
    command = theirs.command
    if unit.is_masked:
        yield Item("consul", f"{unit.name} is masked, so Consul is not started", f"systemctl unmask {unit.name}")
    elif command is not None and command.limit:
        yield Item("consul", f"is not changed: {command.place} {command.limit}", endpoints.invitation(survey.host))
    if private_api.is_kept(survey.host, theirs) and not survey.foreign:
        yield Item("consul", f"keeps its API private: {private_api.explain(survey.host, theirs)}")
    if state.OTHER_AGENT.exists(survey.host) and not survey.foreign:
        text = f"another unit runs Consul, so {unit.name} is not started beside it ({state.OTHER_AGENT})"
        yield Item("consul", text, f"to use {unit.name} instead, remove that file, then: {APPLY}")
    for process in survey.foreign:
        text = f"the agent in {process.shown} is not changed: another unit than {unit.name} runs it"
        yield Item("consul", text, endpoints.invitation(survey.host))
    if command is None or not command.problem:
        for fault in theirs.faults:
            yield Item("consul", f"keeps all its values, because {fault}", f"fix that file, then: {APPLY}")
    if survey.processes and not survey.agent.status and not theirs.faults:
        # A Consul that hangs must not be taken for one that is stopped.
        yield Item("consul", "its API does not answer, so its role is not known", f"journalctl -u {unit.name}")


def _unchanged_others(survey: Survey) -> Iterator[Item]:
    if not have("dnsmasq"):
        yield Item("dnsmasq", "is not installed", "install dnsmasq; it then starts by itself")
    ours = survey.host.built_in.address
    if blocker := _dnsmasq_blocker(survey):
        text = f"does not answer at {ours}:53: {blocker}"
        yield Item("dnsmasq", text, "consul-docker-host check reports how to change that")
    if upstream_fallback.are_used(survey.host):
        text = "the site's name servers answer Consul's names until this host has joined"
        remedy = "" if survey.effective.get("retry_join") else f"{SET} RETRY_JOIN=SERVER"
        yield Item("dnsmasq", text, remedy)
    if survey.is_resolver_blocked:
        remedy = names.unfit_remedy(survey.host, survey.blockers)
        yield Item("resolver", survey.resolver, "consul-docker-host check" if remedy.startswith("fix ") else remedy)
    if survey.other_registrar and survey.host.built_in.registrator:
        text = f"{survey.other_registrar} registers this host's containers, so ours is not started beside it"
        yield Item("registrator", text, _registrator_remedy(survey.other_registrar))
    for listener in survey.listeners:
        if listener.program not in {"dnsmasq", ""} and listener.address != ours:
            yield Item("port 53", f"{listener.program} keeps {listener.address}")
    if conflicting := find_conflict(ours, survey.network):
        yield Item("address", conflicting.text, conflicting.remedy)
    allowed = [f"'{each}'" if "*" in each else each for each in survey.host.values["BRIDGES"].split()]
    for name in survey.blocked:
        yield Item("bridges", f"{name} is not let in", f"{SET} BRIDGES={','.join((*allowed, name))}")


def _registrator_remedy(other: str) -> str:
    if other == "nomad":
        return f"to register the others as well, remove {state.OTHER_REGISTRAR}, then: systemctl start {REGISTRATOR}"
    return f"to use ours, end that one, then: {APPLY}"
