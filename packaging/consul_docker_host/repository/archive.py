"""Run one publication: add new packages to the served repository and write its indices.

The new repository is a directory beside the served one, with hard links to the files that are kept. It replaces the
served one atomically, so an interruption before that leaves the repository unchanged.
"""

import hashlib
import json
import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

import yaml

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import command
from consul_docker_host.core.workspace import PROJECT, Workspace, content_key, file_digest, write_text
from consul_docker_host.package.archive_sources import (
    CHANNELS,
    DEFAULT_CHANNEL,
    KEY_NAME,
    PACKAGE,
    apt_source,
    source_name,
    yum_source,
)
from consul_docker_host.package.plan import RepositoryPlan
from consul_docker_host.repository import apt, page, yum
from consul_docker_host.repository.catalogue import Item, is_consul
from consul_docker_host.repository.intake import Pool, packages_in, read_withdrawn
from consul_docker_host.repository.signing import Signer
from consul_docker_host.repository.swap import link_file, link_folder, replace_folder, write_bytes
from consul_docker_host.snippets import installer
from consul_docker_host.snippets.programs import SCRIPTS

# For https://salsa.debian.org/extrepo-team/extrepo-data, or a collection of one's own.
EXTREPO = "extrepo.yaml"
# Replaced indices are kept for clients, proxies and mirrors that still have the signed file which names them.
KEPT = timedelta(days=7)

# Changes the packages of a pool, and returns the names of the files that it has added or removed.
type Step = Callable[[Pool], tuple[str, ...]]


@dataclass(frozen=True, slots=True, kw_only=True)
class Published:
    """The result of a run: the files that its step names, the channels' packages now, and whether they changed."""

    added: tuple[str, ...]
    items: dict[str, tuple[Item, ...]]
    is_changed: bool


class Record:
    """The memory between runs: keys of the written parts, digests of signed files, and when files were retired."""

    made: dict[str, str]
    signed: dict[str, str]
    retired: dict[str, float]

    def __init__(self, file: Path) -> None:
        self.file = file
        try:
            state = json.loads(file.read_text())
            self.made, self.signed, self.retired = (dict(state[name]) for name in ("made", "signed", "retired"))
        except OSError, ValueError, KeyError, TypeError:
            self.made, self.signed, self.retired = {}, {}, {}

    def save(self) -> None:
        """Write the record."""
        state = {"made": self.made, "signed": self.signed, "retired": self.retired}
        write_text(self.file, json.dumps(state, indent=1) + "\n")


def served_folder(work: Workspace) -> Path:
    """Return the directory that a web server serves."""
    return work.dist / "repository"


def memory_folder(work: Workspace) -> Path:
    """Return the directory of the memory between runs; it may be removed at any time."""
    return work.memory("repository")


def check_channel(channel: str) -> None:
    """Raise BuildError for an unknown channel."""
    if channel not in CHANNELS:
        raise BuildError(f"--channel {channel}: unknown channel", hint=f"use {' or '.join(CHANNELS)}")


def publish(
    work: Workspace, plan: RepositoryPlan, signer: Signer, folder: Path, *, channel: str, with_consul: bool
) -> Published:
    """Add the packages of dist/ to a channel; ``folder`` is empty and on dist/'s file system, for the new tree.

    The caller keeps other builds out. A mistake raises BuildError and leaves the served repository unchanged.
    """
    check_channel(channel)
    packages = packages_in(work.dist, with_consul=with_consul)
    if not packages and not served_folder(work).exists():
        raise BuildError(f"{work.dist}: contains no deb and no rpm", hint=f"{command()} build makes them")
    admit = partial(Pool.admit, files=packages, channel=channel, signer=signer)
    return change(work, plan, signer, folder, admit, with_consul=with_consul)


def change(
    work: Workspace, plan: RepositoryPlan, signer: Signer, folder: Path, step: Step, *, with_consul: bool = True
) -> Published:
    """Replace the served repository by one whose packages ``step`` has changed; see `publish`."""
    run = _Run(work, plan, signer, folder / "repository")
    if run.old.is_symlink():
        hint = "make it a directory, and the web server's root a link to it"
        raise BuildError(f"{run.old}: is a symbolic link, and would be replaced by a directory", hint=hint)
    return run.publish(step, with_consul=with_consul)


