"""The hosts get the images of applications, and an application whose images they cannot get is left out."""

import json
import socket
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import MagicMock

import pytest

from consul_docker_host.acceptance import applications
from consul_docker_host.acceptance.subject import Application


@pytest.fixture
def server():
    """Give a host that has only the image here:1; `peer` is the engine's end of the socket of `docker load`."""
    own, peer = socket.socketpair()
    host = MagicMock(cluster=[], peer=peer)
    host.container.client.api.exec_start.return_value = own
    host.container.client.api.get_image.return_value = [b"saved"]
    host.run.side_effect = lambda words, **_: SimpleNamespace(returncode=words[-1] not in {"version", "here:1"})
    with own, peer:
        yield host


def prepare(server, *own: Application, answer: bytes = b"\n0"):
    """Return the applications that run and those that are left out; ``answer`` ends with the exit code of the load."""
    server.peer.sendall(b"\x01\0\0\0" + len(answer).to_bytes(4) + answer)
    server.peer.shutdown(socket.SHUT_WR)
    server.subject = SimpleNamespace(applications=own, given_files={}, needs_network=(), is_deb=True)
    return applications.prepare(server), json.loads(server.put.call_args.args[1])


def test_a_file_is_loaded_once_and_a_missing_one_fails_only_its_application(server, tmp_path: Path):
    (archive := tmp_path / "a.tar").write_bytes(b"layers")
    shared = [Application(name=name, images=("here:1",), archives=(archive,)) for name in "ab"]
    running, left_out = prepare(server, *shared, Application(name="c", archives=(tmp_path / "none.tar",)))
    assert (running, server.peer.recv(100)) == (["a", "b"], b"6\nlayers0\n")
    assert left_out["c"][0] == "fail"
    assert "none.tar does not exist" in left_out["c"][1]


@pytest.mark.parametrize(
    ("answer", "verdict"),
    [
        (b"no space\n1", ["fail", "Docker cannot load other:1: no space"]),
        (b"\n0", ["skip", "Docker loads other:1 without its digest, and the hosts cannot pull it"]),
    ],
)
def test_an_image_that_does_not_arrive_leaves_its_application_out(server, answer, verdict):
    assert prepare(server, Application(name="a", images=("other:1",)), answer=answer) == ([], {"a": verdict})
