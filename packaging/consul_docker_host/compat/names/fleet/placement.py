"""The names that ``fleet.placement`` had in 0.6.0."""

from collections.abc import Iterable, Mapping, Sequence

from consul_docker_host.fleet.outcome import Outcome, State
from consul_docker_host.fleet.planning.hosts import Fleet, Observed, Target, target_of
from consul_docker_host.fleet.planning.instances import Instances
from pyinfra_deploy.data import Hosts


class Placement(Instances):
    """The instances on hosts with these data and these results of a comparison."""

    def __init__(self, hosts: Hosts, compared: Mapping[str, Outcome]) -> None:
        targets = {host: target_of(data, is_chosen=True) for host, data in hosts.items()}
        super().__init__(
            Fleet(targets=targets, observed={host: Observed(compared=compared[host]) for host in compared})
        )

    def add(
        self, host: str, datacenter: str, wanted: Iterable[str], order: Sequence[str], states: Mapping[str, str]
    ) -> None:
        """Add a host with the applications that it is to run, their ``order`` in cdh.toml, and their present states."""
        target = Target(datacenter=datacenter, applications=tuple(wanted), order=tuple(order))
        seen = Observed(compared=Outcome(host=host, state=State.PLANNED, applications_before=dict(states)))
        super().__init__(
            Fleet(targets={**self.fleet.targets, host: target}, observed={**self.fleet.observed, host: seen})
        )
