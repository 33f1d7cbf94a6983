"""All that is fake: the hosts, their clusters and the clock, and what they have seen of the running command."""

from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from tests.support.simulation.builds import DEB, Build, sha256
from tests.support.simulation.cluster import Cluster
from tests.support.simulation.host import EMPTY, Host


class Moment(NamedTuple):
    """What hosts have done in parallel: by host, what has started or stopped, and what serves afterwards."""

    disturbed: dict[str, set[str]]
    serving: dict[str, set[str]]


@dataclass
class Trace:
    """One command as the hosts see it. ``errors`` are those of the fake, which the deploy would blame on a host."""

    interrupt: int | str = 0
    slips: dict[str, str] = field(default_factory=dict)  # the host that a name of the inventory leads to
    round_trips: Counter[str] = field(default_factory=Counter)
    steps: list[str] = field(default_factory=list)
    moments: list[Moment] = field(default_factory=list)
    errors: list[Exception] = field(default_factory=list)

    def step(self, host: Host, name: str) -> None:
        """Begin a step that changes a host or waits for it, unless the user presses Ctrl-C now."""
        self.steps.append(f"{host.name} {name}")
        if self.interrupt in {len(self.steps), self.steps[-1]}:
            self.interrupt = 0
            raise KeyboardInterrupt


@dataclass
class World:
    """``builds`` are by the content of their packages, and ``now`` is in seconds since 1970."""

    hosts: dict[str, Host] = field(default_factory=dict)
    clusters: dict[str, Cluster] = field(default_factory=dict)  # by the digest of the CA
    generation: int = EMPTY  # the last one of any volume
    builds: dict[bytes, Build] = field(default_factory=dict)
    now: float = 1_800_000_000.0
    trace: Trace = field(default_factory=Trace)

    @property
    def cluster(self) -> Cluster:
        """The cluster that was started first."""
        return next(iter(self.clusters.values()), None) or Cluster()

    def cluster_of(self, host: Host) -> Cluster:
        return self.clusters.get(host.cluster) or Cluster()

    def new_cluster(self) -> Cluster:
        digest = sha256(f"CA {len(self.clusters)}".encode())
        return self.clusters.setdefault(digest, Cluster(ca_digest=digest))

    def reached_as(self, name: str) -> Host:
        return self.hosts[self.trace.slips.get(name, name)]

    def add_host(self, name: str, family: str = DEB) -> None:
        self.hosts[name] = Host(name=name, address=f"192.0.2.{len(self.hosts) + 1}", family=family)

    def snapshot(self) -> dict[str, Host]:
        return {name: host.copy() for name, host in self.hosts.items()}

    def end_moment(self) -> None:
        disturbed = {name: host.disturbed for name, host in self.hosts.items()}
        if any(disturbed.values()):
            self.trace.moments.append(Moment(disturbed, {name: host.serving() for name, host in self.hosts.items()}))
            for host in self.hosts.values():
                host.disturbed = set()

    def pass_time(self) -> None:
        """Let the time between two commands pass."""
        self.now += 7
        for cluster in self.clusters.values():
            cluster.share_replacements()
        for host in self.hosts.values():
            if host.is_up:
                host.repeat_failed_units()
                self._take_writes(host)
            host.disturbed = set()

    def _take_writes(self, host: Host) -> None:
        """Begin a generation in each volume in service that is new here or has been copied, which outdates copies."""
        for name in sorted(host.serving().intersection(host.volumes)) if host.volumes else ():
            equal = sum(each.volumes.get(name) == host.volumes[name] for each in self.hosts.values())
            if equal > 1 or host.volumes[name] != host.written.get(name):
                self.generation += 1
                host.volumes[name] = self.generation
                host.written[name] = self.generation
