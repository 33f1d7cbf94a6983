"""The digest of an image comes from its registry, and stays where none answers."""

import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from consul_docker_host.core.workspace import Workspace
from tools.release.image_digests import pin_images

OLD, NEW = (f"sha256:{digit * 64}" for digit in "12")


class Registry(BaseHTTPRequestHandler):
    """It gives the digest of one tag to whoever has fetched a token, as Docker's own does."""

    def do_HEAD(self) -> None:
        """Answer whether a manifest exists."""
        host = self.headers["Host"]
        assert "application/vnd.oci.image.index.v1+json" in self.headers["Accept"]
        if self.headers["Authorization"] != "Bearer for-everybody":
            self.send_response(401)
            scope = 'service="registry",scope="repository:team/consul:pull"'
            self.send_header("WWW-Authenticate", f'Bearer realm="http://{host}/token",{scope}')
        elif self.path == "/v2/team/consul/manifests/1.22.7":
            self.send_response(200)
            self.send_header("Docker-Content-Digest", NEW)
        else:
            self.send_response(404)
        self.end_headers()

    def do_GET(self) -> None:
        """Give a token."""
        assert self.path == "/token?service=registry&scope=repository%3Ateam%2Fconsul%3Apull"
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b'{"token": "for-everybody"}')

    def log_message(self, *_: object) -> None:
        """Keep the test's output free of requests."""


@pytest.fixture
def registry() -> Iterator[str]:
    with ThreadingHTTPServer(("127.0.0.1", 0), Registry) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.parametrize("before", ["", f"@{OLD}"], ids=["a tag alone", "another digest"])
def test_a_tag_gets_the_digest_that_its_registry_gives(
    work: Workspace, registry: str, before: str, capsys: pytest.CaptureFixture[str]
) -> None:
    settings = work.packaging / "settings.toml"
    lost = f"{registry}/team/lost:9@{OLD}"
    text = f'[consul]\nimage = "{registry}/team/consul:1.22.7{before}" # ours\n[registrator]\nimage = "{lost}"\n'
    settings.write_text(text)
    project = work.packaging / "project/cdh.toml"
    project.write_text(text)

    pin_images(work)

    assert settings.read_text() == project.read_text() == text.replace(f"1.22.7{before}", f"1.22.7@{NEW}")
    assert (
        f"{lost.partition('@')[0]} is unchanged, its registry gives no digest: HTTP Error 404"
        in capsys.readouterr().out
    )


def test_without_a_registry_the_settings_are_unchanged(work: Workspace, capsys: pytest.CaptureFixture[str]) -> None:
    settings = work.packaging / "settings.toml"
    settings.write_text('image = "127.0.0.1:9/consul:1.22.7"\n')
    (work.packaging / "project/cdh.toml").write_text("")
    pin_images(work)
    assert settings.read_text() == 'image = "127.0.0.1:9/consul:1.22.7"\n'
    assert "Connection refused" in capsys.readouterr().out
