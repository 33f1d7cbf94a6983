"""Keep every public name of earlier releases working, for scripts of their deploys and of users.

``MOVED`` gives a module a former name. names.py lists what a module has lost, and calls.py adapts what takes other
arguments than it did. Only the import hook of the top-level package imports this, and never for a command.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from importlib import import_module
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType
from typing import Any

from host_program.compat.calls import ADAPTERS

PREFIX = "host_program."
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


def _today(former: str) -> str:
    first, dot, rest = former.partition(".")
    return MOVED.get(former) or MOVED.get(first, first) + dot + rest


def _lost(table: str, own: str) -> dict[str, Any]:
    """Return what a table of names.py has for a module of today."""
    by_former = getattr(import_module(f"{__name__}.names"), table)
    return {name: each for former in by_former if _today(former) == own for name, each in by_former[former].items()}


class _Amending(SourceFileLoader):
    """Loads a module of today, and gives it what releases had there."""

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        own, path = self.name.removeprefix(PREFIX), vars(module).get("__path__")

        def look_up(name: str) -> object:
            if name == "__all__" and (lost := {**_lost("LEFT", own), **_lost("VALUES", own)}):
                return [each for each in (*vars(module), *lost) if not each.startswith("_")]
            # `from package import submodule` asks here first.
            if not name.startswith("_") and not (path and PathFinder.find_spec(name, path)):
                if place := _lost("LEFT", own).get(name):
                    source, _, renamed = place.partition(":")
                    return getattr(import_module(PREFIX + source), renamed or name)
                if name in (values := _lost("VALUES", own)):
                    return values[name]
            raise AttributeError(f"module {self.name!r} has no attribute {name!r}")

        vars(module).setdefault("__getattr__", look_up)
        if own in ADAPTERS:
            ADAPTERS[own](module)


class Alias:
    """Loads a module under a second name."""

    def __init__(self, target: str) -> None:
        self.target = target

    def create_module(self, _: ModuleSpec) -> None:
        """Let Python create an empty module."""

    def exec_module(self, module: ModuleType) -> None:
        """Put the moved module in the place of the empty one; the import statement returns what is there."""
        sys.modules[module.__name__] = import_module(self.target)


def find(name: str, path: Sequence[str] | None = None) -> ModuleSpec | None:
    """Return how to import a module by a former name or by its own; ``path`` is that of its package."""
    former = name.removeprefix(PREFIX)
    if (today := _today(former)) != former:
        return ModuleSpec(name, Alias(PREFIX + today))  # type: ignore[arg-type]  # importlib.abc is slow to import
    spec = PathFinder.find_spec(name, path)
    if spec and spec.origin:
        spec.loader = _Amending(name, spec.origin)
    return spec


def __getattr__(name: str) -> object:
    """Return LEFT, which releases had here."""
    if name != "LEFT":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return import_module(f"{__name__}.names").LEFT
