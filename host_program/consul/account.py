"""Know as whom systemd starts Consul: that account reads our rendering, whichever unit names it."""

from __future__ import annotations

import contextlib
import grp
import os
import pwd
from typing import NamedTuple

from host_program.settings import Host
from host_program.system import sockets, unit_files

CONSUL = "consul"


class Account(NamedTuple):
    """The numbers of a user and of the group with which a unit starts its program."""

    user: int
    group: int


def of_consul(host: Host) -> Account | None:
    """Return the account of Consul's unit; None if root starts it, or if there is no such user or group."""
    return of_unit(unit_files.load(host, host.built_in.consul_unit))


def of_unit(unit: unit_files.UnitFile | None) -> Account | None:
    """Return the same for a unit that is loaded already."""
    user, group = (unit.last("User"), unit.last("Group")) if unit else ("", "")
    # The group of a unit without a user does not matter, because root reads everything.
    return None if user in {"", "root", "0"} else find(user, group)


def reading_group(unit: unit_files.UnitFile | None) -> int:
    """Return the group that reads the rendering: that of the unit's user, or the usual one; -1 if there is none."""
    user = of_unit(unit)
    with contextlib.suppress(KeyError):
        return user.group if user else grp.getgrnam(CONSUL).gr_gid
    return -1


def find(user: str, group: str = "") -> Account | None:
    """Return the numbers of a user and of a group, which is the user's own one unless it is given."""
    with contextlib.suppress(KeyError):
        entry = pwd.getpwuid(int(user)) if user.isdigit() else pwd.getpwnam(user)
        if not group:
            return Account(entry.pw_uid, entry.pw_gid)
        return Account(entry.pw_uid, int(group) if group.isdigit() else grp.getgrnam(group).gr_gid)
    return None


def trusted(host: Host) -> frozenset[int]:
    """Return the users whose programs may receive a token: root, this program's own, and Consul's."""
    return trusted_with(unit_files.load(host, host.built_in.consul_unit))


def trusted_with(unit: unit_files.UnitFile | None) -> frozenset[int]:
    """Return the same for a unit that is loaded already."""
    users = {0, os.geteuid()}
    for name in (CONSUL, unit.last("User") if unit else ""):
        with contextlib.suppress(KeyError):
            users.add(int(name) if name.isdigit() else pwd.getpwnam(name).pw_uid)
    return frozenset(users)


def stranger(host: Host) -> str:
    """Return the user of a program at our address who is neither root nor Consul's; empty if there is none."""
    user = sockets.owner((host.built_in.address, host.built_in.http_port), host.root)
    if user is None or user in trusted(host):
        return ""
    try:
        return pwd.getpwuid(user).pw_name
    except KeyError:
        return str(user)
