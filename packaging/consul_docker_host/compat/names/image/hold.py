"""The names that ``image.hold`` had in 0.1.0."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from consul_docker_host.compat.names.image.root import ENTER, Root
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import write_text
from consul_docker_host.image.namespace import HOLD, OPEN_SECONDS, hold_root

__all__ = ["HOLDER", "OPEN_SECONDS", "held"]

HOLDER = HOLD.read_text(encoding="utf-8")


@contextlib.contextmanager
def held(
    mount: str, *arguments: str, folder: Path, refused: Callable[[str], BuildError], enter: Any = ENTER
) -> Iterator[Root]:
    """Yield the root that the shell commands ``mount`` mount at ``root`` in ``folder``, their working directory."""
    write_text(folder / "mount.sh", f"set -e\n{mount}\n")
    with hold_root(folder / "mount.sh", *arguments, folder=folder, refused=refused) as root:
        yield Root(tree=root.tree, inside=root.inside, isolated=root.isolated, enter=enter)
