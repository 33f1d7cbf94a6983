"""Hand the parsed settings to shell scripts, which do not read the settings file themselves (settings.sh)."""

from __future__ import annotations

from host_program.settings import Host


def as_assignments(host: Host) -> list[str]:
    """Return a quoted assignment for each key that the settings file sets."""
    quoted = ((key, host.values[key].replace("'", "'\\''")) for key in sorted(host.lines))
    return [f"{key}='{value}'" for key, value in quoted]
