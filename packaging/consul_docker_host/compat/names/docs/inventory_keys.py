"""The names that docs.inventory_keys had in 0.2.0."""

from __future__ import annotations

from consul_docker_host.commands.inventory_keys import INTRODUCTION, rows
from consul_docker_host.maintainers.docs.markdown import code, page, plain, table


def inventory_keys_page() -> str:
    """Return the page of the manual."""
    cells = [[code(name), code(default), plain(meaning)] for name, default, meaning in rows()]
    return page(
        "Inventory keys",
        "pyinfra_deploy/data.py",
        INTRODUCTION,
        "`cdh deploy.keys` prints this list.",
        table(["key", "default", "meaning"], cells),
    )
