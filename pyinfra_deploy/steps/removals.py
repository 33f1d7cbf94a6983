"""Ask a host's package manager which packages an installation would remove, before anything is uploaded."""

import base64
from collections.abc import Mapping
from dataclasses import dataclass, field

from pyinfra.api.facts import FactBase

from pyinfra_deploy.remote import script


@dataclass(frozen=True, slots=True, kw_only=True)
class Simulation:
    """The removed packages, each with its programs of a container engine or Consul; and what cannot be simulated."""

    removed: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    unknown: tuple[str, ...] = ()


class SimulatedInstallation(FactBase[Simulation]):
    """The answer of scripts/removals.sh."""

    def command(self, family: str, targets: tuple[str, ...]) -> str:
        """Simulate with the files on standard input."""
        return script.command("removals.sh", family, *targets)

    def process(self, output: list[str]) -> Simulation:
        """Return the parsed lines."""
        removed: dict[str, tuple[str, ...]] = {}
        unknown: list[str] = []
        for line in sorted(output):
            match script.one_line(line).split():
                case ["removes", package, *programs]:
                    removed[package] = tuple(programs)
                case ["unknown", *target]:
                    unknown.append(" ".join(target))
        return Simulation(removed=removed, unknown=tuple(unknown))

    @staticmethod
    def default() -> Simulation:
        """Return the value for an installation that removes nothing."""
        return Simulation()


def encoded_files(files: Mapping[str, bytes]) -> str:
    """Return the standard input of SimulatedInstallation."""
    return "".join(f"{name} {base64.b64encode(content).decode()}\n" for name, content in files.items())
