"""Find what a deploy would break, before it changes anything. No host is asked here."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from enum import StrEnum
from typing import TypeVar

from consul_docker_host.core.versions import version_key
from pyinfra_deploy.inventory.data import APPLICATIONS
from pyinfra_deploy.planning.holders import id_of, is_spread, recalled, without_data
from pyinfra_deploy.planning.hosts import Fleet, Names, is_known
from pyinfra_deploy.planning.instances import Instances
from pyinfra_deploy.planning.replaced_secrets import Memory
from pyinfra_deploy.planning.schedule import Wave, after
from pyinfra_deploy.record.revision import Holding

# So many hosts are named in one message.
NAMED = 5
_CORRECT = f"correct the addresses or {APPLICATIONS} in the inventory"
_RESTORE = f"{_CORRECT}; if the data is gone, follow \"The database's host is lost\" in the manual's page on PostgreSQL"
Key = TypeVar("Key")


class Code(StrEnum):
    """The kind of a risk."""

    DATA_LEFT_BEHIND = "data-left-behind"
    OUTDATED_DATA = "outdated-data"
    SECRET_EMPTIED = "secret-emptied"  # noqa: S105 - a name
    ONLY_COPY_STOPS = "only-copy-stops"
    DOWNGRADE = "downgrade"
    LAST_INSTANCE = "last-instance"
    STOPPED_STARTS = "stopped-starts"
    STAYS_STOPPED = "stays-stopped"
    OTHER_PACKAGE = "other-package"
    PROGRAM_REMOVED = "program-removed"
    NO_HOST = "no-host"
    QUORUM_LOST = "quorum-lost"
    OUTDATED_SECRET = "outdated-secret"  # noqa: S105 - a name


# No script relies on these by intent, so they stop a deploy also if cdh_protect is False.
ALWAYS_REFUSED = (
    Code.DATA_LEFT_BEHIND,
    Code.OUTDATED_DATA,
    Code.SECRET_EMPTIED,
    Code.PROGRAM_REMOVED,
    Code.STAYS_STOPPED,
)


class Verdict(StrEnum):
    """What a risk means for the deploy."""

    REFUSED = "refused"
    WARNING = "warning"
    ALLOWED = "allowed"


@dataclass(frozen=True, slots=True, kw_only=True)
class Risk:
    """Something that a deploy would break on some ``hosts``; ``subject`` is the application or package at risk."""

    code: Code
    subject: str
    hosts: Names
    text: str
    remedy: str

    @property
    def allowance(self) -> str:
        """The value of --allow that accepts only this kind of risk."""
        return f"{self.subject}:{self.code}"

    def verdict(self, fleet: Fleet, allowed: Collection[str]) -> Verdict:
        """Return whether the risk is refused, a warning or allowed, given the values of --allow."""
        if self.subject in allowed or self.allowance in allowed:
            return Verdict.ALLOWED
        is_protected = any(fleet.targets[host].is_protected for host in self.hosts)
        return Verdict.REFUSED if is_protected or self.code in ALWAYS_REFUSED else Verdict.WARNING


def risks_of(fleet: Fleet, waves: Sequence[Wave]) -> Iterator[Risk]:
    """Yield all risks of a deploy in these waves."""
    for datacenter, hosts in fleet.datacenters.items():
        for name in sorted({name for host in hosts for name in fleet.starting(host) | fleet.stopping(host)}):
            yield from _wrong_data(fleet, datacenter, name) or filter(None, [only_copy_stops(fleet, hosts, name)])
    yield from emptied_secrets(fleet)
    yield from _outdated_secrets(fleet)
    if not fleet.is_rollback:
        yield from downgrades(fleet)
    yield from removed_by_other_package(fleet)
    yield from _removed_programs(fleet)
    yield from last_instances(fleet, waves)


def _wrong_data(fleet: Fleet, datacenter: str, name: str) -> list[Risk]:
    """Return the risks that an application starts empty, or on an outdated copy.

    If several hosts each have their own data by intent, a further one or a replacement is no risk.
    """
    holding = recalled(fleet).get((datacenter, name)) or Holding(datacenter=datacenter, application=name)
    if _has_data_per_host(fleet, datacenter, name):
        return []
    if is_spread(fleet, holding):
        return list(_second_copies(fleet, datacenter, name))
    where = listed([_holder(fleet, holding, host) for host in holding.holders])
    risks = [*_start_without(fleet, name, without_data(fleet, holding), where)] or [
        *_by_catalog(fleet, datacenter, name)
    ]
    other = _by_hosts(fleet, datacenter, name, {host for each in risks for host in each.hosts})
    return [*risks, other] if other else risks


def _second_copies(fleet: Fleet, datacenter: str, name: str) -> Iterator[Risk]:
    """Yield the risk that a rollback starts a removed application beside a copy that has already run again.

    The inventory no longer says that the application is to have several hosts.
    """
    hosts = fleet.datacenters[datacenter]
    if fleet.is_rollback and not any(name in (fleet.targets[host].applications or ()) for host in hosts):
        running = [host for host in hosts if name in fleet.running(host) and data_on(fleet, host, name)]
        new = [host for host in hosts if name in fleet.starting(host)] if running else []
        yield from _start_without(fleet, name, new, places(fleet, running, name))


def _has_data_per_host(fleet: Fleet, datacenter: str, name: str) -> bool:
    """Return whether each package that has the application with data says that every host has its own."""
    targets = [fleet.targets[host] for host in fleet.datacenters[datacenter] if name in fleet.targets[host].with_data]
    return bool(targets) and not any(name in target.needing_host for target in targets)


def _holder(fleet: Fleet, holding: Holding, host: str) -> str:
    """Return the text for a host on which the record has the data, such as "a, a host that does not answer"."""
    name = holding.application
    if found := next((each for each in fleet.targets if id_of(fleet, each) == holding.holders[host]), ""):
        return places(fleet, [found], name) if data_on(fleet, found, name) else f"{found}, whose storage is empty now"
    if host not in fleet.targets:
        return f"{host}, a host that the inventory lacks"
    return f"{host}, a host that {'has been replaced' if is_known(fleet, host) else 'does not answer'}"


def _by_catalog(fleet: Fleet, datacenter: str, name: str) -> Iterator[Risk]:
    new = [host for host in fleet.datacenters[datacenter] if name in fleet.starting(host)]
    nodes = fleet.in_catalog.get((datacenter, name), ())
    if len(nodes) == 1:
        where = f"the node {nodes[0]}, which runs it by Consul's catalog, but is not among the hosts that answer"
        yield from _start_without(fleet, name, new, where)


def _start_without(fleet: Fleet, name: str, new: Sequence[str], where: str) -> Iterator[Risk]:
    """Yield the risks of starting an application on the ``new`` hosts, although its data was last ``where``."""
    for has_copy, hosts in grouped((bool(data_on(fleet, host, name)), host) for host in new):
        code = Code.DATA_LEFT_BEHIND
        text = f"{name} would start on {listed(hosts)} without its data, which"
        if has_copy:
            code = Code.OUTDATED_DATA
            text = f"{name} would run on {places(fleet, hosts, name)} with a copy that may be outdated; its data"
        yield Risk(code=code, subject=name, hosts=hosts, text=f"{text} was last on {where}", remedy=_RESTORE)


def _by_hosts(fleet: Fleet, datacenter: str, name: str, named: set[str]) -> Risk | None:
    hosts = fleet.datacenters[datacenter]
    holders = [host for host in hosts if data_on(fleet, host, name)]
    # What a host has left earlier counts only while the application has data nowhere else.
    sources = [host for host in holders if name in fleet.running(host)] or holders
    new = tuple(host for host in hosts if name in fleet.starting(host) and host not in {*sources, *named})
    leaving = [host for host in sources if name not in fleet.wanted(host)]
    if not new or not (leaving or len(sources) == 1 or (named and sources)):
        return None
    where = places(fleet, leaving or sources, name)
    return Risk(
        code=Code.DATA_LEFT_BEHIND,
        subject=name,
        hosts=new,
        text=f"{name} would start on {listed(new)} without its data, which stays on {where}",
        remedy=_CORRECT,
    )


def only_copy_stops(fleet: Fleet, hosts: Iterable[str], name: str) -> Risk | None:
    """Return the risk that an application stops on every host on which it runs with data."""
    holders = [host for host in hosts if name in fleet.running(host) and data_on(fleet, host, name)]
    if not holders or not all(name in fleet.stopping(host) for host in holders):
        return None
    return Risk(
        code=Code.ONLY_COPY_STOPS,
        subject=name,
        hosts=tuple(holders),
        text=f"{name} would stop on {places(fleet, holders, name)}, and no other host runs it with that data",
        remedy=f"add it to {APPLICATIONS}, or deploy from the project whose package has it",
    )


def emptied_secrets(fleet: Fleet) -> Iterator[Risk]:
    """Yield a risk for each application that would lose the value of a secret."""
    found = (((name, names), host) for host in fleet.changing for name, names in fleet.observed[host].emptied.items())
    for (name, names), hosts in grouped(found):
        yield Risk(
            code=Code.SECRET_EMPTIED,
            subject=name,
            hosts=hosts,
            text=f"{name} would lose the value of {', '.join(names)} on {listed(hosts)}",
            remedy="write the value into its file of cdh_application_secrets, or delete the line of an optional one",
        )


def _outdated_secrets(fleet: Fleet) -> Iterator[Risk]:
    """Yield a risk for each secret that would go back to a value that a serving one has replaced."""
    for (application, name, replacement), hosts in grouped(Memory(fleet).returning()):
        who = replacement.who or f"an earlier cdh or an edit on {replacement.host}"
        time = f"{datetime.fromtimestamp(replacement.time, UTC):%Y-%m-%d %H:%M:%S} UTC"
        yield Risk(
            code=Code.OUTDATED_SECRET,
            subject=application,
            hosts=hosts,
            text=f"{name} of {application} would go back on {listed(hosts)} to a value that {who} replaced at {time}",
            remedy="get the current value from your team, and write it into your local file",
        )


def downgrades(fleet: Fleet) -> Iterator[Risk]:
    """Yield a risk for each package that is older than the installed one."""
    found = ((each, host) for host in fleet.changing for each in fleet.observed[host].packages)
    for change, hosts in grouped(found):
        if change.before and not change.replaces and version_key(change.after) < version_key(change.before):
            yield Risk(
                code=Code.DOWNGRADE,
                subject=change.name,
                hosts=hosts,
                text=f"{change.name} {change.after} is older than {change.before}, which is on {listed(hosts)}",
                remedy="deploy from a current checkout, build a higher version, or go back with deploy.rollback",
            )


def removed_by_other_package(fleet: Fleet) -> Iterator[Risk]:
    """Yield a risk for each package that would replace one of another name, and with it that one's applications."""
    found = (((each.name, each.replaces), host) for host in fleet.changing for each in fleet.observed[host].packages)
    for (name, replaced), hosts in grouped(found):
        dropped = {host: fleet.stopping(host).difference(fleet.targets[host].order) for host in hosts}
        names = ", ".join(sorted(set().union(*dropped.values())))
        losing = tuple(host for host in hosts if dropped[host])
        if replaced and losing:
            yield Risk(
                code=Code.OTHER_PACKAGE,
                subject=name,
                hosts=losing,
                text=f"{name} would replace the package {replaced} on {listed(losing)}, and remove its {names}",
                remedy="put all applications of a host into one project",
            )


