"""The tasks of a checkout, for ./inv and for plain `invoke`. There is no logic here."""

import sys
from collections.abc import Mapping
from pathlib import Path

# The source root. It is not a package itself: PyPI's `packaging` must stay importable.
sys.path.insert(0, str(Path(__file__).absolute().parent / "packaging"))
# For pyinfra_deploy, where another project imports this file.
sys.path.append(str(Path(__file__).absolute().parent))

from consul_docker_host.commands.options import group_of
from consul_docker_host.commands.program import Inv
from consul_docker_host.commands.wiring import Wiring
from consul_docker_host.core.environment import Environment, ensure, hold
from consul_docker_host.core.workspace import ROOT
from tools.commands import docs

ENVIRONMENT = Environment(root=ROOT)
hold(ENVIRONMENT)


def prepare(task: str, _arguments: Mapping[str, object]) -> None:
    """Add the packages that a task needs to .venv."""
    if needed := group_of(task):
        ensure(ENVIRONMENT, needed, task=task)


WIRING = Wiring(prepare=prepare)
wired = WIRING.task
ns = WIRING.collection(docs.checkout_commands())

if __name__ == "__main__":
    Inv(ns).run()
