"""Add, promote and withdraw the packages of a repository: rpms are signed, and no file is ever replaced.

Each channel has directories of its own, which determine its packages; a package in both channels is one file with two
hard links.
"""

import os
import shutil
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.versions import version_key
from consul_docker_host.package.archive_sources import CHANNELS, DEFAULT_CHANNEL, PACKAGE, TESTING
from consul_docker_host.repository.apt import read_deb
from consul_docker_host.repository.catalogue import Catalogue, Item, Reader
from consul_docker_host.repository.signing import Signer
from consul_docker_host.repository.swap import link_file, settle, write_bytes
from consul_docker_host.repository.yum import read_rpm

# The SHA-256 before signing and the name of each withdrawn file, so that no build and no copy brings it back.
WITHDRAWN = "withdrawn.txt"
READERS: Mapping[str, Reader] = {"apt": read_deb, "rpm": read_rpm}
KINDS = {".deb": "apt", ".rpm": "rpm"}
# So many of the published versions are named in an error.
NAMED = 5


def packages_in(dist: Path, *, with_consul: bool) -> tuple[Path, ...]:
    """Return the packages of a build, sorted; with ``with_consul`` also those of ``inv consul``."""
    folders = (dist, dist / "consul") if with_consul else (dist,)
    packages = (path for folder in folders for suffix in KINDS for path in folder.glob(f"*{suffix}"))
    return tuple(sorted(path for path in packages if path.is_file()))


def read_withdrawn(root: Path) -> dict[str, str]:
    """Return the digest of each withdrawn file by its name."""
    lines = (root / WITHDRAWN).read_text().splitlines() if (root / WITHDRAWN).exists() else []
    return {name: digest for digest, _, name in (line.partition("  ") for line in lines) if name}


class Section:
    """The packages of one ``kind`` ("apt", "rpm") and channel; the indices' paths are relative to ``base``."""

    def __init__(self, root: Path, kind: str, channel: str, memory: Path) -> None:
        self.kind, self.channel = kind, channel
        self.base = root / "apt" if kind == "apt" else root / "rpm" / channel
        self.folder = self.base / (f"pool/{channel}" if kind == "apt" else "packages")
        self.catalogue = Catalogue(memory / f"{kind}-{channel}.json")

    def place(self, item: Item) -> Path:
        """Return the path for a package; debs are grouped by their package's name, as in Debian's own archive."""
        folder = self.folder / item.name[:1] / item.name if self.kind == "apt" else self.folder
        return folder / item.file

    def item(self, file: Path | str) -> Item:
        """Return the item of one of its files."""
        return self.catalogue.item(file, str(file).removeprefix(f"{self.base}/"), READERS[self.kind])

    def items(self) -> tuple[Item, ...]:
        """Return its packages, in the order of the indices."""
        suffix = ".deb" if self.kind == "apt" else ".rpm"
        # Strings instead of Path objects, because there are thousands of files.
        files = (f"{parent}/{name}" for parent, _, names in os.walk(self.folder) for name in names)
        return tuple(self.item(file) for file in sorted(files) if file.endswith(suffix))


class Pool:
    """The packages of a repository that is not served yet; ``memory`` is the directory of their catalogues.

    `admit`, `promote` and `withdraw` return the names of the files that they have added or removed.
    """

    def __init__(self, root: Path, memory: Path) -> None:
        self.root = root
        self.sections = {f"{kind}/{name}": Section(root, kind, name, memory) for kind in READERS for name in CHANNELS}

    def admit(self, files: Sequence[Path], *, channel: str, signer: Signer) -> tuple[str, ...]:
        """Add new packages to a channel; raise BuildError for a published name with another content."""
        mistakes, added, unsigned, withdrawn = [], [], [], read_withdrawn(self.root)
        for file in files:
            kind = KINDS[file.suffix]
            item = READERS[kind](file, file.name)
            target, copies = self.sections[f"{kind}/{channel}"].place(item), self._find_copies(kind, item)
            if withdrawn.get(file.name) == item.unsigned:
                say(f"{file.name} was withdrawn, and is not published again")
            elif file.name in withdrawn:
                mistakes.append(f"{file}: a package of this name was published, and then withdrawn")
            elif others := [path.relative_to(self.root) for path in copies if copies[path].unsigned != item.unsigned]:
                mistakes.append(f"{file}: differs from {others[0]}, which is published under the same name")
            elif target not in copies:
                added.append(file.name)
                if copies:
                    link_file(next(iter(copies)), target)
                else:
                    write_bytes(target, file)
                    shutil.copystat(file, target)
                    target.chmod(0o644)
                    unsigned += [target] if kind == "rpm" else []
        if mistakes:
            hint = "published files never change: give the new package its own version ([package] in the settings)"
            raise BuildError("\n".join(mistakes), hint=hint)
        signer.sign_rpms(unsigned)
        for path in unsigned:
            settle(path)
        return tuple(added)

    def promote(self, package: str, version: str) -> tuple[str, ...]:
        """Link a version and its keyring package from testing into stable."""
        self._require_version(package, version, (TESTING,))
        added = []
        for section, item in self._list({package, PACKAGE}, (TESTING,)):
            target = self.sections[f"{section.kind}/{DEFAULT_CHANNEL}"].place(item)
            if _read_version(item) == version and not target.exists():
                link_file(section.base / item.path, target)
                added.append(item.file)
        return tuple(added)

    def withdraw(self, package: str, version: str) -> tuple[str, ...]:
        """Remove a version for good. Its keyring package stays, because it may have a new key."""
        self._require_version(package, version, CHANNELS)
        items = (item for _, item in self._list({package}, CHANNELS) if _read_version(item) == version)
        files = {item.file: item.unsigned for item in items}
        self.ban(files)
        return tuple(files)

    def ban(self, files: Mapping[str, str]) -> None:
        """Add files to those that are withdrawn, and remove all of them from the channels."""
        if every := read_withdrawn(self.root) | dict(files):
            write_bytes(self.root / WITHDRAWN, "".join(f"{every[name]}  {name}\n" for name in sorted(every)).encode())
            for section in self.sections.values():
                for file in [file for file in section.folder.rglob("*") if file.name in every]:
                    file.unlink()

    def _find_copies(self, kind: str, item: Item) -> dict[Path, Item]:
        """Return the published files that have the name of a package's file."""
        sections = (self.sections[f"{kind}/{channel}"] for channel in CHANNELS)
        return {path: section.item(path) for section in sections if (path := section.place(item)).exists()}

    def _list(self, packages: Collection[str], channels: Collection[str]) -> list[tuple[Section, Item]]:
        sections = (section for section in self.sections.values() if section.channel in channels)
        return [(section, item) for section in sections for item in section.items() if item.name in packages]

    def _require_version(self, package: str, version: str, channels: Collection[str]) -> None:
        known = sorted({_read_version(item) for _, item in self._list({package}, channels)}, key=version_key)
        if version not in known:
            hint = f"its newest versions there are {', '.join(known[-NAMED:])}" if known else "it has no version there"
            reason = f"{package} has no such version in {' or '.join(channels)}"
            raise BuildError(f"--version {version}: {reason}", hint=hint)


def _read_version(item: Item) -> str:
    """Return the version without an rpm's revision."""
    return item.version.partition("-")[0]
