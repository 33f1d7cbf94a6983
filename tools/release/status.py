"""Find out whether a version can be released: a row for each condition, with the remedy where it is not met."""

import re
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.checkout import clean_commit, project_files
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import stage, table
from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.versions import version_key
from consul_docker_host.core.workspace import Workspace, file_digest
from consul_docker_host.package.archive_sources import KEY_NAME
from consul_docker_host.package.changelog import UNRELEASED, list_notes, read_changelog
from consul_docker_host.repository.publish import warnings
from consul_docker_host.repository.signing import read_keys, usable
from consul_docker_host.settings.files import archive_key
from tools.release.addresses import check_addresses
from tools.release.image_digests import FILES, IMAGE
from tools.release.notes import find_section

BRANCH = "main"
# The public key of the repository that the release workflow signs; the secret one is a secret of the workflow.
KEY_FILE = "packaging/archive.asc"
SECRET_HINT = "gpg --homedir DIR --armor --export-secret-keys | gh secret set ARCHIVE_KEY --env release"  # noqa: S105
# Attestations need a public repository. Only tags may use the two environments.
NEW_ORIGIN = """gh repo create OWNER/REPOSITORY --public --source . --push
api='repos/{owner}/{repo}' policy=deployment_branch_policy
gh api --method POST "$api/pages" -f build_type=workflow
for name in release github-pages; do
  gh api --method PUT "$api/environments/$name" -F "${policy}[protected_branches]=false" \\
    -F "${policy}[custom_branch_policies]=true"
  gh api --method POST "$api/environments/$name/deployment-branch-policies" -f 'name=v*' -f type=tag
done
sudo ./inv test.consul --consul latest  # first of all; or on GitHub: gh workflow run consul"""
PLAIN = re.compile(r"[0-9]+\.[0-9]+\.[0-9]+")
# The two copies differ in their path, its length, and the time zone.
COPIES = {"one": "UTC", "another directory": "Pacific/Kiritimati"}
SHOWN = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class Row:
    """One condition of a release: what is the case, and the remedy if that prevents the release."""

    name: str
    text: str
    remedy: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Candidate:
    """The version to release, and the version that the checkout has; they are equal if it is prepared already."""

    version: str
    current: str

    @property
    def is_new(self) -> bool:
        """Whether the release has to write the version into the checkout."""
        return self.version != self.current


def examine(work: Workspace, candidate: Candidate) -> tuple[Row, ...]:
    """Return every condition; none of them changes the checkout."""
    conditions: dict[str, Callable[[], str]] = {
        "version": lambda: check_version(work, candidate),
        "changelog": lambda: check_changelog(work, candidate),
        "checkout": lambda: check_checkout(work),
        "reproducible": lambda: check_builds(work),
        "key": lambda: check_key(work),
        "addresses": lambda: check_addresses(work),
        "images": lambda: check_images(work),
    }
    rows = []
    for name, check in conditions.items():
        try:
            rows.append(Row(name=name, text=check()))
        except BuildError as error:
            rows.append(Row(name=name, text=error.message, remedy=error.hint or "see above"))
    return tuple(rows)


def as_table(rows: Sequence[Row]) -> Iterator[str]:
    """Yield the lines of the table, each remedy below its row."""
    lines = table(("", "", ""), [(row.name, "no" if row.remedy else "ok", row.text.splitlines()[0]) for row in rows])
    indent = " " * (max(len(row.name) for row in rows) + 6)
    for row, line in zip(rows, lines[1:], strict=True):
        yield line
        yield from (f"{indent}-> {remedy}" for remedy in row.remedy.splitlines())


def check_version(work: Workspace, candidate: Candidate) -> str:
    """Return which version follows which; BuildError unless it is new and higher than all tags."""
    version = candidate.version
    if not PLAIN.fullmatch(version):
        raise BuildError(f"{version} is not a version such as 1.4.0", hint="--version 1.4.0")
    tags = run(["git", "tag", "--list", "v*"], cwd=work.root).stdout.split()
    released = sorted((tag[1:] for tag in tags if PLAIN.fullmatch(tag[1:])), key=version_key)
    if released and version_key(version) <= version_key(released[-1]):
        raise BuildError(f"{version} does not follow {released[-1]}, the last release", hint="give a higher --version")
    return f"{version}, after {released[-1]}" if released else f"{version}, the first release"


