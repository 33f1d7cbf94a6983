"""What a host tells the plan about its applications, and how it pulls their images; Docker is a fake."""

import base64
import json
import os
import socketserver
import tempfile
import threading
from hashlib import sha256
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from pyinfra_deploy.facts import Stored
from pyinfra_deploy.observing.comparison import digests_in
from pyinfra_deploy.observing.host_secrets import changed_secrets
from pyinfra_deploy.record.past_secrets import PATH, Past, past_in
from pyinfra_deploy.remote import script
from tests.support.observing import reading_applications
from tests.unit.kit import fake_program, path_with

PROJECT = {"com.docker.compose.project": "db"}
STATE = "var/lib/consul-docker-host-applications"
SECRETS = "etc/consul-docker-host/applications"


class Root:
    """A host below a directory, with the volumes and the containers that its Docker lists."""

    def __init__(self, path):
        self.path, self.volumes, self.mounts = path, [], []
        self.bindings = None
        self.labels = PROJECT | {"com.docker.compose.service": "sql"}
        self.write("run/.keep")
        self.write(f"{STATE}/db.started")
        self.write(f"{STATE}/db.files", "0644 0 conf/db.conf\n")
        fake_program(path / "bin", "systemctl", "")

    def write(self, name, text=""):
        """Write a file, and return its path."""
        (self.path / name).parent.mkdir(parents=True, exist_ok=True)
        (self.path / name).write_text(text)
        return self.path / name

    def volume(self, name, *, is_full=True, **more):
        """Add a volume."""
        (self.path / "volumes" / name / "base").mkdir(parents=True)
        if is_full:
            self.write(f"volumes/{name}/base/1")
        self.volumes.append({"Name": name, "Driver": "local", "Mountpoint": f"{self.path}/volumes/{name}", **more})

    def run(self, command, stdin=""):
        """Return the JSON that a command prints on this host."""
        environment = {"PATH": path_with(self.path / "bin"), "CONSUL_DOCKER_HOST_ROOT": str(self.path)}
        self.printed = run(["sh", "-c", command], env=environment, stdin=stdin).stdout
        return json.loads(self.printed)

    def stored(self):
        """Return what the host has of its applications."""
        return Stored(**self.run(reading_applications()))


@pytest.fixture
def root():
    class Docker(socketserver.StreamRequestHandler):
        def handle(self):
            request, _ = self.rfile.readline(), self.rfile.readline()
            containers = [{"Id": "1", "Labels": made.labels, "Mounts": made.mounts}]
            answer = {"Volumes": made.volumes} if b"/volumes" in request else containers
            answer = {"HostConfig": {"PortBindings": made.bindings}} if b"/containers/1/" in request else answer
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + json.dumps(answer).encode())

    # The path of a socket must be short.
    with tempfile.TemporaryDirectory() as directory:
        made = Root(Path(directory))
        with socketserver.UnixStreamServer(f"{directory}/run/docker.sock", Docker) as server:
            threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
            yield made
            server.shutdown()


def data_of(root):
    return root.stored().data


def test_a_volume_is_data_if_it_has_a_file_on_this_host(root):
    root.volume("db_data", Labels=PROJECT)
    root.volume("db_empty", is_full=False, Labels=PROJECT)
    root.volume("db_shared", Labels=PROJECT, Options={"type": "nfs"})
    root.volume("anonymous")
    root.volume("unrelated")
    root.mounts.append({"Type": "volume", "Name": "anonymous", "RW": True})
    assert data_of(root) == {"db": ["volume db_data", "volume anonymous"]}


def test_a_disposable_volume_is_no_data(root):
    root.labels["consul-docker-host.disposable"] = "/cache, /tmp"
    for name, target in (("db_pages", "/cache/pages"), ("db_data", "/cached")):
        root.volume(name, Labels=PROJECT)
        root.mounts.append({"Type": "volume", "Name": name, "Destination": target, "RW": True})
    assert data_of(root) == {"db": ["volume db_data"]}


@pytest.mark.parametrize("more", [{"Driver": "rexray/ebs"}, {"Options": {"type": "ext4", "device": "/dev/sdb"}}])
def test_a_volume_that_is_mounted_only_while_it_is_used_is_data(root, more):
    root.volume("db_data", is_full=False, Labels=PROJECT, **more)
    assert data_of(root) == {"db": ["volume db_data"]}


def test_a_mount_is_data_if_it_has_a_file_that_is_not_from_the_package(root):
    paths = [root.write(name).parent for name in (f"{STATE}/db/conf/db.conf", f"{STATE}/db/rows/1", "srv/db/1")]
    root.mounts += [{"Type": "bind", "Source": str(path), "RW": True} for path in (*paths, "/etc")]
    root.mounts.append({"Type": "bind", "Source": str(root.write("srv/read/1")), "RW": False})
    assert data_of(root) == {"db": [str(path) for path in paths[1:]]}


def test_data_stays_known_after_a_removal_and_while_docker_is_stopped(root):
    rows = root.write(f"{STATE}/db/rows/1").parent
    root.write(f"{STATE}/left.json", json.dumps({str(rows): ["db", "/rows", "", ""], "deleted": ["db", "", "", ""]}))
    assert data_of(root) == {"db": [str(rows)]}
    root.write("usr/share/consul-docker-host/applications/index.json", '[{"name": "db", "data": ["volume data"]}]')
    fake_program(root.path / "bin", "systemctl", "exit 3")
    assert data_of(root) == {"db": ["volume data"]}


