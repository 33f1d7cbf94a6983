"""Tell an ordinary, correct deploy: of a working project to all hosts of a healthy fleet, in which no data moves."""

from tests.support.simulation.database import DATABASE
from tests.support.simulation.events import CACHE
from tests.support.simulation.host import SECRETS, Host
from tests.support.simulation.past import Past, order_of
from tests.support.simulation.project import MISTYPED, Project
from tests.support.simulation.run import Run


def is_ordinary(run: Run, project: Project, past: Past) -> bool:
    """Blank hosts are ordinary, both new ones and those that replace a host without the database."""
    command = run.command
    if command.action != "deploy" or command.limit or command.interrupt or run.unlisted:
        return False
    names = {*project.build.by_name, *(name for host in run.before.values() for name in host.containers)}
    return (
        _works(project)
        and not _is_outdated(run, project, past)
        and not any(_has_mistyped_file(host, project) for host in run.before.values())
        and all(map(_is_healthy, run.before.values()))
        and all(_stays(name, run, project, past) for name in names)
    )


def _works(project: Project) -> bool:
    return all(
        project.hosts_of(each.name) and not each.fails_on and MISTYPED not in project.env_file(each.name)
        for each in project.build.applications
    )


def _is_outdated(run: Run, project: Project, past: Past) -> bool:
    hosts = run.before.values()
    is_older = any(order_of(host.version) > order_of(project.build.version) for host in hosts)
    has_older_consul = any(order_of(host.consul) > order_of(project.consul) for host in hosts)
    return is_older or has_older_consul or past.secrets.may_be_outdated(project)


def _has_mistyped_file(host: Host, project: Project) -> bool:
    """Return whether a former application of that name has left a wrong env file, which counts as the host's own."""
    unmanaged = (name for name in project.placement[host.name] if name not in project.secrets)
    return any(MISTYPED in host.read(f"{SECRETS}{name}.env") for name in unmanaged)


def _is_healthy(host: Host) -> bool:
    is_settled = not (host.is_partial or host.errors or host.unapplied)
    is_settled &= all(name in host.shipped and each == host.wanted(name) for name, each in host.containers.items())
    return host.is_up and is_settled and host.serving() == set(host.selected()) == set(host.containers)


def _stays(name: str, run: Run, project: Project, past: Past) -> bool:
    """Return whether an application keeps its hosts, or is new, or has no data and leaves the project."""
    wanted = set(project.hosts_of(name))
    running = {host.name for host in run.before.values() if name in host.containers}
    if name == DATABASE:
        holders = {host.name for host in past.database.holders}
        return not holders or running == wanted == holders
    if name == CACHE and (past.was_cache_tried or past.caches or running):
        is_spread = len(past.caches & wanted) > 1
        return bool(running) and running <= wanted and (running == wanted or is_spread)
    return running <= wanted or not wanted
