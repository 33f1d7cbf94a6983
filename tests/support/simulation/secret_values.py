"""Which values of secrets have been replaced, by the hosts' env files and containers. No record is read."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from tests.support.simulation.host import SECRETS, Host
from tests.support.simulation.project import MISTYPED, Project
from tests.support.simulation.run import Run


class Value(NamedTuple):
    """A line of an application's env file."""

    application: str
    variable: str
    text: str


@dataclass
class Secrets:
    """A deploy must stop at a value in ``replaced``, and may stop only at one in ``overwritten``."""

    replaced: dict[Value, set[str]] = field(default_factory=dict)  # with the hosts on which its successor has served
    overwritten: set[str] = field(default_factory=set)  # a correct value has followed it, under any variable's name
    _seen: set[Value] = field(default_factory=set)

    def forget(self, host: str) -> None:
        for witnesses in self.replaced.values():
            witnesses.discard(host)

    def note(self, run: Run, project: Project) -> None:
        """Learn from a deploy. Its values count as the team's even if it stops before a host has them."""
        for name, host in run.after.items():
            arrived = set(new_values(run, name))
            if any(MISTYPED not in each.text for each in arrived):
                applications = {each.application for each in arrived}
                former = _values_on(run.before[name]) | {
                    each for each in self._seen if each.application in applications
                }
                staying = {(each.application, each.text) for each in _values_on(host)}
                self.overwritten |= {each.text for each in former if (each.application, each.text) not in staying}
            self._seen |= _values_on(host)
            # A value that has returned is current under any variable's name.
            returned = {(each.application, each.text) for each in arrived}
            for value in [each for each in self.replaced if (each.application, each.text) in returned]:
                del self.replaced[value]
        self._seen |= {Value(name, *pair) for name, values in project.secrets.items() for pair in values.items()}
        if run.result.code == 0:
            self._note_replacements(run)

    def _note_replacements(self, run: Run) -> None:
        for name, host in run.after.items():
            serving = {each for each in new_values(run, name) if each.application in host.serving()}
            for value in _values_on(run.before[name]):
                if _is_rival(value, serving) and value.application in run.before[name].serving():
                    self.replaced.setdefault(value, set()).add(name)

    def may_be_outdated(self, project: Project) -> bool:
        """Return whether the checkout has a value at which a deploy may stop."""
        return any(text in self.overwritten for values in project.secrets.values() for text in values.values())


def new_values(run: Run, host: str) -> Iterator[Value]:
    """Yield the values that a command has written on a host."""
    yield from _values_on(run.after[host]) - _values_on(run.before[host])


def _is_rival(value: Value, others: set[Value]) -> bool:
    return any(each[:2] == value[:2] and each != value for each in others)


def _values_on(host: Host) -> set[Value]:
    names = {path.removeprefix(SECRETS).removesuffix(".env"): path for path in host.files_in(SECRETS)}
    files = {name: path for name, path in names.items() if path.endswith(".env")}
    return {Value(name, *pair) for name, path in files.items() for pair in host.variables(path).items()}
