"""Correct the agent's description of itself, so that it shows only what the agent is known to run with.

After a reload, newer agents describe their files, also the keys that need a restart: getRuntimeConfigForDisplay() in
https://github.com/hashicorp/consul/blob/main/agent/agent.go. So each start records the values of these keys.

DebugConfig and Stats are not documented. A field of an unknown form is removed, and `check` names each missing one.
"""

from __future__ import annotations

import glob
import json
import os
import re
from collections.abc import Iterable
from typing import Any

from host_program import restarts, state
from host_program.consul.config import agent_config, effective
from host_program.consul.config.agent_config import AgentConfig
from host_program.settings import Host
from host_program.system.changes import execute, optional, write
from host_program.system.process import run

# The keys that need a restart, and their fields in DebugConfig.
AT_START = {
    "acl.default_policy": "ACLResolverSettings.ACLDefaultPolicy",
    "acl.enabled": "ACLsEnabled",
    "advertise_addr": "AdvertiseAddrLAN",
    "alt_domain": "DNSAltDomain",
    "auto_encrypt.tls": "AutoEncryptTLS",
    "bind_addr": "BindAddr",
    "bootstrap_expect": "BootstrapExpect",
    "client_addr": "ClientAddrs",
    "data_dir": "DataDir",
    "datacenter": "Datacenter",
    "disable_remote_exec": "DisableRemoteExec",
    "domain": "DNSDomain",
    "enable_local_script_checks": "EnableLocalScriptChecks",
    "enable_script_checks": "EnableRemoteScriptChecks",
    "encrypt_verify_incoming": "StaticRuntimeConfig.EncryptVerifyIncoming",
    "http_config.block_endpoints": "HTTPBlockEndpoints",
    "leave_on_terminate": "LeaveOnTerm",
    "limits.rpc_handshake_timeout": "RPCHandshakeTimeout",
    "node_name": "NodeName",
    "ports.dns": "DNSPort",
    "ports.http": "HTTPPort",
    "ports.https": "HTTPSPort",
    "ports.serf_lan": "SerfPortLAN",
    "ports.serf_wan": "SerfPortWAN",
    "ports.server": "ServerPort",
    "server": "ServerMode",
    "skip_leave_on_interrupt": "SkipLeaveOnInt",
}
# The keys from which the agent makes HTTPAddrs.
OF_API = ("addresses.http", "client_addr", "ports.http")
DEFAULTS: dict[str, Any] = {
    **effective.DEFAULTS,
    **dict.fromkeys(("acl.enabled", "auto_encrypt.tls", "enable_local_script_checks", "enable_script_checks"), False),
    "acl.default_policy": "allow",
    "alt_domain": "",
    "bootstrap_expect": 0,
    "disable_remote_exec": True,
    "encrypt_verify_incoming": True,
    "http_config.block_endpoints": [],
    "limits.rpc_handshake_timeout": "5s",
}
ROLES = {"consul": True, "node": False}
NUMBER, FLAG = "[0-9]+", "true|false"
# The fields on which a decision depends, each with its type or the pattern of its text.
FORMS: dict[str, type | str] = {
    "DebugConfig.ACLResolverSettings.ACLDefaultPolicy": "allow|deny",
    "DebugConfig.ACLsEnabled": bool,
    "DebugConfig.AutoEncryptTLS": bool,
    "DebugConfig.BindAddr": "[0-9a-fA-F.:]+",
    "DebugConfig.DNSDomain": str,
    "DebugConfig.DNSOnlyPassing": bool,
    "DebugConfig.DNSUseCache": bool,
    "DebugConfig.HTTPAddrs": list,
    "DebugConfig.HTTPBlockEndpoints": list,
    "DebugConfig.LeaveOnTerm": bool,
    "DebugConfig.RPCHandshakeTimeout": r"[0-9][\w.]*",
    "DebugConfig.SkipLeaveOnInt": bool,
    "DebugConfig.StaticRuntimeConfig.EncryptVerifyIncoming": bool,
    "DebugConfig.TLS.InternalRPC.VerifyIncoming": bool,
    "Stats.serf_lan.encrypted": FLAG,
    "Stats.serf_lan.failed": NUMBER,
    "Stats.serf_lan.left": NUMBER,
    "Stats.serf_lan.members": NUMBER,
}
OF_CLIENT: dict[str, type | str] = {"Stats.consul.known_servers": NUMBER}
OF_SERVER: dict[str, type | str] = {
    "Stats.consul.leader": FLAG,
    "Stats.raft.applied_index": NUMBER,
    "Stats.raft.fsm_pending": NUMBER,
    "Stats.raft.last_log_index": NUMBER,
    "Stats.raft.latest_configuration": r"\[(\{Suffrage:(Voter|Nonvoter|Staging) .*)?\]",
    "Stats.raft.state": "Leader|Follower|Candidate|Shutdown",
}
# The journal is not read for an edit that comes later than this after the record of a start.
START_SECONDS = 120
# Each pattern has a time: that at which the journal received the line, and that which the agent wrote into it.
FIRST_OUTPUT = re.compile(r"^ *(\d+\.\d+) [^:\n]*: ==> Starting Consul agent", re.MULTILINE)
LOG_LINE = re.compile(r": (\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}(?:Z|[+-]\d{4})) \[")