def test_the_ports_of_containers_are_listed_until_the_guard_has_them(root):
    root.bindings = {"80/tcp": [{"HostIp": "", "HostPort": "5432"}], "53/udp": [{"HostIp": "::", "HostPort": ""}]}
    entries = [
        {"host_ip": "", "published": "5432", "target": "80", "protocol": "tcp"},
        {"host_ip": "::", "published": "", "target": "53", "protocol": "udp"},
    ]
    stored = root.stored()
    assert (stored.closed_ports, stored.open_ports) == ({}, {"db": {"sql": {"ports": entries}}})

    record = root.write("var/lib/consul-docker-host/db.ports", '[["sql", "tcp", "5432", "80"]]')
    stored = root.stored()
    assert (stored.closed_ports, stored.open_ports) == ({"db": [["sql", "tcp", "5432", "80"]]}, {})

    # Release 0.8.0 has started the containers since.
    os.utime(record, (1, 1))
    assert root.stored().closed_ports == {}


def test_secrets_are_compared_by_name_and_neither_a_value_nor_its_digest_is_printed(root):
    root.write(f"{SECRETS}/db.env", "\ufeffSAME='made up'\r\nOTHER=made-up\nGONE=made-up\nBLANK=\n")
    wanted = {"SAME": "made up", "OTHER": "new", "BLANK": "", "NEW": "new"}
    stored = root.stored()
    assert changed_secrets(stored, "db", wanted) == ["GONE", "NEW", "OTHER"]
    assert changed_secrets(stored, "new", wanted) == sorted(wanted)
    assert stored.filled == {"db": ["GONE", "OTHER", "SAME"]}
    assert [text for text in ("made", sha256(b"made-up").hexdigest()[:12]) if text in root.printed] == []


def test_the_present_secrets_are_told_with_the_salt_of_the_former_ones(root):
    past = Past(salt="5" * 32)
    root.write(PATH.format("db")[1:], past.model_dump_json())
    os.utime(root.write(f"{SECRETS}/db.env", "KEY='made up'\n"), (0, 7))
    os.utime(root.write("etc/db/tls.key", "key\n"), (0, 8))
    root.write(f"{STATE}/db.watched", "/etc/db/tls.key\n/etc/db/missing\n/etc/db\n")
    held = {
        "KEY": [past.salted(sha256(b"made up").hexdigest()), 7],
        "/etc/db/tls.key": [past.salted(sha256(b"key\n").hexdigest()), 8],
    }
    assert root.stored().past == {"db": {"text": past.model_dump_json(), "salt": past.salt, "held": held}}


def test_a_damaged_file_of_former_secrets_gets_a_new_salt(root):
    root.write(PATH.format("db")[1:]).write_bytes(b'\xff{"salt":""}')
    first, second = (root.stored().past["db"] for _ in range(2))
    assert first["salt"] != second["salt"]
    assert past_in(first["text"], first["salt"]) == Past(salt=first["salt"])


DOCKER = """case "$*" in
    *" config "*) cat "${{4#*=}}/.env" >{0}/env; cat "${{5#*=}}" ;;
    *"inspect"*) [ "$4" = present ] ;;
    *" pull "*) echo "$8" >>{0}/pulled; echo '{1}' >&2; exit 1 ;;
esac"""
SERVICES = {"a": {"image": "present"}, "b": {"image": "local", "pull_policy": "never"}, "c": {"image": "shop:2"}}


@pytest.mark.parametrize(
    ("error", "is_missing"),
    [
        ("Error response from daemon: manifest for shop:2 not found: manifest unknown: manifest unknown", True),
        ('failed to resolve reference "docker.io/library/shop:2": docker.io/library/shop:2: not found', True),
        ("dial tcp: lookup registry.example: no such host", False),
        ('error getting credentials - err: exec: "docker-credential-ecr": executable file not found in $PATH', False),
    ],
)
def test_only_an_image_that_the_registry_lacks_is_reported(root, error, is_missing):
    root.write(f"{SECRETS}/shop.env", "WORD=own\n")
    fake_program(root.path / "bin", "docker", DOCKER.format(root.path, error))
    files = {"compose.yaml": base64.b64encode(json.dumps({"services": SERVICES}).encode()).decode()}
    project = {"files": files, "compose_files": ["compose.yaml"], "variables": "TAG=2\n", "secrets": None}
    missing = root.run(script.command("pull.py", "60"), json.dumps({"shop": project}))
    assert missing == ([{"application": "shop", "image": "shop:2", "reason": error}] if is_missing else [])
    assert [(root.path / name).read_text() for name in ("pulled", "env")] == ["c\n", "TAG=2\nWORD=own\n"]
    assert list(root.path.glob("run/consul*")) == []


def test_the_digests_of_both_package_managers_are_read_by_absolute_paths():
    lines = ["d41d  etc/a b", "e3b0 /etc/c", " /etc/directory", "0000 /etc/link"]
    assert digests_in(lines) == {"/etc/a b": "d41d", "/etc/c": "e3b0"}
