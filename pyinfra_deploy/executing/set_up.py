"""Install the programs that hosts lack, on all of them at once, before the first wave."""

from pyinfra.api.host import Host
from pyinfra.context import host as current

from pyinfra_deploy.facts import observe
from pyinfra_deploy.inventory.additions import Kind
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import LOGINS, Hosts
from pyinfra_deploy.operations import (
    add_step,
    run_script,
)
from pyinfra_deploy.outcome import Outcome
from pyinfra_deploy.planning.hosts import Fleet
from pyinfra_deploy.ssh.session import Tell, run_on_host, session
from pyinfra_deploy.ssh.step_runner import run_steps
from pyinfra_deploy.steps import application_secrets, programs
from pyinfra_deploy.steps.names import LOG_IN
from pyinfra_deploy.steps.programs import installs_missing

_FIND_EXTRAS = "Find the extra packages"


def install_programs(hosts: Hosts, fleet: Fleet, tell: Tell) -> tuple[Outcome, ...]:
    """Install the programs of the plan, and return the results of the hosts that lacked some."""

    def steps() -> None:
        data = host_data()
        programs.install(data, fleet.observed[current.name].needs)
        if data[LOGINS] and fleet.logs_in_early(current.name):
            add_step(LOG_IN, application_secrets.plan_logins, data[LOGINS])

    chosen = {name: hosts[name] for name in fleet.changing if fleet.observed[name].needs.programs}
    return run_steps(chosen, steps, dry=False, tell=tell) if chosen else ()


def find_extra_packages(hosts: Hosts, fleet: Fleet, tell: Tell) -> tuple[Outcome, ...]:
    """Return the faults of the hosts whose repositories lack one of their extra packages."""
    extras = {name: fleet.observed[name].needs.names(Kind.EXTRA) for name in fleet.changing}
    # The user's own repository may have them, and a host gets that only in its wave.
    chosen = {
        name: data
        for name, data in hosts.items()
        if extras.get(name) and installs_missing(data) and not data.get("cdh_repository_url")
    }

    def require_offered(host: Host) -> None:
        tell(host.name, _FIND_EXTRAS)
        run_on_host(run_script("available.sh", observe().package.family, *extras[host.name]), "no answer")
        tell(host.name, "")

    with session(chosen, tell) as opened:
        opened.each(require_offered, step=_FIND_EXTRAS)
        return tuple(opened.faults.values())