def recorded_form(config: AgentConfig) -> bytes:
    """Return the record of a start with this configuration."""
    return json.dumps({key: config.get(key) for key in (*AT_START, *OF_API)}).encode()


def record(host: Host, config: AgentConfig) -> None:
    """Record that the agent starts with this configuration."""
    if config.faults:
        state.CONSUL_SETTINGS.remove(host)
    else:
        execute(optional(write(host, "consul", state.CONSUL_SETTINGS, recorded_form(config), mode=0o600)))


def amend_records(host: Host) -> None:
    """Add to the records of the start what was edited after they were written, but before the agent read it."""
    if not is_edited(host) or restarts.is_stale(host, restarts.consul_ours(host)):
        return
    # The files are read before their times, so that an edit at this moment is not recorded.
    checksum = restarts.fingerprint(host, restarts.consul(host))
    found = effective.read(host)
    if not found.config.faults and were_read_at_start(host, found.theirs):
        record(host, found.config)
        execute(optional(write(host, "consul", state.CONSUL_STARTED, checksum.encode(), mode=0o600)))


def correct(host: Host, itself: dict[str, Any]) -> None:
    """Correct an answer of /v1/agent/self in place."""
    # Gossip has what the agent started with.
    role = ROLES.get(str(_pick(itself, "Member.Tags.role")))
    name, datacenter = _pick(itself, "Member.Name"), _pick(itself, "Member.Tags.dc")
    for field, value in (("Server", role), ("NodeName", name), ("Datacenter", datacenter)):
        if value is not None:
            _put(itself, f"Config.{field}", value)
    if isinstance(itself.get("DebugConfig"), dict) and is_edited(host):
        amend_records(host)
        _undo_reload(host, itself)
    for field in unknown(itself):
        _put(itself, field, None)


def unknown(itself: Any) -> list[str]:
    """Return the fields that an answer of /v1/agent/self lacks, or has in another form."""
    forms = {**FORMS, **(OF_SERVER if _pick(itself, "Config.Server") else OF_CLIENT)}
    return [field for field, form in forms.items() if not _has_form(_pick(itself, field), form)]


def is_edited(host: Host) -> bool:
    """Return whether Consul's files differ from those of its start, as far as this user can tell."""
    if not state.CONSUL_STARTED.read(host):
        return False
    # The checksum leaves out the files of a pre-existing Consul.
    if state.EXISTING_CONSUL.exists(host) and (started := _recorded(host)):
        return bool(started != json.loads(recorded_form(effective.read(host).config)))
    return restarts.is_stale(host, restarts.consul(host))


