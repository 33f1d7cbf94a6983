"""Hand the parsed settings to shell scripts, which do not read the settings file themselves (python.sh)."""

from __future__ import annotations

from collections.abc import Iterator

from host_program import state
from host_program.settings import Host
from host_program.system.changes import Change, write


def as_assignments(host: Host) -> list[str]:
    """Return a quoted assignment for each key that the settings file sets."""
    quoted = ((key, host.values[key].replace("'", "'\\''")) for key in sorted(host.lines))
    return [f"{key}='{value}'" for key, value in quoted]


def save(host: Host) -> Iterator[Change]:
    """Yield the change of the copy that scripts use without Python; RETRY_JOIN may have a cloud's credentials."""
    if not host.unprotected:
        text = "".join(f"{line}\n" for line in as_assignments(host))
        yield from write(host, "settings", state.SAVED_SETTINGS, text.encode(), mode=0o600)
