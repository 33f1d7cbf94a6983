"""Serve a root file system as any image on localhost:5000, and take some seconds for the layer of each.

    slow_registry.py TAR SECONDS

It runs on a host, with the standard library. Each name and tag has a layer of its own, so that no pull is spared.
"""

import gzip
import hashlib
import io
import json
import sys
import tarfile
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

DOCKER = "application/vnd.docker"
MANIFEST = f"{DOCKER}.distribution.manifest.v2+json"
LAYER = f"{DOCKER}.image.rootfs.diff.tar.gzip"
# By digest: the media type and the content.
STORED = {}


def digest_of(content):
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


def store(kind, content):
    STORED[digest_of(content)] = kind, content
    return {"mediaType": kind, "size": len(content), "digest": digest_of(content)}


def make_image(name):
    root = io.BytesIO(Path(sys.argv[1]).read_bytes())
    with tarfile.open(fileobj=root, mode="a") as archive:
        archive.addfile(tarfile.TarInfo(name.replace("/", "-")))
    layers = {"type": "layers", "diff_ids": [digest_of(root.getvalue())]}
    config = {"architecture": "amd64", "os": "linux", "config": {}, "rootfs": layers}
    manifest = {
        "schemaVersion": 2,
        "mediaType": MANIFEST,
        "config": store(f"{DOCKER}.container.image.v1+json", json.dumps(config).encode()),
        "layers": [store(LAYER, gzip.compress(root.getvalue(), compresslevel=1, mtime=0))],
    }
    return store(MANIFEST, json.dumps(manifest).encode())["digest"]


class Registry(BaseHTTPRequestHandler):
    """The part of the distribution API that a pull uses."""

    def do_HEAD(self):
        """Send the headers, and return the type and the content."""
        reference = self.path.rpartition("/")[2]
        if "/manifests/" in self.path and reference not in STORED:
            reference = make_image(self.path)
        kind, content = STORED.get(reference, ("application/json", b"{}"))
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(content)))
        self.send_header("Docker-Content-Digest", digest_of(content))
        self.end_headers()
        return kind, content

    def do_GET(self):
        """Send the content."""
        kind, content = self.do_HEAD()
        time.sleep(float(sys.argv[2]) if kind == LAYER else 0)
        self.wfile.write(content)


if __name__ == "__main__":
    ThreadingHTTPServer(("127.0.0.1", 5000), Registry).serve_forever()
