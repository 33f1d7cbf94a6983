"""Keep the modules of earlier releases importable by their former names, for scripts of their deploys and of users."""

from __future__ import annotations

import sys
from importlib import import_module
from importlib.abc import Loader
from importlib.machinery import ModuleSpec
from types import ModuleType

MOVED = {
    "access": "consul.access",
    "account": "consul.account",
    "agent_api": "consul.api",
    "agent_config": "consul.config.agent_config",
    "agent_flags": "consul.config.flags",
    "agent_place": "consul.discovery",
    "background": "system.threads",
    "block_list": "consul.admin.block_list",
    "blocked_units": "consul.admin.blocked_units",
    "check": "cli.check",
    "cloud_join": "consul.rendering.autojoin",
    "commands": "cli.commands",
    "config": "cli.config",
    "consul_address": "consul.advertise",
    "consul_commands": "consul.admin.subcommands",
    "consul_config": "consul.rendering.render",
    "consul_dns": "consul.rendering.dns_config",
    "consul_layers": "consul.rendering.layers",
    "consul_names": "consul.rendering.domains",
    "consul_validation": "consul.restarting.validation",
    "consul_version": "consul.version",
    "cut_off": "firewall.firewall_block",
    "dnsmasq_effects": "health.dnsmasq_effects",
    "dnsmasq_options": "dns.dnsmasq_conf",
    "docker": "system.docker",
    "docker_dns": "containers.docker_dns",
    "effective": "consul.config.effective",
    "endpoints": "consul.config.endpoints",
    "environment": "cli.env",
    "facts": "health.probes",
    "facts.drops": "firewall.trace.drops",
    "facts.firewall": "firewall.trace.result",
    "facts.namespace": "system.netns",
    "facts.processes": "system.process_table",
    "files": "system.files",
    "finding": "health.finding",
    "forget": "containers.registrar.forget",
    "hcl": "consul.config.hcl",
    "iptables_rules": "firewall.trace.iptables_rules",
    "json_files": "system.json_files",
    "leaving": "consul.admin.leave",
    "links": "health.checks",
    "listeners": "system.sockets",
    "local": "system.sockets",
    "nft_rules": "firewall.trace.nft_rules",
    "output": "system.output",
    "packet": "firewall.trace.packet",
    "plan": "cli.plan",
    "podman_dns": "containers.podman_dns",
    "private_api": "consul.private_api",
    "programs": "system.process",
    "protections": "settings.protections",
    "quorum": "consul.quorum",
    "recursors": "consul.rendering.recursors",
    "registrar": "containers.registrar",
    "restart_consul": "consul.restarting.restart",
    "root_agent": "consul.admin_agent",
    "scripts": "cli.internal",
    "secret_files": "consul.secret_files",
    "shared_directory": "system.shared_directory",
    "site_names": "consul.rendering.upstream_fallback",
    "status": "cli.status",
    "unit_files": "system.unit_files",
    "units": "system.systemd",
}
# Release 0.2 had these modules directly in consul/.
GROUPED = {
    "rendering": "render layers member storage dns_config recursors domains autojoin upstream_fallback",
    "restarting": "restart restart_checks rolling_restart turn outdated catching_up validation",
    "admin": "command leave block_list blocked_units subcommands maintenance instances",
    "stored": "data keyring registrations identity",
}
MOVED |= {f"consul.{name}": f"consul.{group}.{name}" for group, names in GROUPED.items() for name in names.split()}

# Functions and classes that have left their former module: the new module, and the new name if it differs.
_CHECKS = "keeps_data_in_memory find_mistake find_lost_servers"
_COMMANDS = "main refuse_settings change_keyring send_to_keyring share_keys"
LEFT = {
    "agent_api": {"endpoint": "consul.discovery:usual"},
    "background": {"Later": "system.threads:Future"},
    "facts.processes": {"on_port_53": "health.probes.ports"},
    "listeners": dict.fromkeys(("trusted", "stranger"), "consul.account"),
    "plan": {"look": "health.survey", "make": "health.adoption", "is_changeable": "health.adoption"},
    "quorum": {"Api": "consul.client:Client"},
    "restart_consul": {
        **dict.fromkeys(_CHECKS.split(), "consul.restarting.restart_checks"),
        "find_absence": "consul.restarting.restart_checks:offline_too_long",
        "find_silence": "consul.restarting.restart_checks:api_unreachable_reason",
    },
    "root_agent": dict.fromkeys(_COMMANDS.split(), "consul.admin.command"),
}


class Alias(Loader):
    """Loads a module under a second name."""

    def __init__(self, target: str) -> None:
        self.target = target

    def exec_module(self, module: ModuleType) -> None:
        """Put the moved module in the place of the empty one; the import statement returns what is there."""
        moved = sys.modules[module.__name__] = import_module(self.target)
        for name, place in LEFT.get(module.__name__.removeprefix("host_program."), {}).items():
            source, _, renamed = place.partition(":")
            vars(moved).setdefault(name, getattr(import_module(f"host_program.{source}"), renamed or name))


def find(name: str) -> ModuleSpec | None:
    """Return how to import a former name; None if it is not one."""
    former = name.removeprefix("host_program.")
    first, dot, rest = former.partition(".")
    target = MOVED.get(former) or (MOVED[first] + dot + rest if first in MOVED else "")
    return ModuleSpec(name, Alias(f"host_program.{target}")) if target else None
