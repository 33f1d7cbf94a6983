"""Read what apt leaves and prints: the date of its package lists, and the reason of a failure."""

import re
from datetime import UTC
from email.utils import parsedate_to_datetime
from pathlib import Path

from consul_docker_host.core.run import Result

LISTS = "var/lib/apt/lists"
DATE = re.compile(r"^Date: *(.+)$", re.MULTILINE)
NAMED = 5


def security_releases(lists: Path) -> list[Path]:
    """Return the Release files of the security archives; apt names each file by its URL, which ends with the suite."""
    return [*lists.glob("*-security_InRelease"), *lists.glob("*-security_Release")]


def date_of(lists: Path) -> str:
    """Return the day of the security archive, or else that of the newest archive; empty if none has a date."""
    if security := security_releases(lists):
        return min(map(day_of, security))
    return max(map(day_of, lists.glob("*Release")), default="")


def day_of(release: Path) -> str:
    """Return the day on which an archive wrote a Release file, such as 2027-01-02; empty if the file does not say."""
    field = DATE.search(release.read_text(errors="replace"))
    try:
        return parsedate_to_datetime(field[1] if field else "").astimezone(UTC).date().isoformat()
    except ValueError:
        return ""


def reason_of(failed: Result) -> str:
    """Return apt's first error."""
    lines = failed.stderr.splitlines()
    errors = [line.removeprefix("E: ") for line in lines if line.startswith("E: ")]
    return " ".join(next(iter(errors or lines), f"apt exited with {failed.returncode}").split())


def counted(names: list[str], noun: str) -> str:
    """Return the number of packages with the first names, such as "2 updates (bash, tar)"."""
    shown = ", ".join(names[:NAMED]) + (", ..." if len(names) > NAMED else "")
    return f"{len(names)} {noun}{'' if len(names) == 1 else 's'} ({shown})"
