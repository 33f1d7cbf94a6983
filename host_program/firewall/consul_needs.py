"""Find out as whom Consul runs, and whether it needs the cloud's metadata service or its own API.

A container may register a check that makes Consul fetch from either, and read the answer, so the guard closes both to
Consul's user unless they are needed. The text of the settings is searched, not their parsed values: a sign of use
counts in any key, in a file of variables, and in a file that does not parse.
"""

from __future__ import annotations

import re

from host_program import state
from host_program.consul import account
from host_program.firewall.engines import texts
from host_program.settings import Host
from host_program.system import unit_files
from host_program.system.files import read_text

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


def users(host: Host) -> tuple[int | None, int | None]:
    """Return the UID to restrict, and the UID of the agent; None where there is no such user.

    They differ if the unit names a user that is not known yet, such as one of a directory service.
    """
    unit = unit_files.load(host, host.built_in.consul_unit)
    name = unit.last("User") if unit else ""
    owner = _uid(host, account.CONSUL if name in {"", "root"} else name)
    return _uid(host, account.CONSUL) if owner is None else owner, owner


def settings_text(host: Host) -> str:
    """Return Consul's files and its unit, without comments."""
    unit = unit_files.load(host, UNIT)
    lines = [f"{entry.key}={entry.value}" for entry in (unit.entries if unit else ())]
    return re.sub(COMMENT, "", "\n".join((*texts(host, *FILES), *lines)))


def uses_cloud(host: Host, text: str) -> bool:
    """Return whether Consul needs the metadata service."""
    # Before Consul starts, root asks the cloud in its place (consul/rendering/autojoin.py).
    asks_itself = "provider=" in host.values["RETRY_JOIN"] and not state.CLOUD_SERVERS.exists(host)
    return asks_itself or _has_any(text, *CLOUD)


def uses_api(host: Host, text: str) -> bool:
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
