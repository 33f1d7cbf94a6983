"""Find the hosts of an inventory that belong to another fleet or another cluster. No host is asked here."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from pyinfra_deploy.inventory.data import FLEET, Hosts, role_of
from pyinfra_deploy.planning.revisions import by_package
from pyinfra_deploy.planning.risks import grouped, listed
from pyinfra_deploy.planning.waves import by_datacenter
from pyinfra_deploy.record.history import Cluster, Identity


@dataclass(kw_only=True)
class Identities:
    """The fleet and the cluster that each host has reported, to be compared with the file ``inventory``."""

    hosts: Hosts
    inventory: str
    found: dict[str, Identity] = field(default_factory=dict)

    def foreign(self, allowed: Collection[str]) -> dict[str, str]:
        """Return a line for each host that must not be changed with these values of --allow."""
        renamed = {host for host, allowance in self.renamings().items() if allowance in allowed}
        lines = {host: line for host in self.found if host not in renamed and (line := self.other_fleet(host))}
        return lines | self.other_clusters(without=lines)

    def other_fleet(self, host: str) -> str:
        """Return the message if a host remembers a fleet's name that the inventory does not give it; else nothing."""
        have = self.found[host].record.fleet
        wanted = self.hosts[host].get(FLEET)
        if not have or have == wanted:
            return ""
        given = f'describes the fleet "{wanted}"' if wanted else f"gives it no {FLEET}"
        return f'{host} belongs to the fleet "{have}", but {self.inventory} {given}'

    def missing_name(self, hosts: Collection[str]) -> str:
        """Return the fleet of these hosts, if they have the same one and the inventory names none for them."""
        names = {self.found[host].record.fleet for host in hosts}
        return names.pop() if len(names) == 1 and not any(self.hosts[host].get(FLEET) for host in hosts) else ""

    def renamings(self) -> dict[str, str]:
        """Return the value of --allow that renames the fleet, for each host that may take the inventory's name.

        The host must share a revision with the other hosts of its package, or it would bring them another fleet's
        record.
        """
        values: dict[str, str] = {}
        for group in by_package({host: self.hosts[host] for host in self.found}):
            renamed = (host for host in group if self.hosts[host].get(FLEET) and self.other_fleet(host))
            for name, hosts in grouped((self.found[host].record.fleet, host) for host in renamed):
                others = self._past(set(group).difference(hosts))
                if not others or others & self._past(hosts):
                    values |= dict.fromkeys(hosts, f"{name}:rename-fleet")
        return values

    def _past(self, hosts: Collection[str]) -> set[str]:
        revisions = (self.found[host].record.revision for host in hosts)
        return {ident for each in revisions if each for ident in (each.id, *each.ancestors)}

    def other_clusters(self, without: Collection[str] = ()) -> dict[str, str]:
        """Return a line for each host that is not in the cluster of its datacenter."""
        members = (host for host, each in self.found.items() if each.cluster.is_known and host not in without)
        lines: dict[str, str] = {}
        # The usual case is decided quickly, because a deploy that changes nothing asks after each host.
        if len({each.cluster for each in self.found.values()}) == 1:
            return lines
        for group in by_datacenter({host: self.hosts[host] for host in members}).values():
            if _has_several_clusters(group):
                continue
            first = self._representative(group)
            ours = self.found[first].cluster
            for host in group:
                theirs = self.found[host].cluster
                if theirs.is_other(ours):
                    lines[host] = (
                        f"{host} ({_described(theirs)}) is in another cluster than {first} ({_described(ours)})"
                    )
        return lines

    def _representative(self, group: Hosts) -> str:
        """Return a member of the cluster that the inventory most likely means, if possible a server."""
        servers = {host for host in group if role_of(group[host]) == "server"}

        def weight(hosts: Collection[str]) -> tuple[int, int, int, int]:
            knowing = sum(map(self.knows_inventory, hosts))
            may_be_ours = knowing > 0 or not any(self.found[host].record.inventory for host in hosts)
            return knowing, may_be_ours, len(servers.intersection(hosts)), len(hosts)

        clusters = grouped((self.found[host].cluster.ca or self.found[host].cluster.peers, host) for host in group)
        members = max((hosts for _, hosts in clusters), key=weight)
        return max(members, key=lambda host: host in servers)

    def knows_inventory(self, host: str) -> bool:
        """Return whether a host was last deployed with a file of this name."""
        return self.found[host].record.inventory == self.inventory

    def other_inventories(self, chosen: Collection[str]) -> Iterator[str]:
        """Yield a warning for the hosts that were last deployed with another inventory file.

        The fleet's name does not reveal that, because a copy of an inventory has the same one.
        """
        for name, hosts in grouped(
            (each.record.inventory, host) for host, each in self.found.items() if host in chosen
        ):
            if name not in {"", self.inventory}:
                verb = "was" if len(hosts) == 1 else "were"
                yield f"warning: {listed(hosts)} {verb} last deployed with {name}, not with {self.inventory}"
                yield f"  check the addresses; if these are two fleets, give each inventory its own {FLEET}"


def _has_several_clusters(group: Hosts) -> bool:
    """Return whether the inventory itself tells several servers to be a cluster of their own."""
    servers = (data for data in group.values() if role_of(data) == "server")
    return sum(str(data.get("cdh_bootstrap_expect")) == "1" for data in servers) > 1


def _described(cluster: Cluster) -> str:
    return f"Consul servers: {listed(sorted(cluster.peers))}" if cluster.peers else f"CA digest: {cluster.ca[:12]}"
