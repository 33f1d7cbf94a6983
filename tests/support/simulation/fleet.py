"""A team with fake hosts, for tests that tell one history."""

from __future__ import annotations

from pathlib import Path

from tests.support.simulation.events import Command, Result, Team, require
from tests.support.simulation.project import first_project, write_changes
from tests.support.simulation.seam import current_deploy, old_deploy
from tests.support.simulation.world import Trace, World


class SimulatedFleet(Team):
    """Blank hosts and the first project, in an empty directory. With ``old``, 0.6.0 runs every command."""

    def __init__(self, directory: Path, *, servers: int = 1, old: bool = False) -> None:
        super().__init__(first_project(servers))
        self.directory = directory
        self.old = old
        self.world = World()
        self.hosts = self.world.hosts
        self._written: dict[str, bytes] = {}
        for name in self.project.placement:
            self.world.add_host(name)

    def run(self, command: Command) -> Result:
        files = self.project.files()
        write_changes(self.directory, self._written, files)
        self._written = files
        self.world.builds[self.project.build.deb] = self.project.build
        self.world.trace = Trace(interrupt=command.interrupt)
        deploy = old_deploy() if command.old or self.old else current_deploy()
        result = deploy.run(command, self.world, self.directory)
        self.world.pass_time()
        return result

    def add_host(self, host: str, applications: str = "shop") -> None:
        super().add_host(host, applications)
        self.world.add_host(host)

    def host_down(self, host: str) -> None:
        require(host in self.hosts and self.hosts[host].is_up)
        self.hosts[host].is_up = False
        self.world.cluster.elect()

    def host_up(self, host: str) -> None:
        require(host in self.hosts and not self.hosts[host].is_up)
        booted = self.hosts[host]
        booted.is_up = True
        booted.restart_agent()
        booted.apply()
        booted.unapplied.clear()
        self.world.cluster.elect()
        self.world.pass_time()

    def dpkg_finishes(self, host: str) -> None:
        """Complete an installation; after Ctrl-C, dpkg runs on unless something else ends it."""
        require(host in self.hosts and self.hosts[host].is_up and self.hosts[host].is_partial)
        self.hosts[host].configure_pending()
        self.world.pass_time()

    def delete_image(self, name: str, tag: str) -> None:
        """Remove an application's image from the registry and from all hosts."""
        for host in self.hosts.values():
            host.gone_images.add(f"registry.example/{name}:{tag}")

    def versions(self) -> dict[str, str]:
        return {name: host.version for name, host in self.hosts.items()}

    def serving(self) -> dict[str, dict[str, str]]:
        """Return by host the applications that serve, each with the version that has brought its image."""
        return {
            name: {each: host.containers[each].application.tag for each in sorted(host.serving())}
            for name, host in self.hosts.items()
        }
