"""A history as data, which can be printed as a test, replayed and shortened."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

from tests.support.simulation.events import Team


class Event(NamedTuple):
    """A call of one of the fleet's methods."""

    name: str
    arguments: tuple
    options: dict

    def __str__(self) -> str:
        words = [*map(repr, self.arguments), *(f"{key}={value!r}" for key, value in self.options.items())]
        return f"fleet.{self.name}({', '.join(words)})"

    def happen(self, fleet: Team) -> None:
        """Call the method."""
        getattr(fleet, self.name)(*self.arguments, **self.options)


@dataclass(frozen=True)
class History:
    """The events after the first deploy to a fleet with so many servers, and these rpm hosts."""

    servers: int
    rpm: str = ""
    events: tuple[Event, ...] = ()

    def __str__(self) -> str:
        start = f"fleet = JudgedFleet(tmp_path, servers={self.servers}, rpm={self.rpm!r})"
        return "\n".join([start, "fleet.deploy()", *map(str, self.events)])

    def simpler(self) -> Iterator[History]:
        """Yield histories with fewer servers, events or options, the boldest first."""
        if self.servers > 1:
            yield replace(self, servers=1)
        if self.rpm:
            yield replace(self, rpm="")
        for size in (16, 8, 4, 2, 1):
            for start in range(0, len(self.events) - size, max(size // 2, 1)):
                yield self._with(start, size)
        for start, event in enumerate(self.events):
            for dropped in event.options:
                options = {key: value for key, value in event.options.items() if key != dropped}
                yield self._with(start, 1, event._replace(options=options))

    def _with(self, start: int, size: int, *events: Event) -> History:
        return replace(self, events=(*self.events[:start], *events, *self.events[start + size :]))