def _removed_programs(fleet: Fleet) -> Iterator[Risk]:
    """Yield a risk for each package of the container engine or of Consul that an installation would remove."""
    found = ((each, host) for host in fleet.changing for each in fleet.observed[host].removes if each.programs)
    remedy = "take the package that conflicts with it out of cdh_extra_packages, cdh_consul or package.depends"
    for package, hosts in grouped(found):
        programs = ", ".join(package.programs)
        yield Risk(
            code=Code.PROGRAM_REMOVED,
            subject=package.name,
            hosts=hosts,
            text=f"the installation would remove the package {package.name}, with its {programs}, from {listed(hosts)}",
            remedy="choose another version with --to" if fleet.is_rollback else remedy,
        )


def removable_packages(allowed: Collection[str]) -> Names:
    """Return the packages whose removal these names of --allow accept, also if the plan has not foreseen it."""
    names = (each.removesuffix(f":{Code.PROGRAM_REMOVED}") for each in allowed)
    return tuple(name for name in names if ":" not in name)


def last_instances(fleet: Fleet, waves: Sequence[Wave]) -> Iterator[Risk]:
    """Yield a risk for each application that is meant to run on several hosts, and would serve on none for a while."""
    at_first = Instances(fleet).serving
    named = set()
    for wave in waves:
        for (datacenter, name), hosts in list(Instances(fleet).serving.items()):
            if (datacenter, name) in named or not all(name in disturbed(fleet, wave, host) for host in hosts):
                continue
            others = [host for host in fleet.datacenters[datacenter] if host not in hosts]
            if risk := last_instance(fleet, name, sorted(hosts), others, had_more=len(at_first[datacenter, name]) > 1):
                named.add((datacenter, name))
                yield risk
        fleet = after(fleet, wave)


