"""Install the programs that hosts lack, on all of them at once, before the first wave."""

from pyinfra.api.exceptions import DeployError
from pyinfra.api.host import Host
from pyinfra.context import host as current

from pyinfra_deploy import operations
from pyinfra_deploy.host import host_data
from pyinfra_deploy.inventory.additions import Kind
from pyinfra_deploy.inventory.data import LOGINS, Hosts, package_name
from pyinfra_deploy.outcome import Outcome
from pyinfra_deploy.planning.hosts import Fleet
from pyinfra_deploy.ssh.session import Session, Tell, complaint_of, connector_arguments, run_steps, session
from pyinfra_deploy.steps import application_secrets, programs
from pyinfra_deploy.steps.names import LOG_IN
from pyinfra_deploy.steps.program_facts import installs_missing

_FIND_EXTRAS = "Find the extra packages"


def install_programs(hosts: Hosts, fleet: Fleet, tell: Tell) -> tuple[Outcome, ...]:
    """Install the programs of the plan, and return the results of the hosts that lacked some."""

    def steps() -> None:
        data = host_data()
        family = _family()
        programs.install(data, family, fleet.observed[current.name].needs)
        if data[LOGINS] and fleet.logs_in_early(current.name):
            application_secrets.registry_logins(logins=data[LOGINS], family=family, name=LOG_IN)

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
    if not chosen:
        return ()
    with session(chosen, tell) as opened:
        opened.each(lambda host: _require_offered(opened, host, extras[host.name]), step=_FIND_EXTRAS)
        return tuple(opened.faults.values())


def _require_offered(opened: Session, host: Host, packages: tuple[str, ...]) -> None:
    opened.tell(host.name, _FIND_EXTRAS)
    command = operations.run_script("available.sh", _family(), *packages)
    is_offered, _ = host.run_shell_command(command, **connector_arguments(opened.state, host))
    if not is_offered:
        raise DeployError(complaint_of(host))
    opened.tell(host.name, "")


def _family() -> str:
    data = host_data()
    return operations.installed(data["cdh_manager"], package_name(data)).family
