"""Find Consul's user, and whether it needs the cloud's metadata service or Consul's own API. Nothing is written.

A container may register a check that makes Consul fetch from one of the two, and read the answer, so the guard closes
each to Consul's user unless it is needed. The text of the settings is searched, not their parsed values: a sign of use
counts in any key, in a file of variables, and in a file that does not parse.
"""

from __future__ import annotations

import re
from typing import NamedTuple

from host_program import state
from host_program.consul import access, account
from host_program.settings import Host
from host_program.system import unit_files
from host_program.system.files import read_text, read_texts

UNIT = "consul.service"
FILES = (
    "/etc/consul.d/*",
    # Without join.json, which has what RETRY_JOIN says.
    f"{state.CONSUL_BELOW}/[!j]*",
    f"{state.CONSUL_ABOVE}/[!j]*",
    "/etc/default/consul",
    "/etc/sysconfig/consul",
    f"/etc/systemd/system/{UNIT}.d/*",
)
# The file of HashiCorp's package has a commented example for each cloud.
COMMENT = r"(?m)^[ \t]*(#|;|//|/\*[^*\n]*\*/[ \t]*$).*"
# The command line names files that are not read here, so they may use anything.
ELSEWHERE = r"""-config-(dir|file)[= \t]+["']?/(etc/consul[^.\n]|etc/[^c\n]|[^e\n])"""
CLOUD = (
    # To join; as certificate authority or to log in to Vault; by a variable; by the address of the service.
    r"(?<![\w-])provider=",
    r'(ca_provider|type)"?[ \t]*[=:][ \t]*"(aws|azure|gcp)',
    r"(?<![a-z0-9])(aws|azure|google)_\w{0,200}=",
    r"169\.254\.(0\.23|1(69|70)\.)|fd00:(ec2|c1|100):|a9fe:a9fe",
)
API = (
    r'watches"?[ \t]*[=:{]',
    r'script_checks"?[ \t]*[=:][ \t]*"?true',
    r"""script-checks([^a-z0-9=-]|=["']?(t|1)|$)""",
    # Many units reload and stop Consul by its command.
    r'^[ \t]*Exec(Reload|Stop|Start).*consul"?[ \t]+(\\|reload|leave|members|info|operator|kv|lock|maint|join|event)',
)


class ConsulUser(NamedTuple):
    """The UID to restrict, that of the agent (None: no such user), and what is closed to the first.

    The UIDs differ if the unit names a user that is not known yet, such as one of a directory service.
    """

    uid: int | None = None
    owner: int | None = None
    is_cloud_closed: bool = False
    is_api_closed: bool = False


def observe(host: Host, level: str) -> ConsulUser:
    """Return the user of a host with this level of access."""
    unit = unit_files.load(host, host.built_in.consul_unit)
    name = unit.last("User") if unit else ""
    owner = _uid(host, account.CONSUL if name in {"", "root"} else name)
    uid = _uid(host, account.CONSUL) if owner is None else owner
    if uid is None:
        return ConsulUser()
    text = _read_settings(host)
    return ConsulUser(
        uid, owner, not _uses_cloud(host, text), level not in access.WRITING and not _uses_api(host, text)
    )


def _read_settings(host: Host) -> str:
    """Return Consul's files and its unit, without comments."""
    unit = unit_files.load(host, UNIT)
    lines = [f"{entry.key}={entry.value}" for entry in (unit.entries if unit else ())]
    return re.sub(COMMENT, "", "\n".join((*read_texts(host, *FILES), *lines)))


def _uses_cloud(host: Host, text: str) -> bool:
    """Return whether Consul needs the metadata service."""
    # Before Consul starts, root asks the cloud in its place (consul/rendering/autojoin.py).
    asks_itself = "provider=" in host.values["RETRY_JOIN"] and not state.CLOUD_SERVERS.exists(host)
    return asks_itself or _has_any(text, *CLOUD)


def _uses_api(host: Host, text: str) -> bool:
    """Return whether Consul calls its own API, or another unit of its user may, such as its snapshot agent."""
    port, address = host.built_in.http_port, re.escape(host.built_in.address)
    calls = (rf"^[ \t]*Exec(Reload|Stop|Start).*:{port}", rf"https?://(localhost|127\.[0-9.]+|{address}):{port}")
    others = (read_text(host.path(f"/etc/systemd/system/{name}")) for name in unit_files.names(host) if name != UNIT)
    return _has_any(text, *API, *calls) or any(re.search(r'(?m)^User="?consul"?[ \t]*$', each) for each in others)


def _has_any(text: str, *patterns: str) -> bool:
    return any(re.search(each, text, re.IGNORECASE | re.MULTILINE | re.ASCII) for each in (ELSEWHERE, *patterns))


def _uid(host: Host, name: str) -> int | None:
    if name.isdecimal():
        return int(name)
    # The host's own file comes first, because it may be below a prefix.
    local = re.search(rf"(?m)^{re.escape(name)}:[^:\n]*:(\d+):", read_text(host.path("/etc/passwd")))
    if local:
        return int(local[1])
    found = account.find(name)
    return found.user if found else None
