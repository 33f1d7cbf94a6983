"""Put together the record that each host is to have before and after a deploy. No host is asked here."""

import secrets
from collections.abc import Mapping

from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.planning import holders
from pyinfra_deploy.planning.hosts import Fleet
from pyinfra_deploy.planning.next_revision import histories_of
from pyinfra_deploy.record.history import History
from pyinfra_deploy.record.revision import Record, Revision


class NextRecord:
    """The content of revision.json that a deploy is to write on each host that answers.

    ``names`` has the value of cdh_fleet for each host that --limit does not leave out.
    """

    def __init__(self, fleet: Fleet, names: Mapping[str, str], inventory: str) -> None:
        self.histories = histories_of(fleet, list(fleet.targets))
        self.revisions: dict[str, Revision] = {}  # by host, unless the deploy does not concern its package
        self._fleet = fleet
        self._names = names
        self._inventory = inventory
        self._running = {host: fleet.running(host) for host in self.histories if fleet.observed[host].is_known}
        self.ids = {host: self._id_for(host) for host in self.histories}
        self._data = holders.holdings(holders.recalled(fleet), fleet, self._running, self.ids)

    def _id_for(self, host: str) -> str:
        """Return the ID of a host's data; a host gets one with its first application that keeps any."""
        has_data = bool(holders.data_applications(self._fleet, host))
        return self.histories[host].data_id or (secrets.token_hex(8) if has_data else "")

    def note_end(self, now: Fleet, outcomes: Mapping[str, Outcome]) -> None:
        """Note where the data is after the last wave. On a host that has failed, an application may have started."""
        # A server that still waits for its second turn has changed, but has started no application.
        tried = (each for each in outcomes.values() if each.changed and each.state is not State.WAITING)
        failed = {each.host for each in tried if not each.is_good}
        running = {
            host: now.running(host) | (now.starting(host) if host in failed else set()) for host in self._running
        }
        self._data = holders.holdings(self._data, self._fleet, running, self.ids)
        # A new volume counts as filled until a deploy finds it empty.
        for key, entry in self._data.items():
            if any(entry.application in now.running(host) - self._fleet.running(host) for host in entry.holders):
                self._data[key] = entry.model_copy(update={"is_filled": True, "number": entry.number + 1})

    def of(self, host: str, history: History) -> Record:
        """Return the record of a host that has this history now."""
        record = history.record
        update: dict[str, object] = {"data": tuple(self._data.values())}
        if host in self.revisions:
            update |= {"revision": self.revisions[host], "seen": history.last_time}
        if host in self._names:
            update |= {"fleet": self._names[host] or record.fleet, "inventory": self._inventory or record.inventory}
        return record.model_copy(update=update)

    def has_news(self) -> bool:
        """Return whether a host's record must be written although no host changes.

        That a volume has become empty or filled is not enough, because the next real deploy records that.
        """
        minor = {"data": {"__all__": {"number", "is_filled"}}}
        pairs = ((self.of(host, history), history.record) for host, history in self.histories.items())
        return any(new.model_dump(exclude=minor) != old.model_dump(exclude=minor) for new, old in pairs)

    def differing(self) -> list[str]:
        """Return the hosts whose new record differs from the one that they had before the deploy."""
        return [host for host, history in self.histories.items() if self.of(host, history) != history.record]
