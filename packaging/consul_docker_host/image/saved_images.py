"""Identify the container images in an archive of `docker save` or skopeo, by their tags and IDs.

An image's ID is the digest of its configuration. Most archives lack the digest that a registry gives the image.
"""

import functools
import hashlib
import json
import lzma
import posixpath
import tarfile
import zlib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.image.containers import ZSTD

# Registries refuse a larger manifest, so a larger member is a layer.
LARGEST_JSON = 4 << 20
NAME_ANNOTATIONS = ("io.containerd.image.name", "org.opencontainers.image.ref.name")
DAMAGED = (tarfile.TarError, OSError, EOFError, zlib.error, lzma.LZMAError)
UNEXPECTED = (LookupError, ValueError, TypeError, AttributeError, RecursionError)

# Returns a member by its name; nothing if the archive lacks it.
Reader = Callable[[str], bytes]


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class SavedImage:
    """An image's name with its tag, which may be empty, and its ID as ``sha256:HEX``."""

    name: str
    image_id: str


def read_saved_images(path: Path) -> list[SavedImage]:
    """Return the images of an archive, once for each tag; none if it cannot be read."""
    try:
        read = _reader_of(path)
        if listing := read("manifest.json"):
            return sorted(set(_docker_images(json.loads(listing), read)))
        return sorted(set(_oci_images(json.loads(read("index.json")), read, name="")))
    except (BuildError, *DAMAGED, *UNEXPECTED):
        return []


def _reader_of(path: Path) -> Reader:
    with path.open("rb") as file:
        if file.read(len(ZSTD)) == ZSTD:
            return functools.partial(_read_with_tar, path)
    # One pass takes all that may be JSON, because each step back would decompress the archive again.
    members = {}
    with tarfile.open(path) as archive:
        for member in archive:
            if member.isfile() and member.size <= LARGEST_JSON and (opened := archive.extractfile(member)):
                content = opened.read()
                if content.lstrip().startswith((b"{", b"[")):
                    members[posixpath.normpath(member.name)] = content
    return lambda name: members.get(posixpath.normpath(name), b"")


def _read_with_tar(path: Path, name: str) -> bytes:
    """Return a member of an archive that zstd has compressed, which Python cannot read."""
    options = ["--zstd", "--to-stdout", "--no-anchored", "--occurrence", f"--file={path.absolute()}"]
    return run(["tar", "--extract", *options, "--", name], check=False).stdout.encode()


def _docker_images(listing: list[Any], read: Reader) -> Iterator[SavedImage]:
    for entry in listing:
        configuration = read(entry["Config"])
        if not configuration:
            raise LookupError(entry["Config"])
        image_id = f"sha256:{hashlib.sha256(configuration).hexdigest()}"
        for name in entry.get("RepoTags") or [""]:
            yield SavedImage(name=str(name), image_id=image_id)


def _oci_images(index: dict[str, Any], read: Reader, *, name: str) -> Iterator[SavedImage]:
    """Yield the images of an index, without attestations and without the platforms that were not saved."""
    for entry in index["manifests"]:
        annotations = entry.get("annotations") or {}
        blob = read("blobs/" + entry["digest"].replace(":", "/"))
        if not blob or entry.get("platform", {}).get("os") == "unknown":
            continue
        known = name or next((str(annotations[key]) for key in NAME_ANNOTATIONS if key in annotations), "")
        manifest = json.loads(blob)
        if "manifests" in manifest:
            yield from _oci_images(manifest, read, name=known)
        else:
            yield SavedImage(name=known, image_id=str(manifest["config"]["digest"]))
