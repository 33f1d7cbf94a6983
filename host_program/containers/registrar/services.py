"""The command "services": which container is published as what, where and how healthy, and what is not, and why."""

from __future__ import annotations

import contextlib
from collections.abc import Collection, Iterator

from host_program.consul import access, api
from host_program.consul.admin.instances import AT_ONCE, Reader, output_of
from host_program.containers.registrar import UnansweredError, engine, forget, options, routes
from host_program.containers.registrar.catalogue import Catalogue, Synced
from host_program.containers.registrar.contract import Service, fold
from host_program.containers.registrar.main import Registrar, left_out, wanted
from host_program.settings import SET, Host
from host_program.system.http import with_port
from host_program.system.output import Failure, say, say_json, say_table, shorten
from host_program.system.threads import for_each

PROJECT = "docker-project"
SECONDS = 2.0
HEADINGS = ("CONTAINER", "SERVICE", "ADDRESS", "HEALTH", "CONSUL", "ID")
REGISTERED, MISSING, UNSYNCED, HIDDEN, UNVERIFIED = "registered", "missing", "agent only", "not in DNS", "unverified"
NOTES = {
    MISSING: "the agent does not have the service; see consul-docker-host check",
    UNSYNCED: "the agent has the service, but the catalog and DNS do not; see consul-docker-host check",
    UNVERIFIED: "the agent has the service, but the catalog cannot be read: no server answers, or no token of this "
    "host may read the node and the service",
}
STOPPED = "Docker is stopped, so no container is published"
IMAGE = (
    "with REGISTRATOR_ENGINE=image, Registrator publishes every variable SERVICE_* as metadata, also a secret, and "
    "ignores TAG_LABELS; the lines above compare Consul with what the engine native would register"
)


def describe_shared_names(host: Host, services: Collection[Service]) -> Iterator[str]:
    """Yield a line for each name that a container here has by default, and that another project has on any host."""
    projects: dict[str, set[str]] = {fold(each.name): set() for each in services if _is_by_default(each)}
    for service in services:
        if PROJECT in service.meta and fold(service.name) in projects:
            projects[fold(service.name)].add(service.meta[PROJECT])
    reader = Reader(host, SECONDS)

    def add_others(name: str) -> None:
        # A catalogue that cannot be read has a note of its own.
        with contextlib.suppress(Failure, KeyError, TypeError, AttributeError):
            projects[name] = projects[name] | {
                each.meta[PROJECT] for each in reader.named(name) if PROJECT in each.meta
            }

    for_each(add_others, list(projects), at_once=AT_ONCE, seconds=2 * SECONDS)
    options = f"{host.values['REGISTRATOR_OPTIONS']} -name-from project-service".strip()
    for name, owners in sorted(projects.items()):
        if len(owners) > 1:
            yield (
                f"{name} is the name of containers of several projects ({shorten(', '.join(sorted(owners)))}), so a "
                f"look-up may get any of them; set SERVICE_NAME, or: {SET} REGISTRATOR_OPTIONS='{options}'"
            )


def _is_by_default(service: Service) -> bool:
    return PROJECT in service.meta and not service.is_named


def main(host: Host, *, is_json: bool) -> int:
    """Print the services of this host's containers; change nothing."""
    if engine.is_stopped(host):
        left = shorten(" ".join(forget.registered(host, forget.token_of(host), api.find(host), is_required=True)))
        raise Failure(f"Docker is stopped, and Consul still has: {left}" if left else STOPPED)
    registrar = Registrar(host, is_report=True)
    try:
        registrar.look({}, is_everything=True)
    except UnansweredError as error:
        raise Failure(f"{error}; see consul-docker-host check") from None
    services, catalogue = wanted(registrar.seen), registrar.catalogue
    synced = catalogue.read_synced()
    published = [
        (seen.name, service, _state(service, catalogue, synced))
        for seen in sorted(registrar.seen.values(), key=lambda each: each.name)
        for service in seen.published.services
        if services.get(service.ident) is service
    ]
    rows = [
        {
            "container": name,
            "service": service.name,
            "address": with_port(service.address, service.port),
            "health": service.health,
            "is_registered": state not in {MISSING, UNSYNCED},
            "id": service.ident,
            "state": state,
            "status": synced.status(service, catalogue.status(service)),
        }
        for name, service, state in published
    ]
    conflicts = [
        (name, f"{service.name} is not published: {catalogue.conflict(service)}")
        for name, service, _ in published
        if catalogue.conflict(service)
    ]
    off, unread = [], []
    try:
        off = routes.faults(host, [(name, service) for name, service, state in published if state == REGISTERED])
    except routes.IncompleteError as error:
        unread = [str(error)]
    reasons = [{"container": name, "reason": why} for name, why in (*left_out(registrar.seen), *conflicts, *off)]
    ghosts = sorted({*catalogue.services, *synced.entries}.difference(services))
    notes = [f"{state}: {note}" for state, note in NOTES.items() if any(row["state"] == state for row in rows)]
    notes += unread
    failing = ((name, each, catalogue.worst_check(each)) for name, each, state in published if state == HIDDEN)
    notes += [
        f"{name}: {each.name} is not in DNS: {shorten(str(check.get('Name')))}: "
        + (shorten(output_of(check)) or "has not passed yet")
        for name, each, check in failing
        if check.get("Status") in synced.hiding
    ]
    notes += [
        f"{name}: {service.name} is published, but the container {service.closed}"
        for name, service, _ in published
        if service.closed
    ]
    if fault := access.ttl_fault(host):
        with_ttl = ((name, each) for name, each, _ in published if any("TTL" in check for check in each.checks))
        notes += [f"{name}: {each.name} has a TTL check, and {fault}" for name, each in with_ttl]
    is_native = host.values["REGISTRATOR_ENGINE"] == "native"
    notes += [*options.faults(host), *options.differences(host)] if is_native else [IMAGE]
    notes += describe_shared_names(host, services.values())
    if is_json:
        say_json(
            {"version": 1, "services": rows, "not_published": reasons, "without_container": ghosts, "notes": notes}
        )
        return 0
    lines: list[tuple[str, ...]] = [HEADINGS]
    for row in rows:
        cells = row["container"], row["service"], row["address"], row["status"] or row["health"] or "-", row["state"]
        lines.append(tuple(map(str, (*cells, row["id"]))))
    say_table(lines)
    say(*(shorten(f"{each['container']}: {each['reason']}") for each in reasons))
    say(*(f"{ident} is in Consul, but has no container" for ident in ghosts), *notes)
    return 0


def _state(service: Service, catalogue: Catalogue, synced: Synced) -> str:
    """Return how far a service has come on its way into DNS."""
    if not catalogue.lists(service):
        return MISSING
    is_synced = synced.has(service)
    if is_synced is False:
        return UNSYNCED
    if not service.has_dns_name or synced.status(service, catalogue.status(service)) in synced.hiding:
        return HIDDEN
    return REGISTERED if is_synced else UNVERIFIED
