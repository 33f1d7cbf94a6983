"""A small archive on the loopback, laid out as Debian's, in which a test plants versions."""

import contextlib
import functools
import hashlib
import threading
import time
from datetime import date
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

from consul_docker_host.core.architectures import own_architecture
from consul_docker_host.core.run import run

POLL_SECONDS = 0.01


def control_of(name, version, fields=""):
    return f"Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: test\nDescription: test\n{fields}"


def build_deb(folder, name, version, fields="", files=None):
    """Return a new deb; ``files`` are programs by their path."""
    tree = folder / f"{name}_{version}"
    for path, text in {"DEBIAN/control": control_of(name, version, fields), **(files or {})}.items():
        (tree / path).parent.mkdir(parents=True, exist_ok=True, mode=0o755)
        (tree / path).write_text(text)
        (tree / path).chmod(0o755)
    deb = folder / f"{tree.name}.deb"
    run(["dpkg-deb", "-Zgzip", "--build", str(tree), str(deb)])
    return deb


class _Handler(SimpleHTTPRequestHandler):
    def do_GET(self):
        archive = self.server.archive
        archive.requests.append(self.path)
        if archive.failing and archive.failing in self.path:
            self.send_error(503)
        elif archive.is_hanging:
            self.rfile.read()
        else:
            # Two publications may fall into one second.
            del self.headers["If-Modified-Since"]
            super().do_GET()

    def log_message(self, *_):
        pass


class Archive:
    """Unsigned suites. Paths that contain ``failing`` get an error, and with ``is_hanging`` none gets an answer."""

    def __init__(self, folder, url):
        self.folder, self.url = folder, url
        self.requests, self.failing, self.is_hanging = [], "", False

    def line(self, suite):
        """Return the line of sources.list."""
        return f"deb [trusted=yes] {self.url} {suite} main"

    def publish(self, suite, day, *debs, alias="stable", architecture="", origin="test"):
        """Replace the content of a suite, on a day such as 2024-01-31."""
        index = ""
        for deb in debs:
            content = deb.read_bytes()
            (self.folder / deb.name).write_bytes(content)
            index += (deb.with_suffix("") / "DEBIAN/control").read_text()
            index += f"Filename: {deb.name}\nSize: {len(content)}\nSHA256: {hashlib.sha256(content).hexdigest()}\n\n"
        architecture = architecture or own_architecture()
        place, name = self.folder / "dists" / suite, f"main/binary-{architecture}/Packages"
        (place / name).parent.mkdir(parents=True, exist_ok=True)
        (place / name).write_text(index)
        moment = time.strftime("%a, %d %b %Y 12:00:00 UTC", date.fromisoformat(day).timetuple())
        (place / "Release").write_text(
            f"Origin: {origin}\nLabel: {alias}\nSuite: {alias}\nCodename: {suite}\nDate: {moment}\n"
            f"Architectures: {architecture}\nComponents: main\n"
            f"SHA256:\n {hashlib.sha256(index.encode()).hexdigest()} {len(index)} {name}\n"
        )


@contextlib.contextmanager
def serving(folder):
    """Yield an empty archive."""
    folder.mkdir()
    with ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(_Handler, directory=str(folder))) as server:
        server.archive = Archive(folder, f"http://127.0.0.1:{server.server_port}")
        threading.Thread(target=server.serve_forever, args=(POLL_SECONDS,), daemon=True).start()
        try:
            yield server.archive
        finally:
            server.shutdown()