class _Run:
    """One run: the old tree, the new tree and the memory."""

    def __init__(self, work: Workspace, plan: RepositoryPlan, signer: Signer, new: Path) -> None:
        self.plan, self.signer = plan, signer
        self.old, self.new, self.memory = served_folder(work), new, memory_folder(work)
        self.state = Record(self.memory / "state.json")
        self.now = datetime.now(tz=UTC)

    def publish(self, step: Step, *, with_consul: bool) -> Published:
        """Write the new tree and replace the old one by it."""
        self.new.mkdir(mode=0o755)
        pool = Pool(self.new, self.memory)
        for section in pool.sections.values():
            section.folder.mkdir(parents=True)
            link_folder(self.old / section.folder.relative_to(self.new), section.folder)
        pool.ban(read_withdrawn(self.old))
        added = step(pool)
        items = {name: section.items() for name, section in pool.sections.items()}
        if not with_consul:
            refuse_consul(items)
        made = {name: self.key(name, each) for name, each in items.items()}
        made["page"] = self.page_key(items)
        # If a run was killed just before its end, the record does not describe this tree, and is not used.
        if self.state.signed != signed_files(self.old):
            self.state.made = {}
        # A withdrawn file may have come back with an outdated copy of the tree.
        is_changed = made != self.state.made or self.plan.valid_days > 0 or has_withdrawn(self.old)
        if is_changed:
            same = {name for name in made if self.state.made.get(name) == made[name]}
            for name in CHANNELS:
                self.write_apt(name, items[f"apt/{name}"], is_same=f"apt/{name}" in same)
                self.write_rpm(name, items[f"rpm/{name}"], is_same=f"rpm/{name}" in same)
            self.write_public(items)
            retired = self.keep_retired()
            for parent, _, _ in os.walk(self.new):
                Path(parent).chmod(0o755)  # whatever the caller's umask
            replace_folder(self.new, self.old)
            self.state.made, self.state.retired, self.state.signed = made, retired, signed_files(self.old)
            self.state.save()
        for section in pool.sections.values():
            section.catalogue.save()
        return Published(added=added, items=items, is_changed=is_changed)

    def key(self, name: str, items: tuple[Item, ...]) -> str:
        """Return one key for everything that a channel's metadata depend on, except the clock."""
        signers = [key.fingerprint for key in self.signer.keys]
        parts = [name, *signers, str(self.plan.valid_days)]
        return content_key([*parts, *(part for item in items for part in (item.path, item.sha256))])

    def page_key(self, items: dict[str, tuple[Item, ...]]) -> str:
        """Return one key for the page and the other files for people."""
        parts = [
            self.plan.url,
            self.plan.key,
            page.TEMPLATE.read_text(),
            str(self.plan.valid_days),
            self.installer(items),
        ]
        return content_key([*parts, *(item.sha256 for each in items.values() for item in each)])

    def installer(self, items: dict[str, tuple[Item, ...]]) -> str:
        """Return install.sh."""
        stable = [{item.name for item in items[f"{kind}/{DEFAULT_CHANNEL}"]} for kind in ("apt", "rpm")]
        has_keyring = all(PACKAGE in names for names in stable if names)
        return installer.repository_installer(self.plan, SCRIPTS, has_keyring=has_keyring)

    def write_apt(self, channel: str, items: tuple[Item, ...], *, is_same: bool) -> None:
        """Write dists/CHANNEL, or link the old one if it is up to date."""
        former, folder = self.old / "apt" / "dists" / channel, self.new / "apt" / "dists" / channel
        if is_same and not self.plan.valid_days:
            link_folder(former, folder)
            return
        files = apt.index_files(items, former)
        release = apt.release_text(channel, files, now=self.now, valid_days=self.plan.valid_days)
        apt.write_channel(folder, files, release, self.signer)

    def write_rpm(self, channel: str, items: tuple[Item, ...], *, is_same: bool) -> None:
        """Write rpm/CHANNEL/repodata, or link the old one if it is up to date."""
        former, folder = self.old / "rpm" / channel, self.new / "rpm" / channel
        if is_same:
            link_folder(former / yum.REPODATA, folder / yum.REPODATA)
            return
        yum.write_metadata(folder, items, self.signer)

    def write_public(self, items: dict[str, tuple[Item, ...]]) -> None:
        """Write the key, the files that are copied to hosts, and the page that explains it."""
        self.write(KEY_NAME, self.plan.key)
        for channel in CHANNELS:
            name = source_name(channel)
            source, repo = apt_source(self.plan.url, channel, self.plan.package), yum_source(self.plan.url, channel)
            self.write(f"apt/{channel}/{name}.sources", source)
            self.write(f"rpm/{channel}/{name}.repo", repo)
        self.write(EXTREPO, extrepo_entry(self.plan))
        self.write(installer.NAME, self.installer(items))
        self.write(installer.PIN, installer.pin_script(self.plan.consul_version, SCRIPTS))
        self.write("index.html", page.page(self.plan, items, self.signer.keys))

    def write(self, name: str, text: str) -> None:
        """Write a file; an unchanged one is linked, so that it keeps its time stamp."""
        former, content = self.old / name, text.encode()
        if former.is_file() and former.read_bytes() == content:
            link_file(former, self.new / name)
        else:
            write_bytes(self.new / name, content)

    def keep_retired(self) -> dict[str, float]:
        """Keep files that only the old tree's signed files name for a while; return when each was retired."""
        current, kept, now = current_names(self.new), {}, self.now.timestamp()
        for path in named_files(self.old):
            name = str(path.relative_to(self.old))
            if name in current:
                continue
            since = self.state.retired.get(name, now)
            if now - since < KEPT.total_seconds():
                link_file(path, self.new / name)
                kept[name] = since
            else:
                (self.new / name).unlink(missing_ok=True)
        return kept


