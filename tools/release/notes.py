"""The text of CHANGELOG.md: the notes of one version, and the heading that a release gives to what is unreleased."""

import re
from datetime import date
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.changelog import HEADING, UNRELEASED

# The first line of a paragraph or of a list's entry; other lines go on with the one before.
BEGINNING = re.compile(r"\s*$|\s*[-*#]")


def find_section(text: str, heading: str) -> str:
    """Return what is below a heading, until the next one of its level; empty if there is no such heading."""
    lines = text.splitlines()
    start = next((number for number, line in enumerate(lines, 1) if line.strip() == heading), len(lines))
    end = next((number for number in range(start, len(lines)) if lines[number].startswith("## ")), len(lines))
    return "\n".join(lines[start:end]).strip()


def count_notes(section: str) -> int:
    """Return the number of a section's notes."""
    return sum(line.startswith("- ") for line in section.splitlines())


def notes_of(path: Path, version: str) -> str:
    """Return the notes of a version in Markdown for GitHub, which shows each line end; BuildError without an entry."""
    text = path.read_text()
    headings = [line.strip() for line in text.splitlines() if HEADING.fullmatch(line.strip())]
    heading = next((each for each in headings if each.split()[1] == version), "")
    section = find_section(text, heading) if heading else ""
    if not section:
        raise BuildError(f"{path}: has no notes of {version}", hint=f"./inv release --version {version} dates them")
    return unwrap(section)


def unwrap(section: str) -> str:
    """Return a text with each paragraph, and each entry of a list, in one line."""
    lines: list[str] = []
    for line in section.splitlines():
        if not lines or BEGINNING.match(line) or not lines[-1].strip():
            lines.append(line)
        else:
            lines[-1] = f"{lines[-1]} {line.strip()}"
    return "\n".join(lines) + "\n"


def date_unreleased(text: str, version: str, day: date) -> str:
    """Return the changelog with the unreleased notes as those of a version, below an empty heading for the next."""
    return text.replace(f"{UNRELEASED}\n", f"{UNRELEASED}\n\n## {version} - {day.isoformat()}\n", 1)
