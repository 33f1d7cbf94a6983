"""Let the classes of ``repository`` take the calls of 0.1.0."""

from __future__ import annotations

from typing import Any

from consul_docker_host.compat.calls import rename_fields, widened


def _intake(module: Any) -> None:
    for cls, names in ((module.Pool, ("base", "folder", "item", "items", "place")), (module.Intake, ("add", "clash"))):
        for name in names:
            setattr(cls, name, widened(getattr(cls, name), renamed={"kind": "repository_type"}))
    module.Intake.take = module.Intake.admit


def _page(module: Any) -> None:
    rename_fields(module.Row, kind="package_format")


ADAPTERS = {"repository.intake": _intake, "repository.page": _page}
