"""A team with fake hosts, for tests that tell one history."""

from pathlib import Path

from tests.support.simulation.events import Command, Result, Team, require
from tests.support.simulation.host import Host
from tests.support.simulation.project import first_project, staging_project, write_changes
from tests.support.simulation.seam import current_deploy
from tests.support.simulation.world import Trace, World


class SimulatedFleet(Team):
    """Blank hosts and the first project, in an empty directory.

    ``rpm`` names the hosts that have dnf, also those that are added later.
    """

    def __init__(self, directory: Path, *, servers: int = 1, rpm: str = "") -> None:
        super().__init__(first_project(servers, tuple(filter(None, rpm.split(",")))))
        self.directory = directory
        self.world = World()
        self.hosts = self.world.hosts
        self._written: dict[str, bytes] = {}
        self._slips: dict[str, str] = {}
        for name in self.project.placement:
            self.world.add_host(name, self.project.family_of(name))

    def second_fleet(self, name: str = "staging") -> SimulatedFleet:
        """Return a team with staging.py and blank hosts in the same world; ``name`` is its cdh_fleet."""
        other = SimulatedFleet(self.directory / "staging")
        other.project = staging_project()
        other.world = self.world
        other.hosts = self.hosts
        other.name_fleet(name)
        for host in other.project.placement:
            self.world.add_host(host)
        return other

    def slip(self, name: str, host: str) -> None:
        """Give a name of the inventory the address of another host. With its own name, correct that."""
        require(name in self.project.placement and host in self.hosts)
        self.project.more_data.setdefault(name, {})["ssh_hostname"] = self.hosts[host].address
        self._slips[name] = host

    def run(self, command: Command) -> Result:
        files = self.project.files()
        write_changes(self.directory, self._written, files)
        self._written = files
        self.world.builds |= dict.fromkeys(self.project.build.packages.values(), self.project.build)
        self.world.trace = Trace(interrupt=command.interrupt, slips=self._slips)
        result = current_deploy().run(command, self.world, self.directory / self.project.inventory)
        self.world.pass_time()
        return result

    def add_host(self, host: str, applications: str = "shop") -> None:
        super().add_host(host, applications)
        if host not in self.hosts:
            self.world.add_host(host, self.project.family_of(host))
            self._strip(host)

    def install_by_hand(self, hosts: str) -> None:
        self.require_hosts(hosts)
        chosen = [self.hosts[name] for name in hosts.split(",")]
        require(all(host.is_up and host.build and host.build != self.project.build for host in chosen))
        for host in chosen:
            host.install(self.project.build, self.world.now)
            host.configure_pending()
        self.world.pass_time()

    def rent_bare_hosts(self) -> None:
        """Set cdh_install_missing. The blank hosts, and all later ones, have neither Docker nor Compose."""
        self.project.installs_missing = True
        for host in self.project.placement:
            self._strip(host)

    def _strip(self, host: str) -> None:
        if self.project.installs_missing and not self.hosts[host].files:
            self.hosts[host].programs = set()

    def host_down(self, host: str) -> None:
        require(host in self.hosts and self.hosts[host].is_up)
        self.hosts[host].is_up = False
        self.world.cluster_of(self.hosts[host]).elect()

    def host_up(self, host: str) -> None:
        require(host in self.hosts and not self.hosts[host].is_up)
        booted = self.hosts[host]
        booted.is_up = True
        booted.restart_agent()
        booted.apply()
        booted.unapplied.clear()
        cluster = self.world.cluster_of(booted)
        if booted.role and booted not in cluster.members:
            cluster.join(booted, booted.role)
        cluster.elect()
        self.world.pass_time()

    def boot_without_disk(self, host: str, name: str = "db") -> None:
        """Reboot a host, on which Docker then starts an application without the disk of its volume."""
        require(host in self.hosts and self.hosts[host].is_up and name in self.hosts[host].serving())
        self.hosts[host].unmounted.add(name)
        self.host_down(host)
        self.host_up(host)

    def mount_disk(self, host: str, name: str = "db") -> None:
        require(host in self.hosts and self.hosts[host].is_up and name in self.hosts[host].unmounted)
        self.hosts[host].unmounted.remove(name)
        self.world.pass_time()

    def accept_data(self, host: str, name: str = "db") -> None:
        """Run `apply --accept-data` on a host that was replaced."""
        require(host in self.hosts and self.hosts[host].is_up and name in self.hosts[host].containers)
        require(self.hosts[host].is_replaced(name))
        self.hosts[host].accept(name)
        self.world.pass_time()

    def restore_consul(self) -> None:
        """Restore a backup from before any host was replaced."""
        require(self.world.cluster.leader)
        self.world.cluster.replaced = {}
        self.world.pass_time()

    def prune(self, host: str) -> None:
        """Run `consul force-leave -prune` for a failed member. If it boots, it joins again."""
        members = (each for cluster in self.world.clusters.values() if cluster.leader for each in cluster.members)
        failed = next((each for each in members if each.name == host and not each.is_up), None)
        require(failed)
        self.world.cluster_of(failed).prune(failed)

    def replace_host(self, host: str) -> None:
        """Give a blank host the name and address of this one, which stays a failed member."""
        require(host in self.hosts)
        if self.hosts[host].is_up:
            self.host_down(host)
        self.hosts[host] = Host(name=host, address=self.hosts[host].address, family=self.hosts[host].family)
        self._strip(host)

    def copy_volume(self, name: str, source: str, target: str) -> None:
        """Copy an application's data. The copy is stale at once if the application serves on the source."""
        require(source in self.hosts and self.hosts[source].is_up and name in self.hosts[source].volumes)
        self._idle_volumes(name, target)[name] = self.hosts[source].volumes[name]
        self.world.pass_time()

    def delete_volume(self, name: str, host: str) -> None:
        require(name in self._idle_volumes(name, host))
        del self.hosts[host].volumes[name]

    def _idle_volumes(self, name: str, host: str) -> dict[str, int]:
        """Return the volumes of a host that does not run an application; Docker deletes none that is in use."""
        require(host in self.hosts and self.hosts[host].is_up and name not in self.hosts[host].containers)
        return self.hosts[host].volumes

    def dpkg_finishes(self, host: str) -> None:
        """Complete an installation; after Ctrl-C, dpkg runs on unless something else ends it."""
        require(host in self.hosts and self.hosts[host].is_up and self.hosts[host].is_partial)
        self.hosts[host].configure_pending()
        self.world.pass_time()

    def delete_image(self, name: str, tag: str) -> None:
        """Remove an application's image from the registry and from all hosts."""
        for host in self.hosts.values():
            host.gone_images.add(f"registry.example/{name}:{tag}")

    def listed(self) -> dict[str, Host]:
        """Return the hosts that the inventory has."""
        return {name: self.hosts[name] for name in self.project.placement}

    def versions(self) -> dict[str, str]:
        return {name: host.version for name, host in self.hosts.items()}

    def serving(self) -> dict[str, dict[str, str]]:
        """Return by host the applications that serve, each with the version that has brought its image."""
        return {
            name: {each: host.containers[each].application.tag for each in sorted(host.serving())}
            for name, host in self.hosts.items()
        }
