"""Ctrl-C reaches the deploy while one of its threads works, while nothing runs, and while it asks."""

import sys

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT

pytestmark = pytest.mark.slow

PROGRAM = """
from gevent import monkey
monkey.patch_all()
import os, signal, subprocess, threading, time
from pyinfra_deploy.interruption import end_in_order, question

def interrupt():
    os.kill(os.getpid(), signal.SIGINT)

def busy():
    interrupt()
    interrupt()
    for _ in range(100000):
        pass
    time.sleep(60)

def idle():
    subprocess.Popen(["sh", "-c", f"sleep 0.5; kill -INT {os.getpid()}; kill -INT {os.getpid()}"])
    time.sleep(60)

def asking():
    idle_process = subprocess.Popen(["sh", "-c", f"sleep 0.5; kill -INT {os.getpid()}"])
    reading, _ = os.pipe()
    with question("password: "):
        # As getpass does: it blocks the whole process.
        monkey.get_original("os", "read")(reading, 1)

end_in_order()
import gevent
gevent.spawn(WHAT)
try:
    threading.Event().wait(30)
except KeyboardInterrupt:
    time.sleep(0.2)
    print("returned the lock")
"""


@pytest.mark.parametrize("what", ["busy", "idle", "asking"])
def test_the_deploy_itself_is_interrupted_once(what: str) -> None:
    path = {"PYTHONPATH": f"{ROOT / 'packaging'}:{ROOT}"}
    result = run([sys.executable, "-c", PROGRAM.replace("WHAT", what)], env=path, timeout=60, check=False)
    assert (result.stdout, result.returncode) == ("returned the lock\n", 0), result.output
