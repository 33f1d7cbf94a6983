"""Find a project's files as Compose does. The builder uses this as well.

https://github.com/compose-spec/compose-go/blob/main/cli/options.go
"""

from __future__ import annotations

from collections.abc import Collection

MAIN = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
OVERRIDES = (
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
)


def choose(names: Collection[str]) -> list[str]:
    """Return the files that Compose reads in a directory with these names; empty if there is no project."""
    main, overrides = ([name for name in group if name in names][:1] for group in (MAIN, OVERRIDES))
    return main and main + overrides
