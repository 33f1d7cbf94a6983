"""Keep the state of a rotation in the cluster, so that any server can go on with it."""

from __future__ import annotations

import json
from typing import NamedTuple

from host_program.cluster import acl, manage
from host_program.settings import Host
from host_program.system.output import PROGRAM

QUERY = f"{PROGRAM}-rotation"


class Rotation(NamedTuple):
    """The new files of a membership by name, and the accessors of the tokens that they replace.

    ``expelled`` and ``absent`` are names of nodes for which it does not wait. ``is_open`` is true once the cluster
    accepts the new secrets, so that members may take them.
    """

    files: dict[str, str]
    former: list[str]
    expelled: list[str]
    absent: list[str]
    is_open: bool = False


def read(host: Host) -> Rotation | None:
    """Return the rotation that is under way, if there is one."""
    found = acl.find_query(manage.call(host, "GET", "query"), QUERY)
    if not found:
        return None
    fields = json.loads(found["Token"])
    return Rotation(**{name: fields[name] for name in Rotation._fields})


def write(host: Host, rotation: Rotation, *, is_first: bool = False) -> None:
    """Store a rotation; of two servers that begin one at the same time, one fails."""
    acl.store_query(host, QUERY, rotation._asdict(), is_first=is_first)


def remove(host: Host) -> None:
    """Record that no rotation is under way."""
    if found := acl.find_query(manage.call(host, "GET", "query"), QUERY):
        manage.call(host, "DELETE", f"query/{found['ID']}")
