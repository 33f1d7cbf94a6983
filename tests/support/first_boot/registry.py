"""Container images as the static files of a registry (the pull half of the OCI distribution specification)."""

import gzip
import hashlib
import json
import shutil
from pathlib import Path

from consul_docker_host.testbed.consul_binary import architecture
from tests.support.first_boot.web import MANIFEST
from tests.support.machines.hosts import REGISTRATOR_IMAGE, image_tar, registrator_tar
from tests.support.machines.musl import musl_program

# Where Docker pulls an image whose name has no registry. The test's name server resolves it to the test's web server.
DOCKER_HUB = "registry-1.docker.io"
# busybox with a page at port 80, and `resolve NAME...`.
APP = "test/app:1"


def write_images(www: Path, registrator: Path | None) -> None:
    """Write Registrator's image, by the name that the default settings have, and APP."""
    write_image(www, REGISTRATOR_IMAGE, registrator_tar(registrator), {"Entrypoint": ["/registrator"]})
    files = {
        "bin/busybox": Path(str(shutil.which("busybox"))).read_bytes(),
        "bin/resolve": musl_program().read_bytes(),
        "www/index.html": b"the page\n",
    }
    root = image_tar(files, links={f"bin/{name}": "busybox" for name in ("httpd", "sh", "sleep", "wget")})
    write_image(www, APP, root, {"Cmd": ["httpd", "-f", "-h", "/www"], "ExposedPorts": {"80/tcp": {}}})


def write_image(www: Path, image: str, root: bytes, config: dict[str, object]) -> None:
    """Write an image of one layer; ``image`` is NAME:TAG."""
    name, _, tag = image.partition(":")
    folder = www / "v2" / name
    for part in ("blobs", "manifests"):
        (folder / part).mkdir(parents=True)

    def blob(kind: str, data: bytes) -> dict[str, object]:
        (folder / "blobs" / digest(data)).write_bytes(data)
        return {"mediaType": f"application/vnd.docker.{kind}", "size": len(data), "digest": digest(data)}

    layers = {"type": "layers", "diff_ids": [digest(root)]}
    described = {"architecture": architecture(), "os": "linux", "config": config, "rootfs": layers}
    manifest = {
        "schemaVersion": 2,
        "mediaType": MANIFEST,
        "config": blob("container.image.v1+json", json.dumps(described).encode()),
        "layers": [blob("image.rootfs.diff.tar.gzip", gzip.compress(root, compresslevel=1))],
    }
    text = json.dumps(manifest).encode()
    for reference in (tag, digest(text)):
        (folder / "manifests" / reference).write_bytes(text)


def digest(data: bytes) -> str:
    return f"sha256:{hashlib.sha256(data).hexdigest()}"
