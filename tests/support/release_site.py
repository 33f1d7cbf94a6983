"""A stand-in for HashiCorp's site of releases, on the loopback."""

import contextlib
import functools
import hashlib
import json
import threading
import zipfile
from collections.abc import Iterable, Iterator, Mapping
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from consul_docker_host.consul_release.download import FINGERPRINT_VARIABLE
from consul_docker_host.consul_release.index import MIRROR_VARIABLE
from consul_docker_host.package.archive_sources import KEY_NAME
from consul_docker_host.repository.signing import read_keys, signer


class _Quiet(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass


def publish(site: Path, key: Path, version: str, programs: Mapping[str, bytes]) -> Path:
    """Write a release with a program for each architecture, signed by the key in a directory; return its directory."""
    folder = site / version
    folder.mkdir(parents=True)
    lines = []
    for architecture, program in programs.items():
        path = folder / f"consul_{version}_linux_{architecture}.zip"
        with zipfile.ZipFile(path, "w") as archive:
            archive.writestr(zipfile.ZipInfo("consul", (2026, 3, 4, 5, 6, 8)), program)
            archive.writestr(zipfile.ZipInfo("LICENSE.txt", (2026, 3, 4, 5, 6, 8)), "BUSL\n")
        lines.append(f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n")
    (folder / f"consul_{version}_SHA256SUMS").write_text("".join(lines))
    armour = (key / KEY_NAME).read_text()
    with signer(armour, "x", str(key)) as signing:
        (folder / f"consul_{version}_SHA256SUMS.sig").write_text(signing.signature("".join(lines)))
    (site / "pgp-key.txt").write_text(armour)
    write_index(site, [path.name for path in site.iterdir() if path.is_dir()])
    return folder


def write_index(site: Path, versions: Iterable[str]) -> None:
    """Write the site's list of releases."""
    listed = {version: {"name": "consul", "version": version} for version in versions}
    (site / "index.json").write_text(json.dumps({"name": "consul", "versions": listed}))


@contextlib.contextmanager
def serving(site: Path) -> Iterator[dict[str, str]]:
    """Serve the site, and yield the variables by which the builder uses it and trusts its key, if it has one."""
    key = site / "pgp-key.txt"
    fingerprint = read_keys(key.read_text())[0].fingerprint if key.exists() else ""
    with ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(_Quiet, directory=str(site))) as server:
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02})
        thread.start()
        try:
            address = f"http://127.0.0.1:{server.server_address[1]}"
            yield {MIRROR_VARIABLE: address, FINGERPRINT_VARIABLE: fingerprint, "no_proxy": "127.0.0.1"}
        finally:
            server.shutdown()
            thread.join()
