"""Date a version in the checkout, and push its tag, by which the release workflow starts."""

import shlex
from datetime import date

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import follow
from consul_docker_host.core.workspace import PROJECT, Workspace, write_text
from tools.release.notes import date_unreleased
from tools.release.status import BRANCH, Candidate
from tools.release.version import current_version, rewrite_manual, settings_file, write_version

GIT_SECONDS = 120.0


def date_version(work: Workspace, version: str, day: date) -> tuple[str, ...]:
    """Write the version into the settings and the manual, date its notes, and return the changed paths."""
    pages = rewrite_manual(work, current_version(work), version)
    write_version(work, version)
    changelog = work.root / "CHANGELOG.md"
    write_text(changelog, date_unreleased(changelog.read_text(), version, day))
    return tuple(str(path.relative_to(work.root)) for path in (settings_file(work), changelog, *pages))


def publish(work: Workspace, candidate: Candidate, day: date) -> str:
    """Commit the version if it is new, tag it, push both, and return the tag."""
    version = candidate.version
    tag, undo = f"v{version}", ""
    if candidate.is_new:
        files = date_version(work, version, day)
        git(work, "commit", "--quiet", f"--message=release: Publish {version}", "--", *files, hint="git restore .")
        undo = "; git reset --hard HEAD~1"
    git(work, "tag", "--annotate", f"--message={PROJECT} {version}", tag, hint="see above")
    push = ("push", "--atomic", "origin", BRANCH, tag)
    git(work, *push, hint=f"{shlex.join(['git', *push])} repeats it; git tag --delete {tag}{undo} takes it back")
    return tag


def git(work: Workspace, *arguments: str, hint: str) -> None:
    """Run git as the user would, with the user's keys and agents; BuildError with the hint if it fails."""
    if code := follow(["git", *arguments], cwd=work.root, timeout=GIT_SECONDS):
        raise BuildError(f"{shlex.join(['git', *arguments])}: exited with {code}", hint=hint)
