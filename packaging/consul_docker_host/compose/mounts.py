"""Find the mounts into which a project's containers can write.

https://docs.docker.com/reference/compose-file/services/#volumes
"""

import posixpath
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from consul_docker_host.compose.document import Value
from consul_docker_host.compose.project import Project
from consul_docker_host.compose.variables import UNKNOWN, as_far_as_known
lazy from host_program.containers import data_paths

ON = ("true", "yes", "on", "y")
# Volumes of these types are in memory, or on a server that all hosts share.
NOT_ON_DISK = ("tmpfs", "nfs", "nfs4", "cifs")


@dataclass(frozen=True, slots=True, kw_only=True)
class Mount:
    """A mount of a ``service``, written at ``place``; ``kind`` is Compose's type.

    ``source`` is a volume's name, or a path, which begins at ``home`` if it is relative. It has ${NAME} for a variable
    without a value.
    """

    service: str
    place: str
    home: str
    kind: str
    source: str
    target: str
    is_writable: bool
    creates_path: bool = True

    @property
    def path(self) -> str:
        """The path that it binds, relative to the project's directory; empty for a volume or a path of the host."""
        if self.kind != "bind" or not self.source or self.source.startswith(("/", "~")):
            return ""
        if self.source.startswith(UNKNOWN):
            return self.source
        return posixpath.normpath(posixpath.join(self.home, self.source))

    @property
    def shown(self) -> str:
        """What messages call it."""
        if self.kind == "volume":
            return f"volume {self.source}" if self.source else f"an anonymous volume at {self.target}"
        return f"./{self.path}" if self.path not in {"", "."} and not self.source.startswith(UNKNOWN) else self.source

    def reaches(self, path: str) -> bool:
        """Return whether it has this path of the project's directory or a part of it, or may have by a variable."""
        if UNKNOWN in self.path:
            known = self.path.partition(UNKNOWN)[0]
            return path == "." or path.startswith(known) or known.startswith(f"{path}/")
        shorter, longer = sorted((f"{self.path}/", f"{path}/"), key=len)
        return bool(self.path) and ("." in {self.path, path} or longer.startswith(shorter))


def all_mounts(project: Project, values: Mapping[str, str]) -> Iterator[Mount]:
    """Yield the mounts as their drivers make them, also of services with profiles, which a host may select."""
    for name, service in project.top.get("services").keys.items():
        yield from (_with_driver(each, project.top, values) for each in mounts_of(name, service, values))


def data_mounts(project: Project, values: Mapping[str, str]) -> Iterator[Mount]:
    """Yield the mounts that keep data on a host."""
    for mount in all_mounts(project, values):
        is_data = mount.kind == "volume" or (mount.kind == "bind" and not data_paths.NO_DATA.fullmatch(mount.source))
        if mount.is_writable and is_data:
            yield mount


def lasting_mounts(project: Project, values: Mapping[str, str]) -> Iterator[Mount]:
    """Yield those of the mounts with data whose files must not be lost."""
    for mount in data_mounts(project, values):
        labels = project.top.get("services").get(mount.service).get("labels")
        lines = (*(f"{name}={each.text}" for name, each in labels.keys.items()), *(each.text for each in labels.items))
        known = dict(as_far_as_known(line, values).partition("=")[::2] for line in lines)
        if not data_paths.is_disposable(known, mount.target):
            yield mount


def mounts_of(name: str, service: Value, values: Mapping[str, str]) -> list[Mount]:
    """Return the mounts of a service as they are written; of two with one target, the later one counts."""
    mounts = (_read(name, each, values) for each in service.get("volumes").items)
    return list({each.target: each for each in mounts}.values())


def _read(service: str, value: Value, values: Mapping[str, str]) -> Mount:
    if value.kind == "mapping":
        keys = ("type", "source", "target", "read_only")
        kind, source, target, flag = (as_far_as_known(value.get(key).text, values) for key in keys)
        is_writable = flag.lower() not in ON
    else:
        # Variables come first, because a default has a colon as well.
        source, _, rest = as_far_as_known(value.text, values).partition(":")
        target, _, options = rest.partition(":")
        if not target and not source.startswith(UNKNOWN):
            source, target = "", source
        kind = "bind" if source.startswith((".", "/", "~", UNKNOWN)) else "volume"
        is_writable = "ro" not in options.split(",")
    return Mount(
        service=service,
        place=value.place,
        home=value.home,
        kind=kind,
        source=source,
        target=target or source,
        is_writable=is_writable,
        creates_path=value.kind != "mapping" or value.get("bind").get("create_host_path").text.lower() in ON,
    )


def _with_driver(mount: Mount, top: Value, values: Mapping[str, str]) -> Mount:
    """Return the mount of a named volume as what its driver's options make of it."""
    if mount.kind != "volume":
        return mount
    options = top.get("volumes").get(mount.source).get("driver_opts")
    kind, flags, device = (as_far_as_known(options.get(key).text, values) for key in ("type", "o", "device"))
    if {"bind", "rbind"} & set(flags.split(",")):
        is_writable = mount.is_writable and "ro" not in flags.split(",")
        return replace(mount, kind="bind", source=device, home=options.home, is_writable=is_writable)
    return replace(mount, kind=kind) if kind in NOT_ON_DISK else mount
