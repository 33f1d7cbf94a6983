"""Check the item "registrator": containers with published ports are registered in Consul."""

from __future__ import annotations

import re
from collections.abc import Iterator

from host_program import state
from host_program.consul.api import Answer
from host_program.health.checks import reasons
from host_program.health.facts import Facts
from host_program.health.finding import Finding, broken, ok, starting, warn
from host_program.health.probes.docker import SECONDS
from host_program.health.probes.node import SYNC_SECONDS
from host_program.health.probes.published import Published
from host_program.settings import APPLY, SET
from host_program.system import systemd
from host_program.system.docker import REGISTRATOR_CONTAINER, has_image
from host_program.system.output import shorten
from host_program.system.process_table import has_podman_containers

# Registrator's IDs have the form HOST:NAME:PORT.
ITS_ID = re.compile(r"^[^:]+:[^:]+:[0-9]+")
LOCAL_PORT = re.compile(r"(?:^| )127\.[0-9.]*:")
POLICY = "/usr/share/consul-docker-host/policies/registrator.hcl"
AGENT_POLICY = "/usr/share/consul-docker-host/policies/agent.hcl"
# The registrar looks at everything more often than this.
LOOK_SECONDS = 15
OPEN_PORT = re.compile(r"(?:^| )(?:0\.0\.0\.0|\[::\]):")


def check(facts: Facts) -> Iterator[Finding]:
    """Check it and its services; if Docker does not answer, the item "docker" reports it."""
    if facts.published and facts.published.dead and facts.docker_unit.active in {"inactive", "failed"}:
        names = shorten(" ".join(facts.published.dead))
        yield broken(f"Docker is stopped, but its containers are still in DNS: {names}", "consul-docker-host forget")
    else:
        yield from _registrar(facts)


def _registrar(facts: Facts) -> Iterator[Finding]:
    is_native = facts.host.values["REGISTRATOR_ENGINE"] == "native"
    is_active = is_native and facts.unit(systemd.REGISTRATOR).is_running
    if not facts.host.built_in.registrator or not (facts.docker.is_answering or is_active):
        return
    containers = facts.docker.containers
    lacks_container = not is_native and all(each.name != REGISTRATOR_CONTAINER for each in containers)
    lost = sorted({shorten(each.text("Service")) for each in facts.consul.agent.services if _is_lost(each)})
    local = [each.name for each in containers if LOCAL_PORT.search(each.ports) and not OPEN_PORT.search(each.ports)]
    if state.OTHER_REGISTRAR.exists(facts.host):
        yield _left(facts)
    elif is_native and not is_active:
        yield _stopped(facts)
    elif lacks_container and facts.docker_unit.name == systemd.SNAP_DOCKER:
        yield warn(
            "does not run with Docker's snap, whose command no unit with a sandbox can call: "
            "containers are not registered",
            "install docker.io or docker-ce in place of the snap",
        )
    elif lacks_container:
        yield _missing(facts)
    elif any(each.name == "registrator" for each in facts.docker.other_registrars):
        yield warn(
            f"another Registrator registers the same containers: {facts.docker.other_registrars[0].shown}",
            f"end that one; or, to keep it in place of ours: systemctl restart {systemd.REGISTRATOR}",
        )
    elif lost:
        yield broken(f"registered at 127.x, which other hosts cannot reach: {' '.join(lost)}", _lost_remedy(facts))
    elif is_native:
        yield _compared(facts)
    elif local:
        yield warn(
            f"published only on 127.0.0.1, which other hosts cannot reach: {' '.join(local)}",
            "start them with -e SERVICE_IGNORE=1",
        )
    else:
        yield _heard(facts)


def _stopped(facts: Facts) -> Finding:
    """Return why the registrar does not run; masking it is the documented way to switch it off."""
    if facts.unit(systemd.REGISTRATOR).is_masked:
        return ok(f"is switched off: {systemd.REGISTRATOR} is masked")
    return reasons.stopped(facts, systemd.REGISTRATOR)


def _heard(facts: Facts) -> Finding:
    """Return whether Registrator's image still hears of containers."""
    if not facts.published or not facts.published.missed:
        return ok("runs")
    names = shorten(" ".join(facts.published.missed))
    return warn(f"Registrator has not registered in time: {names}", f"systemctl restart {systemd.REGISTRATOR}")


