"""The text of CHANGELOG.md: the notes of one version, and the heading that a release gives to what is unreleased."""

from datetime import date
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.changelog import HEADING, UNRELEASED, unwrap


def find_section(text: str, heading: str) -> str:
    """Return what is below a heading, until the next one of its level; empty if there is no such heading."""
    lines = text.splitlines()
    start = next((number for number, line in enumerate(lines, 1) if line.strip() == heading), len(lines))
    end = next((number for number in range(start, len(lines)) if lines[number].startswith("## ")), len(lines))
    return "\n".join(lines[start:end]).strip()


def notes_of(path: Path, version: str) -> str:
    """Return the notes of a version in Markdown for GitHub, which shows each line end; BuildError without an entry."""
    text = path.read_text()
    headings = [line.strip() for line in text.splitlines() if HEADING.fullmatch(line.strip())]
    heading = next((each for each in headings if each.split()[1] == version), "")
    section = find_section(text, heading) if heading else ""
    if not section:
        raise BuildError(f"{path}: has no notes of {version}", hint=f"./inv release --version {version} dates them")
    return "\n".join(unwrap(section.splitlines())) + "\n"


def date_unreleased(text: str, version: str, day: date) -> str:
    """Return the changelog with the unreleased notes as those of a version, below an empty heading for the next."""
    return text.replace(f"{UNRELEASED}\n", f"{UNRELEASED}\n\n## {version} - {day.isoformat()}\n", 1)