def check_changelog(work: Workspace, candidate: Candidate) -> str:
    """Return how many notes the version has; BuildError if it has none, or if some would belong to no version."""
    path = work.root / "CHANGELOG.md"
    releases = read_changelog(path)
    unreleased = len(list_notes(find_section(path.read_text(), UNRELEASED).splitlines()))
    if candidate.is_new:
        if not unreleased:
            raise BuildError(f"CHANGELOG.md: no note below '{UNRELEASED}'", hint="write what users notice")
        return f"notes to be dated today: {unreleased}"
    if releases[0].version != candidate.version:
        reason = f"CHANGELOG.md: the newest version is {releases[0].version}, not {candidate.version}"
        raise BuildError(reason, hint="package.version in packaging/settings.toml has to be the same")
    if unreleased:
        reason = f"CHANGELOG.md: notes below '{UNRELEASED}', not in {candidate.version}: {unreleased}"
        raise BuildError(reason, hint="move them, or give a new --version")
    return f"notes of {releases[0].day.isoformat()}: {len(releases[0].notes)}"


def check_checkout(work: Workspace) -> str:
    """Return the commit; BuildError unless it is all there is, on the branch, and what others have."""
    branch = run(["git", "branch", "--show-current"], cwd=work.root).stdout.strip()
    if branch != BRANCH:
        raise BuildError(f"on {branch or 'no branch'}, not on {BRANCH}", hint=f"git switch {BRANCH}")
    commit = clean_commit(work.root)
    if not commit:
        changed = run(["git", "status", "--porcelain"], cwd=work.root).stdout.splitlines()
        names = ", ".join(line[3:] for line in changed[:SHOWN])
        raise BuildError(f"not committed: {names}", hint="commit or stash them")
    if "origin" not in run(["git", "remote"], cwd=work.root).stdout.split():
        raise BuildError("this clone has no origin", hint=NEW_ORIGIN)
    listing = run(
        ["git", "ls-remote", "origin", f"refs/heads/{BRANCH}"],
        cwd=work.root,
        env={**network_environment(), "GIT_TERMINAL_PROMPT": "0"},
        check=False,
    )
    if listing.returncode:
        reason = next(iter(listing.output.strip().splitlines()), "").removeprefix("fatal: ")
        raise BuildError(f"origin does not answer: {reason}", hint="git remote -v shows its address")
    if listing.stdout.split()[:1] != [commit]:
        raise BuildError(f"{commit[:12]} is not what origin has on {BRANCH}", hint="git pull --rebase, then git push")
    return f"{commit[:12]} on {BRANCH}, as on origin"


def check_builds(work: Workspace) -> str:
    """Build two copies of the checkout in different directories; BuildError names the artefacts that differ."""
    begin = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="release-") as folder, stage("building twice"):
        digests = [build_copy(work, Path(folder, name), zone) for name, zone in COPIES.items()]
    names = sorted({*digests[0], *digests[1]})
    different = [name for name in names if digests[0].get(name) != digests[1].get(name)]
    if different:
        raise BuildError(f"two builds differ in {', '.join(different)}", hint="compare them with diffoscope")
    return f"{len(names)} artefacts, built twice with the same bytes in {time.monotonic() - begin:.0f} s"


def build_copy(work: Workspace, copy: Path, zone: str) -> dict[str, str]:
    """Build a copy of the checkout, and return the SHA-256 of each artefact by its path in dist/."""
    for name in project_files(work.root):
        target = copy / name
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_bytes((work.root / name).read_bytes())
    run([sys.executable, str(copy / "tasks.py"), "build", "--backend", "nfpm"], cwd=copy, env={"TZ": zone})
    built = [path for path in (copy / "dist").rglob("*") if path.is_file()]
    return {str(path.relative_to(copy / "dist")): file_digest(path) for path in built}


def check_images(work: Workspace) -> str:
    """Return how many container images the defaults have; BuildError names those whose tag can be moved."""
    images = [(file, image) for file in FILES for image in IMAGE.finditer((work.root / file).read_text())]
    if movable := [f"{each['name']}:{each['tag']} in {file}" for file, each in images if "@" not in each[0]]:
        hint = "./inv lock && ./inv docs && ./inv test.unit --args=--rewrite-golden  # where its registry is in reach"
        raise BuildError(f"no digest for {', '.join(movable)}", hint=hint)
    return f"pinned by their digests: {len(images)}"


def check_key(work: Workspace) -> str:
    """Return the key that signs the repository; BuildError without one that hosts accept for some time."""
    if not (work.root / KEY_FILE).exists():
        hint = f"./inv repo.key --folder DIR && cp DIR/{KEY_NAME} {KEY_FILE}\n{SECRET_HINT}"
        raise BuildError(f"{KEY_FILE}: is missing, so hosts could not verify the repository", hint=hint)
    try:
        keys = usable(read_keys(archive_key(work.root, KEY_FILE)), KEY_FILE)
    except ValueError as error:
        raise BuildError(str(error), hint="export it again") from error
    if soon := list(warnings(keys, now=time.time())):
        raise BuildError(soon[0].partition(": ")[0], hint=soon[0].partition(": ")[2])
    return f"{', '.join(key.fingerprint for key in keys)}, in {KEY_FILE}"
