"""Stands in for apt.releases.hashicorp.com: Consul's package for the tests in an archive of apt's, served by HTTPS."""

import contextlib
import functools
import re
import ssl
import tempfile
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from consul_docker_host.core.run import run
from consul_docker_host.core.versions import DEFAULT_CONSUL
from consul_docker_host.repository.apt import index_files, read_deb, release_text, write_channel
from consul_docker_host.repository.signing import GPG, short_home, signer
from consul_docker_host.testbed.consul import package_tree
from consul_docker_host.testbed.consul_binary import VERSION, consul_binary
from consul_docker_host.testbed.host import Host
from tests.repository.site import fingerprints

NAME = "apt.releases.hashicorp.com"
# The version under which an installer with default settings takes the tested Consul.
DEFAULT_LABEL = f"{DEFAULT_CONSUL}.0"
NEW_KEY = ("--pinentry-mode", "loopback", "--passphrase", "", "--quick-generate-key", "x", "ed25519", "sign", "1d")
CERTIFICATE = ("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", f"/CN={NAME}")


class Quiet(SimpleHTTPRequestHandler):
    """Serves files and prints nothing."""

    # OpenSSL takes the end of a connection of HTTP/1.0 for an attack that cuts the answer.
    protocol_version = "HTTP/1.1"

    def log_message(self, *_: object) -> None:
        """Print nothing."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ConsulArchive:
    """The running server: its address, and the certificate and the signing key that clients have to trust."""

    address: str
    certificate: str
    fingerprint: str

    def trusted_by(self, script: str) -> str:
        """Return an installer that has this archive's fingerprint in place of HashiCorp's."""
        changed, count = re.subn(r"(?m)^CONSUL_KEYS=.*", f"CONSUL_KEYS={self.fingerprint}", script)
        assert count == 1
        return changed

    def introduce(self, host: Host) -> None:
        """Let a host find the archive by its name, and trust it."""
        host.put("/usr/local/share/ca-certificates/archive.crt", self.certificate)
        host.run(f"update-ca-certificates; echo {self.address} {NAME} >>/etc/hosts")


def write_archive(folder: Path, home: Path, suite: str, label: str = VERSION) -> None:
    """Write the archive: its key, which is made in a new ``home`` of gpg, the indices of a suite, and the package.

    The package has the tested Consul, whatever version its ``label`` names.
    """
    home.mkdir(mode=0o700)
    with short_home(home) as environment:
        run([*GPG, *NEW_KEY], env=environment)
        key = run([*GPG, "--armor", "--export"], env=environment).stdout
    (folder / "gpg").write_text(key)
    (folder / "pool").mkdir()
    with tempfile.TemporaryDirectory(dir=consul_binary().parent) as scratch:
        tree = package_tree(Path(scratch, "tree"), consul_binary(), label)
        run(["dpkg-deb", "--root-owner-group", "-Znone", "--build", str(tree), str(folder / "pool" / "consul.deb")])
    files = index_files([read_deb(folder / "pool" / "consul.deb", "pool/consul.deb")], folder)
    release = release_text(suite, files, now=datetime.now(tz=UTC), valid_days=0)
    with signer(key, "stand-in", str(home)) as signing:
        write_channel(folder / "dists" / suite, files, release, signing)


@contextlib.contextmanager
def consul_archive(address: str, suite: str) -> Iterator[ConsulArchive]:
    """Serve the archive at an address of this machine."""
    with tempfile.TemporaryDirectory() as name:
        folder, certificate, secret = Path(name, "archive"), Path(name, "cert.pem"), Path(name, "key.pem")
        folder.mkdir()
        write_archive(folder, Path(name, "home"), suite, DEFAULT_LABEL)
        (fingerprint,) = fingerprints(Path(name, "home"))
        named = ("-addext", f"subjectAltName=DNS:{NAME}", "-out", str(certificate), "-keyout", str(secret))
        run([*CERTIFICATE, *named])
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(certificate, secret)
        with ThreadingHTTPServer((address, 443), functools.partial(Quiet, directory=str(folder))) as server:
            server.socket = context.wrap_socket(server.socket, server_side=True)
            thread = threading.Thread(target=server.serve_forever)
            thread.start()
            try:
                text = certificate.read_text(encoding="ascii")
                yield ConsulArchive(address=address, certificate=text, fingerprint=fingerprint)
            finally:
                server.shutdown()
                thread.join()
