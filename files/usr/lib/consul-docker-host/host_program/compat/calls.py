"""Let functions and classes of today take the arguments of earlier releases as well."""

from __future__ import annotations

from collections.abc import Callable
from importlib import import_module
from operator import attrgetter
from typing import Any

# How release 0.1 describes a resolver that is blocked.
UNFIT = "it is not changed, because "
Fields = dict[str, Any]


def _renaming(function: Callable[..., Any], **renamed: str) -> Callable[..., Any]:
    """Return a function that also takes former keywords in the place of today's."""

    def call(*arguments: Any, **keywords: Any) -> Any:
        return function(*arguments, **{renamed.get(name, name): value for name, value in keywords.items()})

    call.__name__, call.__doc__ = function.__name__, function.__doc__
    return call


def _rename_fields(cls: Any, **renamed: str) -> None:
    cls.__new__ = staticmethod(_renaming(cls.__new__, **renamed))
    cls._replace = _renaming(cls._replace, **renamed)
    for former, name in renamed.items():
        setattr(cls, former, property(attrgetter(name)))


def _add_form(cls: Any, fields: str, added: Callable[[Fields], Fields]) -> None:
    """Let a named tuple also take just these former fields; ``added`` computes the others from them."""
    today, former = cls.__new__, fields.split()

    def new(kind: type, /, *arguments: Any, **keywords: Any) -> Any:
        if len(arguments) > len(former) or set(keywords) != set(former[len(arguments) :]):
            return today(kind, *arguments, **keywords)
        given = {**dict(zip(former, arguments)), **keywords}
        return today(kind, **given, **added(given))

    cls.__new__ = staticmethod(new)


def _settings(module: Any) -> None:
    fields = "version interface address http_port dns_port cluster_ports domain consul_unit docker_dns environment"
    _add_form(module.BuiltIn, f"{fields} guard registrator registrator_flags keys", lambda _: {"cache_size": 10000})
    today = module.parse_line

    def parse_line(*arguments: Any, **keywords: Any) -> Any:
        """Return the parts of a line; with the four arguments of release 0.1, its key and value or its problem."""
        if len(arguments) < 4 and "find_server_fault" not in keywords:
            return today(*arguments, **keywords)
        return import_module("host_program.compat.settings_file").parse_line(*arguments, **keywords)

    module.parse_line = parse_line


def _probes(module: Any) -> None:
    fields = "host is_root settings_file units complaints holders network guard consul dnsmasq upstreams resolver"
    _add_form(
        module.Facts,
        f"{fields} has_variable proxies docker published firewall consul_name",
        lambda _: {"servers": module.Servers(), "certificates": (), "has_backups": False, "last_backup": None},
    )


def _names(module: Any) -> None:
    def added(given: Fields) -> Fields:
        mode, reason = module.mode, given["way"].partition(UNFIT)[2]
        decision = mode.Decision(mode.Mode.LINE_BLOCKED, "unknown", reason) if reason else mode.Decision(mode.Mode.LINE)
        return {"owner": mode.Owner.PLAIN, "decision": decision}

    _add_form(module.Resolver, "way is_finding bypass", added)


def _survey(module: Any) -> None:
    def added(given: Fields) -> Fields:
        foreign = module.consul.foreign_agents(given["host"], given["processes"])
        return {"foreign": foreign, "is_resolver_blocked": given["resolver"].startswith(UNFIT)}

    _rename_fields(module.Facts, limits="blockers")
    fields = "host effective units agent leader processes listeners network resolver upstreams bridges blocked"
    _add_form(module.Facts, f"{fields} has_dnsmasq has_podman has_other_agent other_registrar limits", added)


def _adoption(module: Any) -> None:
    module.Adoption.next = property(lambda plan: import_module("host_program.cli.plan").next_command(plan))


def _keywords(name: str, **renamed: str) -> Callable[[Any], None]:
    return lambda module: setattr(module, name, _renaming(getattr(module, name), **renamed))


# By today's name of a module, what changes it after it is loaded.
ADAPTERS: dict[str, Callable[[Any], None]] = {
    "consul.api": _keywords("exchange", place="at", request="sent"),
    "consul.rendering.render": _keywords("tls_settings", folder="directory"),
    "containers.registrar.engine": _keywords("receive", place="path", request="sent"),
    "health.adoption": _adoption,
    "health.checks": lambda module: _rename_fields(module.Line, link="item"),
    "health.probes": _probes,
    "health.probes.names": _names,
    "health.probes.ports": lambda module: _rename_fields(module.Holder, at="address"),
    "health.survey": _survey,
    "settings": _settings,
}
