"""A large file passes through a ProxyCommand whole, and its end is noticed."""

import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT

# As in the deploy's own process. With paramiko's pipes a part of this is lost.
PROGRAM = """
from gevent import monkey
monkey.patch_all()
import os, threading
from pyinfra.connectors.sshuserclient import client
from pyinfra_deploy.ssh.paramiko_login import use_sockets

use_sockets()
way = client.ProxyCommand("cat")
sent = os.urandom(4_000_000)
threading.Thread(target=lambda: (way.sendall(sent), way.shutdown(1))).start()
received = b""
while part := way.recv(65536):
    received += part
print(received == sent)
"""


@pytest.mark.slow
def test_all_that_is_sent_arrives() -> None:
    path = {"PYTHONPATH": f"{ROOT / 'packaging'}:{ROOT}"}
    assert run([sys.executable, "-c", PROGRAM], env=path, timeout=60).stdout == "True\n"
