"""The real uv installs from where pip would, and only what a lock's hashes allow."""

import functools
import http.server
import threading

import pytest

from consul_docker_host.core import uv
from consul_docker_host.core.errors import BuildError
from tests.support.wheels import make_wheel, write_lock

pytestmark = pytest.mark.slow


@pytest.fixture
def index(tmp_path):
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=tmp_path)
    with http.server.HTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_pips_settings_lead_to_the_index_and_hashes_decide(tmp_path, index, monkeypatch):
    lock, venv = tmp_path / "lock.txt", tmp_path / "venv"
    text = f"[global]\nquiet = 1\nindex-url = {index}/none\n[install]\nindex-url = {index}/file\nfind-links = /gone\n"
    (tmp_path / "pip.conf").write_text(text)
    monkeypatch.setenv("PIP_CONFIG_FILE", str(tmp_path / "pip.conf"))
    monkeypatch.setenv("UV_CACHE_DIR", str(tmp_path / "cache"))
    for name in ("PIP_INDEX_URL", "PIP_EXTRA_INDEX_URL", "PIP_FIND_LINKS", "PIP_NO_INDEX"):
        monkeypatch.delenv(name, raising=False)
    uv.create(venv, write_lock(lock, make_wheel(tmp_path / "file/uv", "uv")))
    uv.install(venv, write_lock(lock, make_wheel(tmp_path / "file/first", "first")))
    monkeypatch.setenv("PIP_INDEX_URL", f"{index}/variable")
    uv.install(venv, write_lock(lock, make_wheel(tmp_path / "variable/second", "second")))

    write_lock(lock, make_wheel(tmp_path / "variable/third", "third"))
    make_wheel(tmp_path / "variable/third", "third", metadata="Summary: not what was locked\n")
    with pytest.raises(BuildError, match="Hash mismatch for `third"):
        uv.install(venv, lock)
    installed = {path.name for path in venv.glob("lib/*/site-packages/*") if not path.suffix}
    assert installed == {"first", "pip", "second", "uv"}
