"""The key ``renamed`` of a package's description, which 0.1.0 had."""

# ruff: noqa: PLC0415 - only the standard library is imported at the top
from __future__ import annotations

import functools
from dataclasses import replace
from types import GenericAlias
from typing import Any


def _description(module: Any) -> None:
    from pydantic import Field, create_model

    module.Renamed = create_model(
        "Renamed",
        __base__=module.Description,
        __doc__="A configuration file that was renamed in a version; an administrator's changes move to the new name.",
        __module__=module.__name__,
        former=(str, Field(alias="from", pattern=r"^etc/[\w./-]+$")),
        path=(str, Field(alias="to", pattern=r"^etc/[\w./-]+$")),
        since=(str, Field(pattern=r"^\d[\w.+]*$")),
    )
    today = module.PackageDescription
    renamed: Any = (GenericAlias(tuple, (module.Renamed, ...)), ())
    module.PackageDescription = create_model(
        today.__name__, __base__=today, __doc__=today.__doc__, __module__=module.__name__, renamed=renamed
    )


def _render(module: Any) -> None:
    today = module.render_tree

    @functools.wraps(today)
    def render_tree(settings: Any, package: Any, payload: Any, work: Any, **keywords: Any) -> Any:
        plan = today(settings, package, payload, work, **keywords)
        if not package.renamed:
            return plan
        from consul_docker_host.compat.names.maintscripts import refuse_lost_names, with_renames

        refuse_lost_names(package.name, package.renamed, {*(entry.path for entry in plan.entries), *plan.left_out})
        folder = work.build / package.name / "scripts"
        scripts = {
            kind: with_renames(kind, each, package.renamed, folder / kind) for kind, each in plan.scripts.items()
        }
        return replace(plan, scripts=scripts)

    module.render_tree = render_tree


ADAPTERS = {"package.description": _description, "package.render": _render}
