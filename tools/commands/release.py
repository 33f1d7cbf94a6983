"""The tasks that release a version."""

from datetime import UTC, datetime

from consul_docker_host.commands.build import read_settings
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import NOTHING_GIVEN, Given
lazy from tools.release import addresses
lazy from tools.release.image_digests import pin_images
lazy from tools.release.lock_files import write_locks
lazy from tools.release.notes import notes_of
lazy from tools.release.sbom import write_documents
lazy from tools.release.status import Candidate, as_table, examine
lazy from tools.release.tag import publish
lazy from tools.release.version import current_version


def release(*, version: str = "", dry: bool = False) -> None:
    """Show whether a version is ready, then date its notes, tag it and push, which starts the release workflow."""
    work = Workspace()
    current = current_version(work)
    candidate = Candidate(version=version or current, current=current)
    rows = examine(work, candidate)
    for line in as_table(rows):
        say(line)
    missing = [row.name for row in rows if row.remedy]
    if missing:
        raise BuildError(f"{candidate.version} is not ready: {', '.join(missing)}", hint="the table has the remedies")
    if not dry:
        say(f"pushed {publish(work, candidate, datetime.now(UTC).date())}: the release workflow publishes it")


def check_addresses() -> None:
    """Fail while the maintainer, the homepage or the repository's address is a placeholder."""
    say(addresses.check_addresses(Workspace()))


def print_notes(*, version: str = "") -> None:
    """Print a version's notes from CHANGELOG.md in Markdown, for its page on GitHub."""
    work = Workspace()
    current = current_version(work)
    # The tag of a release is pushed by hand as well, and the packages have the version of the settings.
    if version.removeprefix("v") not in {"", current}:
        hint = "package.version in packaging/settings.toml has to be that of the tag"
        raise BuildError(f"{version}: this checkout builds {current}", hint=hint)
    say(notes_of(work.root / "CHANGELOG.md", current).rstrip())


def write_sbom(*, settings: Given = NOTHING_GIVEN, out: str = "") -> None:
    """Write an SPDX document beside each package in dist/, with its files and dependencies."""
    work = Workspace().into(out)
    for path in write_documents(work, read_settings(work, settings)):
        say(work.shown(path))


def lock(*, upgrade: bool = False) -> None:
    """Write locks/ from pyproject.toml: every package that a task needs, with its hashes; and the digests of images."""
    write_locks(Workspace(), upgrade=upgrade)
    pin_images(Workspace())
