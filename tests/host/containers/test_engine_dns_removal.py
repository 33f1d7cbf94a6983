"""A removal takes the address out of the files of Docker and Podman, also when Python is broken."""

import json

import pytest

from tests.host.conftest import COMMAND, REPOSITORY
from tests.host.containers.test_docker_dns import FILE, SNAP_FILE


def remove(host):
    script = REPOSITORY / "packaging/scripts/lifecycle/engine-dns.sh"
    return host.run(f"set -e; root={host.root} ADDRESS=169.254.1.1; . {script}; undo_engine_dns")


@pytest.mark.parametrize("file", [FILE, SNAP_FILE])
def test_the_saved_copy_is_restored_without_python(host, file):
    host.put(file, '{"mtu":  1400}', mode=0o640)
    host.call(COMMAND, "docker-dns", "on")
    host.replace("python3", "exit 1")
    assert ("snap restart" if file == SNAP_FILE else "systemctl restart") in remove(host).stdout
    assert (host.read(file), (host.root / file).stat().st_mode & 0o777) == ('{"mtu":  1400}', 0o640)
    assert list((host.root / "var/lib/consul-docker-host").iterdir()) == []


def test_what_we_created_is_removed_without_python(host):
    host.fake("podman")
    for engine in ("docker", "podman"):
        host.call(COMMAND, f"{engine}-dns", "on")
    host.replace("python3", "exit 1")
    remove(host)
    assert not (host.root / "etc/docker").exists()
    assert list((host.root / "etc/containers").iterdir()) == []


@pytest.mark.parametrize("has_python", [True, False])
def test_an_edited_file_loses_the_address_or_gets_the_manual_fix(host, has_python):
    host.call(COMMAND, "docker-dns", "on")
    host.write(FILE, '{"dns": ["169.254.1.1", "192.0.2.1"], "mtu": 1400}')
    if not has_python:
        host.replace("python3", "exit 1")
    output = remove(host).stderr
    assert json.loads(host.read(FILE)) == {"dns": ["169.254.1.1", "192.0.2.1"][has_python:], "mtu": 1400}
    assert ('remove it from the key "dns", then: systemctl restart docker' in output) is not has_python
