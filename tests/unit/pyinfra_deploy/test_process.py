"""The deploy's own process, in which gevent starts each program by a fork."""

import sys

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace

LOOK_UP_AND_RUN = """
import pyinfra_deploy.__main__
import socket, warnings
from consul_docker_host.core.run import run

socket.getaddrinfo("127.0.0.1", 22)
with warnings.catch_warnings(record=True, action="always") as caught:
    run(["true"])
print([str(each.message) for each in caught])
"""


def test_a_look_up_leaves_no_thread_that_makes_a_fork_unsafe():
    environment = {"PYTHONPATH": f"{ROOT / 'packaging'}:{ROOT}", **Workspace().bytecode}
    assert run([sys.executable, "-c", LOOK_UP_AND_RUN], env=environment, timeout=120).stdout == "[]\n"
