"""Read the project's name from a .env file.

This module has no heavy imports, because a build that is up to date reads the name to find that out.
"""

import re
from pathlib import Path

VARIABLE = "COMPOSE_PROJECT_NAME"
ASSIGNMENT = re.compile(rf"""\s*(?:export\s+)?{VARIABLE}\s*[=:]\s*["']?([^\s"'#]*)""")


def name_in_env_file(directory: Path) -> tuple[int, str]:
    """Return the line and the name that count in the directory's .env; 0 and no name if it sets none."""
    path = directory / ".env"
    try:
        text = path.read_text(encoding="utf-8-sig", errors="replace") if path.is_file() else ""
    except OSError:
        text = ""
    lines = enumerate(text.split("\n"), 1)
    return max(((number, found[1]) for number, line in lines if (found := ASSIGNMENT.match(line))), default=(0, ""))
