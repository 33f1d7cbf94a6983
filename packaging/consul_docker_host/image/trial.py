"""Plan what the boot test does with the applications of a package."""

import json
import secrets
from collections.abc import Mapping
from dataclasses import dataclass, field

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.application_secrets import secrets_file
from consul_docker_host.package.applications import needs_of
from consul_docker_host.settings.model import Settings

SUFFIXES = (".service", ".socket", ".timer", ".path", ".mount", ".automount", ".swap", ".target")


@dataclass(frozen=True, slots=True, kw_only=True)
class Trial:
    """The applications in a boot test.

    Those of one of the ``rounds`` run together, and each round ends with another boot. ``secrets`` are their files by
    path, and ``invented`` the variables with throwaway values. ``untested`` are the applications of test.needs_network,
    and ``excused`` its units.
    """

    rounds: tuple[tuple[str, ...], ...] = ()
    secrets: Mapping[str, str] = field(default_factory=dict)
    invented: tuple[str, ...] = ()
    untested: tuple[str, ...] = ()
    excused: tuple[str, ...] = ()

    @property
    def left_out(self) -> tuple[str, ...]:
        """All that is reported as not tested."""
        return (*self.untested, *self.excused)

    @property
    def checks(self) -> int:
        """How many lines it adds to the report: two for each application and boot."""
        return 4 * sum(map(len, self.rounds)) + len(self.left_out)


def plan_trial(work: Workspace, settings: Settings) -> Trial:
    """Return the plan. Applications that need the same port of the host get different rounds."""
    names, offline = [each.name for each in settings.applications], dict.fromkeys(settings.test.needs_network)
    needs = {each.name: needs_of(each, settings, work) for each in settings.applications if each.name not in offline}
    rounds: list[list[str]] = []
    # Those that hosts run by default come first, so that they stay together.
    for name in sorted(needs, key=lambda name: name not in settings.docker.applications):
        for members in rounds:
            taken = [binding for other in members for binding in needs[other].bindings]
            if not any(binding.shared(other) for binding in needs[name].bindings for other in taken):
                members.append(name)
                break
        else:
            rounds.append([name])
    given = settings.test.variables
    invented = {name: secrets.token_hex(16) for each in needs.values() for name in each.variables if name not in given}
    files = {
        secrets_file(name): _env_file({key: invented[key] for key in each.variables if key in invented} | dict(given))
        for name, each in needs.items()
    }
    return Trial(
        rounds=tuple(map(tuple, rounds)),
        secrets={path: text for path, text in files.items() if text},
        invented=tuple(invented),
        untested=tuple(name for name in offline if name in names),
        excused=tuple(name if name.endswith(SUFFIXES) else f"{name}.service" for name in offline if name not in names),
    )


def _env_file(values: Mapping[str, str]) -> str:
    return "".join(
        f"{name}={json.dumps(value, ensure_ascii=False).replace('$', '$$')}\n" for name, value in values.items()
    )
