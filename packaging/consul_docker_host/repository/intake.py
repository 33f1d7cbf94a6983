"""List the repository's packages by its directories, and add new ones: rpms are signed, and no file is ever replaced.

Each channel has a pool of its own, so its directory determines its packages; a package in both channels is one file
with two hard links.
"""

import os
import shutil
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.package.archive_sources import CHANNELS
from consul_docker_host.repository.catalogue import Catalogue, Item, Reader
from consul_docker_host.repository.debs import read_deb
from consul_docker_host.repository.rpms import read_rpm
from consul_docker_host.repository.signing import Signer
from consul_docker_host.repository.swap import link_file, settle, write_bytes

# The SHA-256 before signing and the name of each withdrawn file, so that no build and no copy brings it back.
WITHDRAWN = "withdrawn.txt"
READERS: Mapping[str, Reader] = {"apt": read_deb, "rpm": read_rpm}
REPOSITORY_TYPES = {".deb": "apt", ".rpm": "rpm"}


def packages_in(dist: Path, *, with_consul: bool) -> tuple[Path, ...]:
    """Return the packages of a build, sorted; with ``with_consul`` also those of ``inv consul``."""
    folders = (dist, dist / "consul") if with_consul else (dist,)
    packages = (path for folder in folders for suffix in REPOSITORY_TYPES for path in folder.glob(f"*{suffix}"))
    return tuple(sorted(path for path in packages if path.is_file()))


def read_withdrawn(root: Path) -> dict[str, str]:
    """Return the digest of each withdrawn file by its name."""
    lines = (root / WITHDRAWN).read_text().splitlines() if (root / WITHDRAWN).exists() else []
    return {name: digest for digest, _, name in (line.partition("  ") for line in lines) if name}


@dataclass(frozen=True, slots=True, kw_only=True)
class Pool:
    """The packages of a repository at ``root``, by format ("apt", "rpm") and channel."""

    root: Path
    catalogues: Mapping[str, Catalogue]

    def folders(self) -> tuple[Path, ...]:
        """Return the directories of all packages."""
        return tuple(self.folder(repository_type, channel) for repository_type in READERS for channel in CHANNELS)

    def base(self, repository_type: str, channel: str) -> Path:
        """Return the directory that the indices' paths are relative to."""
        return self.root / "apt" if repository_type == "apt" else self.root / "rpm" / channel

    def folder(self, repository_type: str, channel: str) -> Path:
        """Return the directory of a channel's packages."""
        return self.base(repository_type, channel) / (f"pool/{channel}" if repository_type == "apt" else "packages")

    def place(self, repository_type: str, channel: str, item: Item, name: str) -> Path:
        """Return the path of a package; debs are grouped by their package's name, as in Debian's own archive."""
        folder = self.folder(repository_type, channel)
        return folder / item.name[:1] / item.name / name if repository_type == "apt" else folder / name

    def item(self, repository_type: str, channel: str, file: Path) -> Item:
        """Return the item of a file in the pool."""
        path = str(file.relative_to(self.base(repository_type, channel)))
        return self.catalogues[f"{repository_type}-{channel}"].item(file, path, READERS[repository_type])

    def items(self, repository_type: str, channel: str) -> tuple[Item, ...]:
        """Return a channel's packages in one format, in the order of the indices."""
        suffix = next(suffix for suffix, candidate in REPOSITORY_TYPES.items() if candidate == repository_type)
        base, catalogue = f"{self.base(repository_type, channel)}/", self.catalogues[f"{repository_type}-{channel}"]
        # Strings instead of Path objects, because there are thousands of files.
        walked = os.walk(self.folder(repository_type, channel))
        files = sorted(f"{parent}/{name}" for parent, _, names in walked for name in names if name.endswith(suffix))
        return tuple(catalogue.item(file, file.removeprefix(base), READERS[repository_type]) for file in files)

    def withdraw(self, files: Mapping[str, str]) -> None:
        """Add files to those that are withdrawn, and remove all of them from the channels."""
        every = read_withdrawn(self.root) | dict(files)
        if every:
            write_bytes(self.root / WITHDRAWN, "".join(f"{every[name]}  {name}\n" for name in sorted(every)).encode())
            for file in [file for folder in self.folders() for file in folder.rglob("*") if file.name in every]:
                file.unlink()


@dataclass(kw_only=True)
class Intake:
    """Add packages to one channel of a pool that is not served yet."""

    pool: Pool
    channel: str
    signer: Signer
    _unsigned: list[Path] = field(default_factory=list, init=False)

    def admit(self, files: tuple[Path, ...]) -> tuple[str, ...]:
        """Add new packages and return their names; raise BuildError for a published name with another content."""
        mistakes, added, withdrawn = [], [], read_withdrawn(self.pool.root)
        for file in files:
            repository_type = REPOSITORY_TYPES[file.suffix]
            item = READERS[repository_type](file, file.name)
            clash = self.clash(repository_type, item, file)
            if withdrawn.get(file.name) == item.unsigned:
                say(f"{file.name} was withdrawn, and is not published again")
            elif file.name in withdrawn:
                mistakes.append(f"{file}: a package of this name was published, and then withdrawn")
            elif clash:
                mistakes.append(f"{file}: differs from {clash}, which is published under the same name")
            elif self.add(repository_type, item, file):
                added.append(file.name)
        if mistakes:
            hint = "published files never change: give the new package its own version ([package] in the settings)"
            raise BuildError("\n".join(mistakes), hint=hint)
        self.signer.sign_rpms(self._unsigned)
        for path in self._unsigned:
            settle(path)
        return tuple(added)

    def clash(self, repository_type: str, item: Item, file: Path) -> str:
        """Return a published file of this name with another content, empty if there is none."""
        for channel in CHANNELS:
            published = self.pool.place(repository_type, channel, item, file.name)
            if published.exists() and self.pool.item(repository_type, channel, published).unsigned != item.unsigned:
                return str(published.relative_to(self.pool.root))
        return ""

    def add(self, repository_type: str, item: Item, file: Path) -> bool:
        """Add a package to the channel, linked from the other channel if that has it; return whether it was new."""
        target = self.pool.place(repository_type, self.channel, item, file.name)
        if target.exists():
            return False
        target.parent.mkdir(parents=True, exist_ok=True)
        for channel in CHANNELS:
            published = self.pool.place(repository_type, channel, item, file.name)
            if published.exists():
                link_file(published, target)
                return True
        write_bytes(target, file)
        if repository_type == "rpm":
            self._unsigned.append(target)
        shutil.copystat(file, target)
        target.chmod(0o644)
        return True
