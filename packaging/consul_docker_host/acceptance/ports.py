"""Find out whether the published ports of an application are reached by name from the other host."""

import json
from collections.abc import Iterator
from typing import Any, NamedTuple

from consul_docker_host.acceptance import applications, provision
from consul_docker_host.acceptance.host import DIG, InstalledHost, members, records
from consul_docker_host.core.workspace import PROJECT
lazy from host_program.containers.registrar import contract, keys

CONNECT = """
import socket, sys
try:
    socket.create_connection((sys.argv[1], sys.argv[2]), 5)
except OSError as error:
    sys.exit(error.strerror or str(error))
"""
NAME_SECONDS = 15.0


class Verdict(NamedTuple):
    """What has become of a port: "reached", "untested" or "failed"."""

    outcome: str
    text: str


def verdicts(host: InstalledHost, name: str) -> Iterator[Verdict]:
    """Yield a verdict for each TCP port that an application publishes on this host."""
    is_enabled = host.settings["registrator"]["enabled"]
    listed = json.loads(host.output([PROJECT, "services", "--json"])) if is_enabled else {}
    for container in applications.containers(host, name):
        own = container["Name"][1:]
        rows = [row for row in listed.get("services", ()) if row["container"] == own and ":udp" not in row["id"]]
        reasons = "; ".join(each["reason"] for each in listed.get("not_published", ()) if each["container"] == own)
        inner: dict[int, int] = {}
        for port, outside in _published(container).items():
            inner |= dict.fromkeys(outside, port)
            common, special = keys.for_port(keys.read_settings(container), port, "tcp")
            if any(_port_of(row) in outside or (not _is_at(host, row) and _port_of(row) == port) for row in rows):
                continue
            if not is_enabled or (common | special).get("ignore") or not reasons:
                why = "SERVICE_IGNORE is set" if (common | special).get("ignore") else "the registrar leaves it out"
                yield Verdict("untested", f"port {port} of {own} has no name: {why}")
            else:
                remedy = f"if that is intended, give it the label SERVICE_{port}_IGNORE=1"
                yield Verdict("failed", f"port {port} of {own} gets no name: {reasons}; {remedy}")
        for row in rows:
            yield _reach(host, container, row, inner.get(_port_of(row), 0), reasons)


def _published(container: dict[str, Any]) -> dict[int, set[int]]:
    """Return the host's ports by the container's."""
    ports = (container["NetworkSettings"]["Ports"] or {}).items()
    return {int(key[:-4]): {int(each["HostPort"]) for each in at} for key, at in ports if at and key.endswith("/tcp")}


def _port_of(row: dict[str, Any]) -> int:
    return int(row["address"].rpartition(":")[2])


def _is_at(host: InstalledHost, row: dict[str, Any]) -> bool:
    return bool(row["address"].rpartition(":")[0] == provision.address_of(host))


def _reach(host: InstalledHost, container: dict[str, Any], row: dict[str, Any], inner: int, reasons: str) -> Verdict:
    name, address = f"{row['service']}.service.{host.subject.consul['domain']}", provision.address_of(host)
    port = _port_of(row)
    other = next((each for each in members(host) if each.role != host.role), host)
    if not contract.DNS_LABEL.fullmatch(row["service"]):
        return Verdict("failed", f"port {inner or port} of {row['container']} gets no name: {reasons}")
    if not _is_at(host, row):
        return Verdict("untested", f"{name} is at {row['address']}, to which the other test host has no route")

    def is_named() -> bool:
        answer = records(other.in_container([*DIG, name, "A", name, "SRV"], check=False))
        if address not in answer or [str(port)] not in (line.split()[2:3] for line in answer):
            raise AssertionError(f"expected {address} and port {port}, but got: {'; '.join(answer) or 'no record'}")
        return True

    try:
        provision.eventually(other, is_named, f"{name} resolves in a container", NAME_SECONDS)
    except AssertionError as error:
        return Verdict("failed", f"{error} {reasons}".strip())
    done = other.in_container(["python3", "-c", CONNECT, address, str(port)], check=False)
    networks = container["NetworkSettings"]["Networks"].values()
    behind = next((each["IPAddress"] for each in networks if each["IPAddress"]), "")
    if inner and behind and not done.returncode:
        # Docker's proxy accepts a connection even if nothing listens behind it.
        done = host.run(["python3", "-c", CONNECT, behind, str(inner)], check=False)
    if done.returncode:
        remedy = f"the program must listen at 0.0.0.0:{inner or port}"
        return Verdict("failed", f"{name}:{port} is not reached from the {other.name}: {done.stderr.strip()}; {remedy}")
    return Verdict("reached", name)
