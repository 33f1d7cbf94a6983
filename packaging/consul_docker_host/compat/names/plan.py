"""The module of 0.1.0 that is now ``package.plan``."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import asdict, dataclass, replace

from consul_docker_host.compat.names.payload import Relations
from consul_docker_host.package import plan as today
from consul_docker_host.package.plan import FOLDERS_OF_OTHERS, Plan, RepositoryPlan

__all__ = ["FOLDERS_OF_OTHERS", "Entry", "Plan", "RepositoryPlan", "former_plan"]


@dataclass(frozen=True, kw_only=True)
class Entry(today.Entry):
    """One file of the tree; a host works without the files that are not ``is_core``."""

    is_core: bool = True


def former_plan(plan: Plan, optional: Collection[str] = ()) -> Plan:
    """Return a plan with the entries and relations of 0.1.0; the paths in ``optional`` are not core files."""
    entries = tuple(replace(Entry(**asdict(entry)), is_core=entry.path not in optional) for entry in plan.entries)
    return replace(plan, entries=entries, relations=Relations(**plan.relations.model_dump()))
