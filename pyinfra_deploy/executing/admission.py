"""Ask the hosts for their fleet and their cluster before a task changes anything, and refuse foreign or old ones."""

import shlex
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from pyinfra.api.exceptions import DeployError
from pyinfra.context import host as current

from pyinfra_deploy.facts import observe
from pyinfra_deploy.inventory.current import host_data
from pyinfra_deploy.inventory.data import FLEET, Hosts, has_membership
from pyinfra_deploy.planning.foreign import Identities
from pyinfra_deploy.planning.plan import Refusal
from pyinfra_deploy.planning.risks import listed
from pyinfra_deploy.record.history import Cluster, Identity
from pyinfra_deploy.reports.closing import command_line
from pyinfra_deploy.request import Asked
from pyinfra_deploy.ssh.advice import as_root_on, as_user_on
from pyinfra_deploy.ssh.session import ask, names_of
from pyinfra_deploy.steps.old_package import TOO_OLD, Upgrade, needed_upgrade

_MANUAL = "to move a host or rename a fleet on purpose, follow \"The fleet's name\" in the manual's page on the deploy"


class Admission:
    """Checks that all hosts belong to the inventory's fleet and cluster, before a task changes one.

    ``ignored`` has the foreign clients that --limit leaves out.
    """

    def __init__(self, asked: Asked, chosen: Collection[str], everyone: Hosts, say: Callable[[str], None]) -> None:
        self.ignored: set[str] = set()
        self._asked = asked
        self._chosen = chosen
        self._say = say
        self._identities = Identities(hosts=everyone, inventory=Path(asked.inventory).name)

    def refusal(self) -> Refusal | None:
        """Ask all hosts, and return the refusal if one belongs to another fleet or cluster, or is too old.

        Servers outside of --limit count too, because they make the join tokens and hold the lock. An old package
        counts on every host, because the plan needs each host's applications.
        """
        identities = self._identities
        answers, upgrades = _identities_of(identities.hosts)
        identities.found = {host: answers[host] for host in identities.hosts if host in answers}
        foreign = identities.foreign(self._asked.allow if self._asked.action == "deploy" else ())
        self.ignored = set(foreign).difference(self._chosen, names_of(identities.hosts, "server"))
        if refused := {host: line for host, line in foreign.items() if host not in self.ignored}:
            return Refusal("\n".join(f"refused: {line}" for line in refused.values()), self._remedy(refused))
        for host, line in foreign.items():
            self._say(f"warning: {line}; it is ignored, so check its address")
            del identities.found[host]
        if old := {host: upgrades[host] for host in identities.found if host in upgrades}:
            lines = (line for host, upgrade in old.items() for line in self._upgrade_lines(host, upgrade))
            again = command_line(self._asked, self._asked.allow)
            return Refusal("\n".join(lines), f"upgrade {listed(list(old))} as shown above, then run: {again}")
        for line in identities.other_inventories(self._chosen):
            self._say(line)
        return None

    def _upgrade_lines(self, host: str, upgrade: Upgrade) -> Iterator[str]:
        """Yield the refusal of an old host, with the command that upgrades it from this machine."""
        data = self._identities.hosts[host]
        commands = [f"{as_root_on(host, data)} {each}" for each in upgrade.commands]
        if package := upgrade.package:
            receiver = shlex.quote(f"cat >{shlex.quote(package.name)}")
            commands.insert(0, f"{as_user_on(host, data)} {receiver} <{shlex.quote(str(package))}")
        yield f"refused: {host} {TOO_OLD}"
        yield f"  to upgrade it, {upgrade.first_step}run: {' && '.join(commands)}"

    def _remedy(self, refused: Mapping[str, str]) -> str:
        """Return the advice. It has the command that renames a fleet only if nothing points to a wrong address."""
        identities = self._identities
        check = f"check the address of {listed(list(refused))} in {self._asked.inventory}"
        if name := identities.missing_name(refused):
            return f'{check}; only if it describes that fleet, add to the data of its hosts: "{FLEET}": "{name}"'
        allowances = [value for host, value in identities.renamings().items() if identities.knows_inventory(host)]
        if refused.keys() & identities.foreign(allowances).keys():
            return f"{check}; {_MANUAL}"
        deploy = replace(self._asked, action="deploy", limit="", to="")
        return f"{check}; only if you have renamed this fleet, run: {command_line(deploy, allowances)}"

    def checking(self, steps: Callable[[], object]) -> None:
        """Add the current host's steps, and check its fleet and cluster if ``refusal`` has not done that.

        The check uses the state that the steps have read. So a deploy that changes nothing need not call ``refusal``,
        and a host that answers late is still checked.
        """
        identities = self._identities
        if current.name in identities.found:
            steps()
            return
        steps()
        identities.found[current.name] = _read_identity(with_peers=not has_membership(identities.hosts[current.name]))
        if line := identities.other_fleet(current.name) or next(iter(identities.other_clusters().values()), ""):
            del identities.found[current.name]
            raise DeployError(f"{line}; check the address in {self._asked.inventory}")


def _read_identity(*, with_peers: bool) -> Identity:
    state = observe("peers") if with_peers else observe()
    cluster = Cluster() if state.member.is_forming else Cluster(ca=state.member.cluster, peers=state.peers)
    return Identity(record=state.record, cluster=cluster)


def _identities_of(hosts: Hosts) -> tuple[dict[str, Identity], dict[str, Upgrade]]:
    """Return the identities of the hosts that answer, and the upgrades of those whose package is too old.

    If all have the same CA, no agent need name its servers.
    """
    upgrades: dict[str, Upgrade] = {}

    def question() -> Identity:
        if upgrade := needed_upgrade(host_data()):
            upgrades[current.name] = upgrade
        return _read_identity(with_peers=False)

    answers, _ = ask(hosts, question)
    authorities = {each.cluster.ca for each in answers.values()}
    if len(authorities) > 1 or "" in authorities:
        answering = {name: hosts[name] for name in answers}
        answers, _ = ask(answering, lambda: _read_identity(with_peers=True))
    return answers, upgrades
