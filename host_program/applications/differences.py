"""Find how a host differs from a new one with the same package and secrets, where an update cannot change that."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator
from typing import Any

from host_program.applications import edits, env_file, memory, serving, variables
from host_program.applications.compose import Config
from host_program.applications.project import Application, Difference
from host_program.containers.registrar import engine, held
from host_program.system.files import read_text
from host_program.system.output import PROGRAM

NETWORK_FLAGS = {"internal": "Internal", "attachable": "Attachable", "enable_ipv6": "EnableIPv6"}
POOL_KEYS = {"subnet": "Subnet", "gateway": "Gateway", "ip_range": "IPRange"}
# How the kernel marks a mount whose file has been deleted or replaced: proc_pid_mountinfo(5).
DELETED = "//deleted"
# Releases up to 0.7.0 have stored an edit that their last update found, and that may have been undone since.
_STORED_EDIT = ", which was changed on this host"


def of_definitions(application: Application, config: Config, options: Collection[str]) -> Iterator[Difference]:
    """Yield the volumes and networks that Docker has with another definition; ``options`` are those of networks.

    ``config`` is the result of `mounts.as_run`.
    """
    stop, again = f"systemctl stop {application.unit}", f"{PROGRAM} apply"
    for kind in ("volume", "network"):
        for wanted in (config.get(f"{kind}s") or {}).values():
            name = wanted["name"]
            found = None if wanted.get("external") else engine.look_up(application.host, f"/{kind}s/{name}")
            pairs = (
                (_of_volume(wanted, found) if kind == "volume" else _of_network(wanted, found, options))
                if found
                else {}
            )
            # An option may be a password, so only the key is named.
            if not (keys := ", ".join(key for key, (new, old) in pairs.items() if new != old)):
                continue
            remedy = f"to create it again: {stop} && docker network rm {name} && {again}"
            if kind == "volume":
                remedy = "restore its definition in the package, or give the volume another name there"
            yield Difference(f"the {kind} {name} differs from the Compose file in {keys}", remedy)


def _pairs(given: dict[str, Any] | None) -> dict[str, str]:
    return {key: str(value) for key, value in (given or {}).items() if not key.startswith("com.docker.compose.")}


def _of_volume(wanted: Config, found: Config) -> dict[str, tuple[object, object]]:
    return {
        "driver": ((wanted.get("driver") or "local").removesuffix(":latest"), found["Driver"].removesuffix(":latest")),
        "driver_opts": (_pairs(wanted.get("driver_opts")), _pairs(found.get("Options"))),
        "labels": (_pairs(wanted.get("labels")), _pairs(found.get("Labels"))),
    }


def _of_network(wanted: Config, found: Config, options: Collection[str]) -> dict[str, tuple[object, object]]:
    pools = [
        {name: each[key] for key, name in POOL_KEYS.items() if each.get(key)}
        for each in (wanted.get("ipam") or {}).get("config") or ()
    ]
    has = found["IPAM"].get("Config") or ()
    # Docker's daemon may add options, IPv6 and addresses by itself.
    flags = {key: name for key, name in NETWORK_FLAGS.items() if key != "enable_ipv6" or key in wanted}
    actual = {key: value for key, value in _pairs(found.get("Options")).items() if key in options}
    return {
        "driver": (wanted.get("driver") or found["Driver"], found["Driver"]),
        "driver_opts": (_pairs(wanted.get("driver_opts")), actual),
        "labels": (_pairs(wanted.get("labels")), _pairs(found.get("Labels"))),
        "ipam": (pools, [pool for pool in pools if any(pool.items() <= each.items() for each in has)]),
        **{key: (bool(wanted.get(key)), bool(found.get(name))) for key, name in flags.items()},
    }


def of_variables(application: Application) -> Iterator[Difference]:
    """Yield the variables in the secrets file that plain Compose would obey, and the unit does not."""
    given = {each.name: each.value for each in env_file.entries(read_text(application.host.path(application.secrets)))}
    remedies = {
        "COMPOSE_FILE": "name further files with include: in the Compose file",
        "COMPOSE_PROJECT_NAME": f"its project and volumes are named after the application, {application.name}",
    }
    for name, remedy in remedies.items():
        if given.get(name) not in {None, "", application.name}:
            again = f"remove that line, then: {PROGRAM} apply"
            yield Difference(f"ignores {name} in {application.secrets}", f"{remedy}; {again}")


def current(application: Application, *, is_serving: bool = True) -> list[Difference]:
    """Return what the unit has found and is still so, then what has happened to the containers since."""
    stored, record = memory.read(application), application.record()
    found = [each for each in stored.differences if not each.path or os.path.lexists(each.path)]
    found = [each for each in found if not each.text.endswith(_STORED_EDIT)]
    if variables.is_public(application):
        found.append(Difference(f"every user can read {application.secrets}", f"chmod 0600 {application.secrets}"))
    containers = serving.containers(application)
    found += of_files(application, containers)
    present = {serving.label(each, held.SERVICE) for each in containers}
    for name, service in record.services.items() if record and is_serving else ():
        if service.is_job and service.replicas and name not in {*present, *stored.finished_jobs}:
            text = f"the container of {name} is gone, so it is not known whether it has succeeded"
            found.append(Difference(text, f"to run it again: systemctl restart {application.unit}"))
    return found


def of_files(application: Application, containers: list[serving.Container]) -> Iterator[Difference]:
    """Yield the edits of the package's files, and the other mounted files that a container has not got."""
    replaced = {serving.name_of(each): _replaced_sources(application, each) for each in containers}
    comparison = edits.Comparison(application, containers, {path for paths in replaced.values() for path in paths})
    yield from comparison.differences()
    for name, sources in replaced.items():
        # A restart would give the container the edit.
        for source in (each for each in sources if not comparison.has_edit_in(each)):
            text = f"{name} still has the former {source}, which was replaced after its start"
            yield Difference(text, f"docker restart {name}")


def _replaced_sources(application: Application, container: serving.Container) -> list[str]:
    table = read_text(application.host.path(f"/proc/{container['State']['Pid']}/mountinfo"))
    targets = {fields[4] for fields in map(str.split, table.splitlines()) if fields[3].endswith(DELETED)}
    return [each["Source"] for each in container.get("Mounts") or () if each["Destination"] in targets]
