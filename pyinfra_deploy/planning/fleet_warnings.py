"""Warn of versions that differ, and of applications without a host. No host is asked here."""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from consul_docker_host.core.versions import version_key
from pyinfra_deploy.inventory.data import APPLICATIONS, Hosts, package_name
from pyinfra_deploy.planning.hosts import Fleet, Names, is_known
from pyinfra_deploy.planning.revisions import by_package
from pyinfra_deploy.planning.risks import grouped, listed
from pyinfra_deploy.planning.schedule import count_of
from pyinfra_deploy.record.revision import number_of
from pyinfra_deploy.remote.script import printable

RUNS_NOWHERE = "runs-nowhere"


@dataclass(frozen=True, slots=True, kw_only=True)
class FleetWarning:
    """A warning about the fleet, which unlike a risk never stops a task or changes its exit code.

    ``commands`` are lines for the user's shell.
    """

    code: str
    subject: str
    hosts: Names = ()
    text: str
    remedy: str
    commands: Names = ()


def warning_lines(warnings: Iterable[FleetWarning]) -> Iterator[str]:
    """Yield the lines of a report."""
    for each in warnings:
        yield printable(f"warning: {each.text}")
        yield printable(f"  {each.remedy}")
        yield from (printable(f"    {line}") for line in each.commands)


def running_nowhere(fleet: Fleet, elsewhere: Collection[str]) -> Iterator[FleetWarning]:
    """Yield a warning for each application that no host would run.

    ``elsewhere`` has the applications that members outside of the inventory run, which need no warning.
    """
    placed = {name for host in fleet.targets for name in _placed_on(fleet, host)}
    shipped = {name for target in fleet.targets.values() for name in target.order}
    for name in sorted(shipped.difference(placed, elsewhere)):
        hosts = tuple(host for host in fleet.targets if name in fleet.running(host))
        reason = f"the inventory takes it off {listed(hosts)}" if hosts else "the inventory gives it to no host"
        yield FleetWarning(
            code=RUNS_NOWHERE,
            subject=name,
            hosts=hosts,
            text=f"{name} would run nowhere, because {reason}",
            remedy=f"add it to {APPLICATIONS} of a host, or delete it from cdh.toml",
        )


def _placed_on(fleet: Fleet, host: str) -> set[str]:
    target = fleet.targets[host]
    if not is_known(fleet, host):
        return set(target.order if target.applications is None else (*fleet.wanted(host), *target.unnamed))
    return fleet.wanted(host) if target.is_chosen else fleet.wanted(host) | fleet.running(host)


def found_versions(fleet: Fleet) -> dict[str, str]:
    """Return the version with which each host was found; empty if it has none, or has not answered."""
    return {
        name: seen.history.installed.version if seen.history and seen.history.installed else seen.compared.before
        for name, seen in fleet.observed.items()
    }


def planned_versions(fleet: Fleet) -> dict[str, str]:
    """Return the version of each host that is to get a package."""
    changes = ((host, each) for host in fleet.changing for each in fleet.observed[host].packages)
    return {host: each.after for host, each in changes if each.name != "consul"}


def differing_versions(
    everyone: Hosts, versions: Mapping[str, str], left_out: Collection[str] = ()
) -> Iterator[FleetWarning]:
    """Yield a warning for each group of hosts that are to have the same package, and have different versions."""
    for group in by_package(everyone):
        numbers = {host: number_of(versions[host]) for host in group if versions.get(host)}
        if len(set(numbers.values())) == 1:
            # The rpm hosts may still differ in their revision.
            numbers = {host: versions[host] for host, number in numbers.items() if versions[host] != number}
        if len(set(numbers.values())) > 1:
            yield _version_warning(package_name(everyone[group[0]]), numbers, left_out)


def _version_warning(package: str, numbers: Mapping[str, str], left_out: Collection[str]) -> FleetWarning:
    newest = max(numbers.values(), key=version_key)
    older = tuple(host for host in numbers if numbers[host] != newest)
    groups = grouped((number, host) for host, number in numbers.items())
    places = "; ".join(f"{number} on {listed(hosts)}" for number, hosts in groups)
    if all(host in left_out for host in older):
        code = "hosts-behind"
        text = f"--limit leaves {count_of(len(older), 'host')} behind: {places}"
    else:
        code = "different-versions"
        text = f"the hosts have different versions of {package}: {places}"
    remedy = "a deploy or a rollback of all hosts gives them the same version"
    return FleetWarning(code=code, subject=package, hosts=older, text=text, remedy=remedy)
