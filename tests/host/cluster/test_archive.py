"""A backup opens as it was written, and one that is damaged or of another kind is refused."""

import hashlib
import io
import json
import tarfile

import pytest

from host_program.cluster import archive
from host_program.system.output import Failure

# Format 1, as users have stored it.
FIELDS = {
    "created": "2026-01-01 00:00:00 UTC",
    "node": "one",
    "cluster": "",
    "datacenter": "dc1",
    "domain": "consul",
    "ports": "8300 8301 8302",
    "servers": {"one": "192.0.2.1:8300"},
    "clients": {"two": "192.0.2.2:8301"},
    "settings": {"ACL": "off", "CONSUL_ACCESS": "open"},
    "lacks": "",
}


def packed(files):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w:gz") as tar:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def snapshot(state=b"state", summed=None):
    sums = {"meta.json": b"{}", "state.bin": summed or state}
    lines = "".join(f"{hashlib.sha256(content).hexdigest()}  {name}\n" for name, content in sums.items())
    return packed({"meta.json": b"{}", "state.bin": state, "SHA256SUMS": lines.encode()})


def stored(data=None, **fields):
    manifest = json.dumps({"format": 1, **FIELDS, **fields}).encode()
    return packed({"manifest.json": manifest, "settings": b"ROLE=server\n", "consul.snap": data or snapshot()})


def test_format_one_opens(tmp_path):
    data = snapshot()
    (tmp_path / "a").write_bytes(stored(data))
    with archive.opened(str(tmp_path / "a")) as backup:
        assert backup.manifest._asdict() == FIELDS
        assert backup.files == {"settings": b"ROLE=server\n"}
        assert (backup.snapshot.read(), backup.size) == (data, len(data))


REFUSED = {
    "empty": (b"", "is damaged or no backup"),
    "text": (b"ROLE=server\n", "is damaged or no backup"),
    "cut": (stored()[:-4], "is damaged or no backup"),
    "wrong checksum of gzip": (stored()[:-8] + bytes(8), "is damaged or no backup"),
    "cut snapshot": (stored(snapshot()[:80]), "is damaged or no backup"),
    "changed snapshot": (stored(snapshot(summed=b"other")), "does not match its checksums"),
    "another archive": (packed({"../a": b"a"}), "it lacks manifest.json or consul.snap"),
    "plain snapshot": (snapshot(), "consul-docker-host consul snapshot restore"),
    "later format": (stored(format=2), "has the format 2; upgrade"),
    "wrong field": (stored(servers=["one"]), 'has no valid "servers"'),
}


@pytest.mark.parametrize(("content", "message"), REFUSED.values(), ids=REFUSED)
def test_what_is_no_complete_backup_is_refused(tmp_path, content, message):
    (tmp_path / "a").write_bytes(content)
    with pytest.raises(Failure, match=message), archive.opened(str(tmp_path / "a")):
        pass


def test_only_a_verified_backup_replaces_a_file(tmp_path):
    path, manifest = tmp_path / "a.tar.gz", archive.Manifest(**FIELDS)
    archive.write(str(path), manifest, {"cluster/ca.pem": b"ca"}, io.BytesIO(snapshot()))
    with pytest.raises(Failure, match="does not match its checksums"):
        archive.write(str(path), manifest, {}, io.BytesIO(snapshot(summed=b"other")))
    assert list(tmp_path.iterdir()) == [path]
    assert path.stat().st_mode & 0o777 == 0o600
    with archive.opened(str(path)) as backup:
        assert (backup.manifest, backup.files) == (manifest, {"cluster/ca.pem": b"ca"})
