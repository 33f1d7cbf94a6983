"""The modules of the host's program that the builder and the deploy use, so that they follow the same rules as a host.

The host's program is data of the builder, and not on Python's path. A module is loaded at its first use, because all
of them together would delay every command. mypy and import-linter read the imports below; MODULES repeats them for the
interpreter, and a test compares the two.
"""

# ruff: noqa: PLC0414 - `import x as x` tells mypy that the name is exported

from typing import TYPE_CHECKING

from pyinfra_deploy.sources import host_module  # noqa: TID251

MODULES = (
    "applications.compose_files",
    "applications.data_files",
    "applications.env_file",
    "cli.commands",
    "consul.access",
    "consul.config.redact",
    "consul.releases",
    "containers.registrar.contract",
    "containers.registrar.keys",
    "dns.options",
    "firewall.private_ports",
    "firewall.rules",
    "health.checks",
    "health.codes",
    "health.items",
    "health.postponed",
    "settings.membership",
    "settings.parser",
    "settings.protections",
    "settings.secrets",
    "settings.values",
    "state",
)

if TYPE_CHECKING:
    from host_program import state as state
    from host_program.applications import compose_files as compose_files
    from host_program.applications import data_files as data_files
    from host_program.applications import env_file as env_file
    from host_program.cli import commands as commands
    from host_program.consul import access as access
    from host_program.consul import releases as releases
    from host_program.consul.config import redact as redact
    from host_program.containers.registrar import contract as contract
    from host_program.containers.registrar import keys as keys
    from host_program.dns import options as options
    from host_program.firewall import private_ports as private_ports
    from host_program.firewall import rules as rules
    from host_program.health import checks as checks
    from host_program.health import codes as codes
    from host_program.health import items as items
    from host_program.health import postponed as postponed
    from host_program.settings import membership as membership
    from host_program.settings import parser as parser
    from host_program.settings import protections as protections
    from host_program.settings import secrets as secrets
    from host_program.settings import values as values
else:
    # mypy must not see this function, or it would accept any name.
    def __getattr__(name: str) -> object:
        for module in MODULES:
            if module.rpartition(".")[2] == name:
                return host_module(module)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