def _undo_reload(host: Host, itself: dict[str, Any]) -> None:
    """Give each edited key its value of the start. Without a record of that start, any key may be edited."""
    started, config = _recorded(host), effective.read(host).config
    edited = {key for key in (*AT_START, *OF_API) if key not in started or started[key] != config.get(key)}
    is_client = not _pick(itself, "Config.Server")
    defaults = {**DEFAULTS, "leave_on_terminate": is_client, "skip_leave_on_interrupt": not is_client}
    address = _pick(itself, "Member.Addr")
    of_member = {"advertise_addr": address, "node_name": _pick(itself, "Member.Name")}
    for key in edited.intersection(AT_START):
        field = f"DebugConfig.{AT_START[key]}"
        value = defaults.get(key) if key in started and started[key] is None else started.get(key)
        if value is None or "{{" in str(value):
            is_advertised = key == "bind_addr" and _pick(itself, field) == address
            value = address if is_advertised else of_member.get(key)
        _put(itself, field, str(value).split() if key == "client_addr" and value else value)
    # An API that the files have made private stays open until the restart.
    if edited.intersection(OF_API) and "tcp://" not in str(_pick(itself, "DebugConfig.HTTPAddrs")):
        _put(itself, "DebugConfig.HTTPAddrs", None)


def _recorded(host: Host) -> dict[str, Any]:
    try:
        started = json.loads(state.CONSUL_SETTINGS.read(host))
    except ValueError:
        return {}
    return started if isinstance(started, dict) else {}


def _has_form(value: Any, form: type | str) -> bool:
    if isinstance(form, str):
        return isinstance(value, str) and re.fullmatch(form, value) is not None
    return isinstance(value, form)


def _pick(value: Any, field: str) -> Any:
    for key in field.split("."):
        value = value.get(key) if isinstance(value, dict) else None
    return value


def _put(itself: dict[str, Any], field: str, value: Any) -> None:
    """Set a field; None removes it."""
    path, _, name = field.rpartition(".")
    parent = _pick(itself, path)
    if isinstance(parent, dict):
        parent.pop(name, None)
        parent.update({} if value is None else {name: value})


def config_files(host: Host, places: Iterable[str]) -> list[str]:
    """Return these files and directories, and Consul's files in them; a removal shows in its directory's time."""
    patterns = (glob.escape(host.path(place)) + name for place in places for name in ("", "/*.json", "/*.hcl"))
    return [path for pattern in patterns for path in glob.glob(pattern)]


def changed_at(path: str) -> float:
    """Return the inode's change time, which nobody can set back; 0 if the file is missing."""
    try:
        return os.stat(path).st_ctime
    except OSError:
        return 0


def were_read_at_start(host: Host, theirs: AgentConfig) -> bool:
    """Return whether the last edit came after the record of the start, and before the agent read its files.

    A start is recorded before the agent runs, and on a busy host the agent reads its files seconds later. Its first
    output follows that reading: run() in https://github.com/hashicorp/consul/blob/main/command/agent/agent.go
    """
    recorded = changed_at(host.path(state.CONSUL_STARTED))
    edited = max(map(changed_at, config_files(host, agent_config.paths(theirs))), default=0)
    return recorded <= edited < recorded + START_SECONDS and edited < _read_at(host, recorded)


def _read_at(host: Host, recorded: float) -> float:
    """Return when the agent read its files; 0 if it has not done so yet, or if the journal does not show it."""
    from datetime import datetime  # noqa: PLC0415 - few starts meet an edit

    period = (f"--since=@{recorded:.6f}", f"--until=@{recorded + START_SECONDS:.6f}")
    log = run("journalctl", "-q", "-o", "short-unix", *period, f"_SYSTEMD_UNIT={host.built_in.consul_unit}").out
    first = FIRST_OUTPUT.search(log)
    if not first:
        return 0
    times = [float(first[1])]
    # A busy journal receives its lines late.
    if line := LOG_LINE.search(log, first.end()):
        times.append(datetime.strptime(line[1], "%Y-%m-%dT%H:%M:%S.%f%z").timestamp())
    return min(times)
