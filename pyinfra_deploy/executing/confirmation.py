"""Ask the person at a terminal before the package is removed from all hosts of a named fleet."""

import os
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.run import TERMINAL
from pyinfra_deploy.executing.admission import Admission
from pyinfra_deploy.executing.rollout import Rollout
from pyinfra_deploy.host import consul_docker_host_removed
from pyinfra_deploy.interruption import question
from pyinfra_deploy.inventory.data import FLEET, Hosts
from pyinfra_deploy.reports.progress import shown

# Importing this module patches the standard library for gevent.
lazy from pyinfra_deploy.request import Asked


def confirm_removal(asked: Asked, hosts: Hosts, sizes: tuple[str, ...], everyone: Hosts) -> Rollout | None:
    """Show the plan, and raise BuildError unless the user agrees. Meanwhile, no lock is held.

    If the plan is refused, nobody is asked, and the result is the dry run that has found that.
    """
    terminal = os.environ.get(TERMINAL)
    names = ", ".join(sorted({str(data[FLEET]) for data in hosts.values() if data.get(FLEET)}))
    if not terminal or not names or asked.dry or asked.json or hosts.keys() != everyone.keys():
        return None
    if refusal := Admission(asked, hosts, everyone, say).refusal():
        raise BuildError(refusal.reason, hint=refusal.remedy)
    if (preview := _show_plan(asked, hosts, sizes)).stopped:
        return preview
    with question(f'This removes the package from all hosts of the fleet {names}. Type "yes" to continue:') as text:
        say(text)
        answer = _typed_on(terminal)
    if answer != "yes":
        raise BuildError("the removal is cancelled, and no host was changed", hint="--limit chooses single hosts")
    return None


def _show_plan(asked: Asked, hosts: Hosts, sizes: tuple[str, ...]) -> Rollout:
    with shown(list(hosts), quiet=None) as (show_step, show_line):
        preview = Rollout(
            hosts=hosts,
            steps=consul_docker_host_removed,
            sizes=sizes,
            allowed=asked.allow,
            dry=True,
            is_removal=True,
            tell=show_step,
            say=show_line,
            show_plan=show_line,
        )
        preview.run()
    return preview


def _typed_on(terminal: str) -> str:
    with Path(terminal).open(errors="replace") as lines:
        return lines.readline().strip().lower()