def extrepo_entry(plan: RepositoryPlan) -> str:
    """Return the entry by which Debian's extrepo enables this repository."""
    entry = {
        "description": "Consul and DNS at one address on every Docker host",
        "gpg-key-checksum": {"sha256": hashlib.sha256(plan.key.encode()).hexdigest()},
        "gpg-key-file": KEY_NAME,
        "policy": "main",
        "source": {
            "Types": "deb",
            "URIs": f"{plan.url.rstrip('/')}/apt",
            "Suites": CHANNELS[0],
            "Components": apt.COMPONENT,
        },
    }
    return yaml.safe_dump({PROJECT: entry}, explicit_start=True)


def refuse_consul(items: Mapping[str, Sequence[Item]]) -> None:
    """Raise BuildError if the repository would contain Consul without --with-consul."""
    paths = sorted({item.path for each in items.values() for item in each if is_consul(item)})
    if paths:
        hint = (
            "add --with-consul if only your own network is served; otherwise move it out of dist/ and dist/repository/"
        )
        raise BuildError(f"{', '.join(paths)}: Consul's licence (BUSL) forbids publishing it", hint=hint)


def has_withdrawn(root: Path) -> bool:
    """Return whether a tree has a file that was withdrawn."""
    withdrawn = read_withdrawn(root)
    return bool(withdrawn) and any(not withdrawn.keys().isdisjoint(names) for _, _, names in os.walk(root))


def signed_files(root: Path) -> dict[str, str]:
    """Return the SHA-256 of a tree's signed files, by their paths below ``root``."""
    patterns = ("apt/dists/*/InRelease", f"rpm/*/{yum.REPODATA}/repomd.xml.asc")
    paths = sorted(path for pattern in patterns for path in root.glob(pattern))
    return {str(path.relative_to(root)): file_digest(path) for path in paths}


def named_files(root: Path) -> Iterator[Path]:
    """Yield the files of a repository that a signed file names by their hashes."""
    yield from root.glob(f"apt/dists/*/{apt.COMPONENT}/*/{apt.BY_HASH}/*")
    yield from root.glob(f"rpm/*/{yum.REPODATA}/*-*")


def current_names(root: Path) -> set[str]:
    """Return the paths below ``root`` of the files that the current signed files name by their hashes."""
    names = set()
    for release in root.glob("apt/dists/*/Release"):
        for digest, index in re.findall(r"^ ([0-9a-f]{64}) [0-9]+ (\S+)$", release.read_text("utf-8"), re.MULTILINE):
            names.add(str(release.parent.relative_to(root) / Path(index).parent / apt.BY_HASH / digest))
    for repomd in root.glob(f"rpm/*/{yum.REPODATA}/repomd.xml"):
        channel = repomd.parents[1].relative_to(root)
        names |= {str(channel / href) for href in re.findall(r'<location href="([^"]+)"', repomd.read_text("utf-8"))}
    return names
