"""A file that the next version lacks outlasts the upgrade only if it was edited."""

import hashlib

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT

UPGRADE = """
for part in path-lists save-own-files overlay-has dropped-files restore-own-files; do . ./$part.sh; done
packaged_digests() { printf '%s /etc/%s\\n' "$SUM" edited "$SUM" unchanged; }
keep_edited_files
rm "$root/etc/edited" "$root/etc/unchanged"
restore_own_files
"""


@pytest.mark.parametrize("algorithm", ["md5", "sha256"])
def test_an_edited_file_is_saved_and_restored(tmp_path, algorithm):
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/edited").write_text("the host's")
    (tmp_path / "etc/unchanged").write_text("packaged")
    environment = {"root": str(tmp_path), "SUM": hashlib.new(algorithm, b"packaged").hexdigest(), "ETC_FILES": ""}
    run(["sh", "-euc", UPGRADE], cwd=ROOT / "packaging/scripts/lifecycle", env=environment)
    assert {path.name: path.read_text() for path in (tmp_path / "etc").iterdir()} == {"edited": "the host's"}
    assert (tmp_path / "var/lib/consul-docker-host/dropped-edited").read_text() == "/etc/edited\n"
