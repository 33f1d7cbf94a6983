"""Print every effective setting with its source: built in, a line of a file, a flag of a unit, or the agent.

Secrets are printed by their names alone. Nothing is changed, and nothing needs a running Consul.
"""

from __future__ import annotations

import re
from typing import Any, NamedTuple

from host_program.consul import api, running
from host_program.consul.config import effective
from host_program.consul.config.effective import BUILT_IN, Effective
from host_program.consul.config.redact import without_secrets
from host_program.settings import FILE, WRONG, Host
from host_program.system import output

AGENT = "agent"
HIDDEN = "(hidden)"
# What the package renders, or depends on, in Consul's configuration; with the agent's own name for each.
AGENT_NAMES = {
    "datacenter": "Datacenter",
    "domain": "DNSDomain",
    "alt_domain": "DNSAltDomain",
    "node_name": "NodeName",
    "server": "ServerMode",
    "bootstrap_expect": "BootstrapExpect",
    "bind_addr": "BindAddr",
    "advertise_addr": "AdvertiseAddrLAN",
    "client_addr": "ClientAddrs",
    "ports.http": "HTTPPort",
    "ports.https": "HTTPSPort",
    "ports.dns": "DNSPort",
    "ports.server": "ServerPort",
    "ports.serf_lan": "SerfPortLAN",
    "ports.serf_wan": "SerfPortWAN",
    "data_dir": "DataDir",
    "retry_join": "RetryJoinLAN",
    "recursors": "DNSRecursors",
    "enable_local_script_checks": "EnableLocalScriptChecks",
    "enable_script_checks": "EnableRemoteScriptChecks",
    "disable_remote_exec": "DisableRemoteExec",
    "dns_config.node_ttl": "DNSNodeTTL",
    "http_config.allow_write_http_from": "AllowWriteHTTPFrom",
}
# Everything below these keys is shown as well.
SHOWN = {"acl", "addresses", "alt_domain", "bootstrap", "disable_keyring_file", "dns_config", "encrypt", "http_config"}
SHOWN |= {"leave_on_terminate", "log_level", "serf_lan", "tls"}
# Values that the agent prints in another form, or replaces by "hidden".
INCOMPARABLE = ("retry_join", "recursors", "http_config.allow_write_http_from")
# The values of the settings file that are a part of Consul's configuration, and shown there.
OF_CONSUL = {"ACL", "BOOTSTRAP_EXPECT", "CONSUL_ACCESS", "DATACENTER", "HOST_IP", "NODE_NAME", "RETRY_JOIN", "ROLE"}


class Setting(NamedTuple):
    """An effective setting: its key and value, its source, and the running agent's value if that is another one."""

    key: str
    value: Any
    source: str
    running: Any = None


def main(host: Host, *, json: bool = False) -> int:
    """Print the settings."""
    effective_config = effective.read(host)
    itself = api.ask(host, "agent/self")
    settings = collect(host, effective_config, itself.pick("DebugConfig"))
    faults = [str(fault) for fault in (*host.problems, *effective_config.config.faults)]
    if json:
        shown = [setting._asdict() for setting in settings]
        output.say_json({"version": 1, "consul": _command(effective_config), "settings": shown, "faults": faults})
        return 0
    width = max(len(setting.key) for setting in settings)
    output.say(*(_line(setting, width) for setting in settings))
    if not effective_config.has_ours and (command := effective_config.config.command):
        output.say("", f"{command.place}: Consul does not read {FILE}; see consul-docker-host check")
    if itself.is_ok and running.unknown(itself.value):
        output.say("", "The running agent may have other values; see consul-docker-host check")
    output.say(*(f"not read: {fault}" for fault in faults))
    return 0


def _command(effective_config: Effective) -> dict[str, object] | None:
    command = effective_config.config.command
    if command is None:
        return None
    return {
        "unit": command.unit,
        "place": command.place,
        "command": command.shown,
        "problem": command.problem,
        "reads_settings": effective_config.has_ours,
    }


def collect(host: Host, effective_config: Effective, agent: Any) -> list[Setting]:
    """Return the settings of Consul, then those of this package; ``agent`` is the running agent's configuration."""
    described = agent if isinstance(agent, dict) else {}
    keys = [key for key in effective_config.config.values if key in AGENT_NAMES or key.partition(".")[0] in SHOWN]
    settings = [_of_consul(effective_config, key, described) for key in sorted({*keys, *AGENT_NAMES})]
    return [*(setting for setting in settings if setting.source), *_of_package(host)]


def _of_consul(effective_config: Effective, key: str, described: dict[str, Any]) -> Setting:
    now = described.get(AGENT_NAMES.get(key, ""))
    if key not in effective_config.config.values:
        # What nothing sets is Consul's own choice, which only the agent knows for certain.
        is_known = now not in (None, "", []) or key in effective.DEFAULTS
        value = without_secrets(key, now) if now not in (None, "", []) else effective.DEFAULTS.get(key)
        return Setting(key, value, (AGENT if now is not None else "consul's own") if is_known else "")
    value = without_secrets(key, effective_config.config.get(key))
    return Setting(key, value, effective_config.config.source(key), now if _differs(key, value, now) else None)


def _differs(key: str, value: Any, now: Any) -> bool:
    """Return whether the agent runs with another value than it would start with."""
    if now is None or key in INCOMPARABLE or "{{" in str(value):
        return False
    if key == "client_addr":
        return sorted(str(value).split()) != sorted(now or [])
    if key in {"domain", "alt_domain"}:
        return str(value).strip(".") != str(now).strip(".")
    if key == "dns_config.node_ttl":
        return _seconds(str(value)) != _seconds(str(now))
    if key == "bootstrap_expect":
        # An agent that expects itself alone reports none.
        return value not in (now, 1)
    return bool(value != now)


def _seconds(text: str) -> float:
    """Return a duration as Go writes it."""
    units = {"h": 3600.0, "m": 60.0, "s": 1.0, "ms": 0.001}
    return sum(float(number) * units[unit] for number, unit in re.findall(r"([0-9.]+)(ms|h|m|s)", text))


def _of_package(host: Host) -> list[Setting]:
    built_in = host.built_in
    settings = [Setting("address", built_in.address, BUILT_IN), Setting("interface", built_in.interface, BUILT_IN)]
    for name in built_in.keys:
        if name in OF_CONSUL:
            continue
        value = host.values[name]
        source = host.source(name) if name in host.lines else BUILT_IN
        # A wrong line may hold the secret itself in place of its file.
        settings.append(Setting(name, HIDDEN if value == WRONG else value, source))
    return settings


def _line(setting: Setting, width: int) -> str:
    show = effective.readable if isinstance(setting.value, str) else effective.shown_value
    other = f"; the running agent has {effective.shown_value(setting.running)}" if setting.running is not None else ""
    return f"{setting.key:{width}}  {show(setting.value) or '-'}  ({setting.source}{other})"
