"""Run code that needs the module `drive`, which patches the standard library of its process for gevent."""

import sys

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from pyinfra_deploy.outcome import DeployStoppedError

PRELUDE = """
import pyinfra_cli, json, sys
from pathlib import Path
from pyinfra_deploy import drive
import tests.support.fake_hosts
"""


def with_drive(script, *arguments):
    """Return what a script prints in a process of its own."""
    environment = {"PYTHONPATH": f"{ROOT / 'packaging'}:{ROOT}", **Workspace().bytecode}
    return run([sys.executable, "-c", PRELUDE + script, *arguments], env=environment, timeout=120).stdout


def stop_of(function, *arguments, **options):
    """Return why a function stops the deploy; empty if it does not."""
    try:
        function(*arguments, **options)
    except DeployStoppedError as error:
        return str(error)
    return ""