def _compared(facts: Facts) -> Finding:
    """Return whether the catalogue is equal to the containers, where the package's own program registers them."""
    published = facts.published
    # Other items report a Consul that does not answer.
    if published is None or not facts.consul.agent.is_answering:
        return ok("runs")
    if published.is_refused:
        remedy = f"{SET} REGISTRATOR_TOKEN_FILE=FILE (a token of the policy {POLICY})"
        return warn(f"{published.fault}: containers are not registered", remedy)
    if published.fault and not facts.docker.is_answering:
        # The item "docker" reports a Docker that is stopped, and a host may have Podman for other purposes.
        return ok(f"waits: {published.fault}")
    if published.fault:
        return warn(f"the catalog cannot be compared: {published.fault}", 'fix "consul" and "docker" first')
    if published.wrong and facts.consul_unit.is_younger_than(LOOK_SECONDS):
        return starting("Consul has just started, and the registrar has not compared the services yet")
    return _differing(facts, published) or _equal(facts, published)


def _differing(facts: Facts, published: Published) -> Finding | None:
    """Return what the agent or the cluster's catalogue has otherwise than the containers; None if nothing."""
    if published.options:
        return warn(shorten(published.options[0]), f"correct or remove it: {SET} REGISTRATOR_OPTIONS=OPTIONS")
    if published.wrong:
        right = max(published.total - len(published.wrong), 0)
        text = f"{right} of {published.total} services are right in Consul, not these: "
        return warn(text + shorten(" ".join(published.wrong)), f"journalctl -u {systemd.REGISTRATOR} has the reasons")
    if not published.unsynced and not published.stale:
        return None
    if facts.consul_unit.is_younger_than(SYNC_SECONDS):
        return starting("Consul has just started, and has not written the containers' services into the catalog yet")
    if published.unsynced:
        return warn(
            f"the agent has services that the catalog and DNS lack: {shorten(' '.join(published.unsynced))}",
            f"with ACLs: {SET} REGISTRATOR_TOKEN_FILE=FILE (a token of the policy {POLICY}); "
            f"then: systemctl restart {systemd.REGISTRATOR}",
        )
    return warn(
        f"the catalog and DNS have services whose containers have ended: {shorten(' '.join(published.stale))}",
        f"with ACLs: {SET} AGENT_TOKEN_FILE=FILE (a token of the policy {AGENT_POLICY}); "
        "the agent removes them at its next sync",
    )


def _equal(facts: Facts, published: Published) -> Finding:
    """Return the finding that all services are there, with what is not published or not known."""
    total = published.total
    parts = [f"{total} of {total} services are in Consul" if total else "no container has services"]
    if published.hidden:
        parts.append(f"{published.hidden} not in DNS, because of a critical check or a maintenance")
    if published.unverified:
        parts.append(f"{published.unverified} seen only at the agent, because the catalog cannot be read")
    if published.left_out:
        parts.append(f"{published.left_out} ports or settings left out: consul-docker-host services")
    if facts.docker.is_answering and not facts.docker.engine.is_podman and has_podman_containers(facts.host):
        parts.append("those of Podman are not registered beside Docker's")
    return ok("; ".join(parts))


def _left(facts: Facts) -> Finding:
    """Return whether the program that registered containers before this package still runs."""
    others = facts.docker.other_registrars
    if not others:
        return warn("is not started: another program registered the containers, and has ended since", APPLY)
    return ok(f"is not started: {others[0].name} registers the containers ({others[0].shown})")


def _is_lost(service: Answer) -> bool:
    ident, address = service.text("ID"), service.text("Address")
    # The service that carries the labels of Traefik's own container is there on purpose.
    return ITS_ID.search(ident) is not None and address.startswith("127.") and not ident.endswith(":labels")


def _missing(facts: Facts) -> Finding:
    unit, image = facts.unit(systemd.REGISTRATOR), facts.host.values["REGISTRATOR_IMAGE"]
    if unit.is_masked or unit.is_stopped or has_image(image, seconds=SECONDS) is not False:
        return _stopped(facts)
    return broken(
        f"its image is not on this host: {image}, which REGISTRATOR_IMAGE= names",
        f"docker pull {image} && systemctl restart {systemd.REGISTRATOR}",
    )


def _lost_remedy(facts: Facts) -> str:
    if (facts.host.fixed_address or facts.consul.agent.advertised).startswith("127."):
        return f"{SET} HOST_IP=ADDRESS (this host's own)"
    return f"stop the other Registrator, which registered it, then: systemctl restart {systemd.REGISTRATOR}"
