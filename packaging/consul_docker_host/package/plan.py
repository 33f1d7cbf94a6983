"""The plan of one package: everything that a backend needs, the same for all backends."""

import os
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, fields
from pathlib import Path, PurePath

from consul_docker_host.core.content import Content, measure
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.package.changelog import Release
from consul_docker_host.package.description import FORMATS, Dependency, Format, Relations
from consul_docker_host.settings.model import Settings

# Directories of the system and of our dependencies, and Consul's, whose own package decides its owner and mode.
FOLDERS_OF_OTHERS = frozenset(
    {
        *("etc", "etc/consul.d", "etc/default", "etc/dnsmasq.d", "etc/profile.d"),
        *("etc/pki", "etc/pki/rpm-gpg", "etc/yum.repos.d"),
        *("usr", "usr/bin", "usr/lib", "usr/share", "usr/share/doc", "usr/share/man"),
        *(f"usr/share/man/man{section}" for section in (5, 7, 8)),
        *(f"usr/lib/systemd{part}" for part in ("", "/network", "/system", "/system-preset")),
    }
)
# The administrator's directories, whose files override those of a package.
MOVED = {"usr/lib/systemd/": "etc/systemd/", "usr/lib/NetworkManager/": "etc/NetworkManager/"}
# rpm lets no two packages have one path, so its scripts copy the files of overlay.replace from here.
REPLACING = f"usr/share/{PROJECT}/replacing/"
APPLICATIONS = f"usr/share/{PROJECT}/applications/"


@dataclass(frozen=True, slots=True, kw_only=True)
class File:
    """A file of a package, owned by root: ``path`` below the root, ``mode`` as bits, and the formats that ship it.

    ``origin`` is the file of the user's overlay or application that it was made from; empty for one of ours.
    ``link`` is the text of a symlink, whose mode, content and file in the tree are those of its target.
    A file that ``replaces`` the host's is not a conffile, wherever it is.
    """

    path: str
    mode: int = 0o644
    formats: tuple[Format, ...] = FORMATS
    origin: str = ""
    link: str = ""
    replaces: bool = False
    is_service: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry(File):
    """A file that has been written into the tree, with its ``size`` in bytes."""

    is_conffile: bool
    size: int
    sha256: str

    def path_in(self, package_format: Format) -> str:
        """Return the path at which a format's archive has it."""
        return REPLACING + self.path if self.replaces and package_format == "rpm" else self.path

    def is_conffile_in(self, package_format: Format) -> bool:
        """Return whether the package manager keeps a host's edits; for the user's files of a deb, our scripts do."""
        return self.is_conffile and not (package_format == "deb" and self.is_of_overlay)

    @property
    def is_of_overlay(self) -> bool:
        """Whether the overlay's list has it: a file of the overlay, or that of one of the settings' services."""
        return self.is_service or bool(self.origin and not self.is_of_application)

    @property
    def installed_mode(self) -> int:
        """The mode that lstat reports on a host."""
        return 0o777 if self.link else self.mode

    @property
    def is_of_application(self) -> bool:
        """Whether it is a file of an application, or the list of those."""
        return self.path.startswith(APPLICATIONS)


@dataclass(frozen=True, slots=True, kw_only=True)
class Rendered(File):
    """A file that is ready to be written; ``note`` names the symlink of which it is a copy."""

    content: Content
    note: str = ""

    @property
    def yields_to_host(self) -> bool:
        """Whether a host keeps its own file at this path."""
        return self.path.startswith("etc/") and not self.replaces

    def as_entry(self) -> Entry:
        """Return the file's entry in the plan."""
        size, sha256 = measure(self.content)
        shared = {each.name: getattr(self, each.name) for each in fields(File)}
        return Entry(**shared, is_conffile=self.yields_to_host and not self.link, size=size, sha256=sha256)


