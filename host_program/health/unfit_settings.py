"""Find the settings whose value is well-formed, but names something that this host lacks. Consul starts regardless."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import NamedTuple

from host_program.consul import advertise
from host_program.settings import SET, Host


class Unfit(NamedTuple):
    """What is wrong, with the place, the key and the value; and the remedy."""

    reason: str
    remedy: str


def find(host: Host) -> Iterator[Unfit]:
    """Yield each such setting."""
    for address in host.values["DNS_LISTEN"].split():
        if address != "all" and not advertise.can_listen(address):
            own = advertise.describe_addresses(host, address)
            reason = f"{address} is not an address of this host, which has {own}"
            yield _describe(host, "DNS_LISTEN", reason, f"add that address; or: {SET} DNS_LISTEN=ADDRESSES")
    if path := host.values["METRICS_FILE"]:
        yield from _of_metrics(host, path)
    if (directory := host.values["BACKUP_DIR"]) and (file := _file_in_the_way(host, directory)):
        yield _describe(host, "BACKUP_DIR", f"{file} is not a directory", f"{SET} BACKUP_DIR=DIRECTORY")


def _of_metrics(host: Host, path: str) -> Iterator[Unfit]:
    directory, other = os.path.dirname(path), f"{SET} METRICS_FILE=FILE"
    if os.path.isdir(host.path(path)):
        yield _describe(host, "METRICS_FILE", "that is a directory", other)
    elif file := _file_in_the_way(host, directory):
        yield _describe(host, "METRICS_FILE", f"{file} is not a directory", other)
    elif _is_missing(host.path(directory)):
        reason = f"this host has no directory {directory}"
        yield _describe(host, "METRICS_FILE", reason, f"create that directory; or: {other}")


def _file_in_the_way(host: Host, directory: str) -> str:
    """Return the part of a directory's path that exists and is something else; empty if there is none."""
    while directory.strip("/") and not os.path.lexists(host.path(directory)):
        directory = os.path.dirname(directory)
    return "" if os.path.isdir(host.path(directory)) else directory


def _is_missing(path: str) -> bool:
    """Return whether a path is known not to exist; a user may lack the right to see it."""
    try:
        os.stat(path)
    except OSError as error:
        return isinstance(error, FileNotFoundError)
    return False


def _describe(host: Host, key: str, reason: str, remedy: str) -> Unfit:
    return Unfit(f"{host.source(key)}: {key}={host.values[key]}: {reason}", remedy)
