"""Keep the files of the unit and package tests in memory: they copy and remove thousands of trees."""

import os
from pathlib import Path

MEMORY = Path("/dev/shm")  # noqa: S108 - pytest makes a private directory there
NEEDED_BYTES = 4 * 2**30
# https://docs.pytest.org/en/stable/how-to/tmp_path.html#temporary-directory-location-and-retention
VARIABLE = "PYTEST_DEBUG_TEMPROOT"


def in_memory() -> dict[str, str]:
    """Return pytest's variable for that; none if the caller has chosen a directory, or this one does not serve."""
    if "TMPDIR" in os.environ or VARIABLE in os.environ or not os.access(MEMORY, os.W_OK):
        return {}
    # A container's is small, and its files cannot be run.
    system = os.statvfs(MEMORY)
    if system.f_flag & os.ST_NOEXEC or system.f_bavail * system.f_frsize < NEEDED_BYTES:
        return {}
    return {VARIABLE: str(MEMORY)}
