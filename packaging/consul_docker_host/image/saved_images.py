"""Read an archive of `docker save` or skopeo: the tags, IDs and architecture of its container images.

An image's ID is the digest of its configuration. Most archives lack the digest that a registry gives the image.
"""

import hashlib
import json
import lzma
import posixpath
import tarfile
import zlib
from collections.abc import Iterator, Mapping
from compression.zstd import ZstdError
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.core.architectures import (
    ARCHITECTURES,
)
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.incomplete import refuse_incomplete

# Registries refuse a larger manifest, so a larger member is a layer.
LARGEST_JSON = 4 << 20
NAME_ANNOTATIONS = ("io.containerd.image.name", "org.opencontainers.image.ref.name")
DAMAGED = (tarfile.TarError, OSError, EOFError, zlib.error, lzma.LZMAError, ZstdError)
UNREADABLE = (*DAMAGED, LookupError, ValueError, TypeError, AttributeError, RecursionError)

ZSTD = b"\x28\xb5\x2f\xfd"
SAVE = "write it with: docker save --output FILE IMAGE"


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class SavedImage:
    """An image's name with its tag, which may be empty, and its ID as ``sha256:HEX``."""

    name: str
    image_id: str


def _read_members(path: Path) -> dict[str, bytes]:
    """Return all members that may be JSON, in one pass, because each step back would decompress the archive again."""
    members = {}
    with tarfile.open(path) as archive:
        for member in archive:
            if member.isfile() and member.size <= LARGEST_JSON and (opened := archive.extractfile(member)):
                content = opened.read()
                if content.lstrip().startswith((b"{", b"[")):
                    members[posixpath.normpath(member.name)] = content
    return members


def read_saved_images(path: Path) -> list[SavedImage]:
    """Return the images of an archive, once for each tag; none if it cannot be read."""
    try:
        members = _read_members(path)
        if "manifest.json" in members:
            return sorted(set(_docker_images(members)))
        return sorted(set(_oci_images(json.loads(members["index.json"]), members, name="")))
    except UNREADABLE:
        return []


def _docker_images(members: Mapping[str, bytes]) -> Iterator[SavedImage]:
    for entry in json.loads(members["manifest.json"]):
        image_id = f"sha256:{hashlib.sha256(members[posixpath.normpath(entry['Config'])]).hexdigest()}"
        for name in entry.get("RepoTags") or [""]:
            yield SavedImage(name=str(name), image_id=image_id)


def _oci_images(index: dict[str, Any], members: Mapping[str, bytes], *, name: str) -> Iterator[SavedImage]:
    """Yield the images of an index, without attestations and without the platforms that were not saved."""
    for entry in index["manifests"]:
        annotations = entry.get("annotations") or {}
        blob = members.get("blobs/" + entry["digest"].replace(":", "/"))
        if not blob or entry.get("platform", {}).get("os") == "unknown":
            continue
        known = name or next((str(annotations[key]) for key in NAME_ANNOTATIONS if key in annotations), "")
        manifest = json.loads(blob)
        if "manifests" in manifest:
            yield from _oci_images(manifest, members, name=known)
        else:
            yield SavedImage(name=known, image_id=str(manifest["config"]["digest"]))


def full_name(image: str) -> str:
    """Return one spelling for all references that mean the same tag."""
    name = image.removeprefix("index.docker.io/").removeprefix("docker.io/").removeprefix("library/")
    return name if ":" in name.rpartition("/")[2] else f"{name}:latest"


def names_in(path: Path, place: str) -> set[str] | None:
    """Return the tags in a file of `docker save`; None if only Docker can tell."""
    refuse_incomplete(path, f"{place} {path}")
    if not path.is_file():
        raise BuildError(f"{place} {path}: no such file", hint=SAVE)
    with path.open("rb") as file:
        if file.read(len(ZSTD)) == ZSTD:
            return None
    try:
        members = _read_members(path)
        if "manifest.json" not in members and members.keys() & {"index.json", "repositories"}:
            return None
        return {full_name(tag) for entry in json.loads(members["manifest.json"]) for tag in entry.get("RepoTags") or ()}
    except UNREADABLE:
        raise BuildError(f"{place} {path}: is not a complete archive of container images", hint=SAVE) from None


def container_architecture(path: Path) -> str:
    """Return the architecture of the container image in an archive; empty if it is unknown.

    A processor may also run images of an older architecture, such as 386 on amd64, so only those of ours are known.
    """
    try:
        members = _read_members(path)
        configuration = posixpath.normpath(json.loads(members["manifest.json"])[0]["Config"])
        name = str(json.loads(members[configuration])["architecture"])
    except UNREADABLE:
        return ""  # docker load knows more formats, and the boot test reports what it refuses
    return name if name in ARCHITECTURES.values() else ""