@dataclass(frozen=True, slots=True, kw_only=True)
class RepositoryPlan:
    """The repository that serves the packages; ``key`` is the ASCII armour in ``key_file``.

    ``valid_days`` is how long apt trusts an index that nobody refreshes; 0: forever. ``package`` is the name that hosts
    install from it. Its install.sh takes Consul from ``consul_mirror``, signed by ``consul_key_fingerprint``, in
    ``consul_version``; empty: the default. If the package ``has_applications``, it also installs Compose.
    """

    url: str
    channel: str
    valid_days: int = 0
    key: str = ""
    key_file: Path | None = None
    package: str = PROJECT
    consul_mirror: str = ""
    consul_key_fingerprint: tuple[str, ...] = ()
    consul_version: str = ""
    has_applications: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Plan:
    """The input of a backend; all backends get the same plan.

    ``tree`` holds the files; ``scripts`` maps a format to its maintainer scripts by name, each a path; ``epoch`` is
    the time stamp of every file, in seconds since 1970; ``left_out`` are the paths that the settings switched off;
    ``compression`` is xz, or gzip for a large tree; ``package_url`` is the address of the packages for hosts
    without a repository, empty if the settings have none; ``further`` are the user's own among the dependencies.
    ``install_programs``, ``consul_mirror`` and ``consul_key_fingerprint`` are the settings of [cloud_init], and
    ``consul_version`` is consul.version. ``notes`` name the user's symlinks that have become copies.
    """

    name: str
    version: str
    revision: str
    summary: str
    description: str
    section: str
    priority: str
    license: str
    maintainer: str
    homepage: str
    architecture: str
    relations: Relations
    scripts: Mapping[Format, Mapping[str, Path]]
    releases: tuple[Release, ...]
    repository: RepositoryPlan
    epoch: int
    tree: Path
    entries: tuple[Entry, ...]
    folders: tuple[tuple[str, int], ...]
    left_out: tuple[str, ...] = ()
    compression: str = "xz"
    package_url: str = field(default="", repr=False)
    further: tuple[Dependency, ...] = ()
    install_programs: bool = False
    consul_mirror: str = ""
    consul_key_fingerprint: tuple[str, ...] = ()
    consul_version: str = ""
    # Only of the main package: the standalone snippets are rendered from them, with the keys of a host.
    settings: Settings | None = None
    notes: tuple[str, ...] = ()

    @property
    def has_applications(self) -> bool:
        """Whether the package carries an application."""
        return any(entry.is_of_application for entry in self.entries)

    def entries_for(self, package_format: Format) -> tuple[Entry, ...]:
        """Return the files that one format ships."""
        return tuple(entry for entry in self.entries if package_format in entry.formats)

    def folders_for(self, package_format: Format) -> tuple[tuple[str, int], ...]:
        """Return the directories that one format owns, with their modes.

        dpkg removes a directory with its last file; rpm removes only the directories that a package owns. Any
        directory of the overlay may be the system's, so the rpm owns only those in ours, or with the package's name.
        """
        if package_format == "deb":
            return self.folders
        entries = self.entries_for("rpm")
        parents = [(entry, parent) for entry in entries for parent in PurePath(entry.path_in("rpm")).parents]
        ours = {str(parent) for entry, parent in parents if not entry.origin} - FOLDERS_OF_OTHERS - {"."}
        inside = tuple(f"{path}/" for path in ours)
        ours |= {str(parent) for _, parent in parents if self.name in parent.parts or str(parent).startswith(inside)}
        ours -= {path for path, _ in self.folders}
        return (*self.folders, *((path, 0o755) for path in sorted(ours)))

    def installed_size(self, package_format: Format) -> int:
        """Return the sum of the files' sizes in KiB, rounded down, which both backends can write."""
        return sum(entry.size for entry in self.entries_for(package_format) if not entry.link) // 1024

    def triggers(self) -> tuple[tuple[str, str], ...]:
        """Return the deb's triggers (deb-triggers(5)) as pairs of directive and name."""
        path = self.scripts["deb"].get("triggers")
        lines = path.read_text().splitlines() if path else []
        words = (line.split() for line in lines if line.strip() and not line.startswith("#"))
        return tuple((directive, name) for directive, name in words)


def finish_folders(root: Path, folders: Iterable[tuple[str, int]], epoch: int) -> None:
    """Create ``folders`` in a tree, and give all its directories the plan's modes and time, whatever the umask."""
    modes = {root / path: mode for path, mode in folders}
    for path in modes:
        path.mkdir(parents=True, exist_ok=True)
    for path in (root, *root.rglob("*")):
        if path.is_dir(follow_symlinks=False):
            path.chmod(modes.get(path, 0o755))
            os.utime(path, (epoch, epoch))
