"""Read the installed packages' entry points once in the deploy's own process.

gevent asks for them at each of its patches and pyinfra for each host, and each time all packages' metadata is read.
"""

from importlib import metadata
from typing import Any


def read_once() -> None:
    """Answer everybody who asks for entry points from now on by those of this moment."""
    installed = metadata.entry_points()

    def select(**parameters: Any) -> object:
        return installed.select(**parameters)

    metadata.entry_points = select  # type: ignore[assignment]