def disturbed(fleet: Fleet, wave: Wave, host: str) -> set[str]:
    """Return the applications that restart or stop on a host during a wave."""
    if host not in wave.hosts:
        return set()
    staying = wave.interim.get(host, fleet.wanted(host))
    return fleet.restarting(host, staying) | fleet.running(host).difference(staying)


def last_instance(fleet: Fleet, name: str, hosts: list[str], others: list[str], *, had_more: bool) -> Risk | None:
    """Return the risk of a wave that restarts or stops an application on all ``hosts`` on which it serves.

    Return None if that cannot be avoided, because the application has only one instance.
    """
    idle = [host for host in others if name in fleet.wanted(host)]
    down = [host for host in idle if name in fleet.failing(host) or not is_known(fleet, host)]
    stays = any(name in fleet.wanted(host) for host in hosts)
    if not (down or (idle and not stays) or (had_more and stays)):
        return None
    action = "replace" if stays else "stop"
    verb = "may" if stays and any(fleet.observed[host].restarts is None for host in hosts) else "would"
    reason = f", while it is down on {listed(down)}" if down else ", before it serves on another host"
    return Risk(
        code=Code.LAST_INSTANCE,
        subject=name,
        hosts=tuple(hosts),
        text=f"the deploy {verb} {action} the last serving instance of {name}, on {listed(hosts)}{reason}",
        remedy="first let it serve on another host",
    )


def data_on(fleet: Fleet, host: str, name: str) -> Names:
    """Return the volumes and paths that hold an application's data on a host."""
    return fleet.observed[host].data.get(name, ()) if host in fleet.observed else ()


def places(fleet: Fleet, hosts: Sequence[str], name: str) -> str:
    """Return hosts as text, each with an application's volumes and paths there, as in "a (volume db_data)"."""
    return listed([f"{host} ({', '.join(data_on(fleet, host, name))})" for host in hosts])


def listed(names: Sequence[str]) -> str:
    """Return names as text for a message: the first few, and how many more there are."""
    more = f" and {len(names) - NAMED} more" if len(names) > NAMED else ""
    return ", ".join(names[:NAMED]) + more


def grouped[Key](found: Iterable[tuple[Key, str]]) -> Iterable[tuple[Key, Names]]:
    """Group pairs of a key and a host: return each key with all of its hosts."""
    hosts: dict[Key, Names] = {}
    for key, host in found:
        hosts[key] = (*hosts.get(key, ()), host)
    return hosts.items()
