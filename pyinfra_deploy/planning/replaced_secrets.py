"""Find the secrets that a deploy would bring back, and what the hosts are to remember. No host is asked here.

A value is replaced once a later one has served on a host that has had both. It is current again once a deploy has
given it to any host after that, so a host that has missed a change raises no alarm.
"""

import hashlib
from collections.abc import Iterator
from typing import NamedTuple

from pyinfra_deploy.planning.hosts import Fleet
from pyinfra_deploy.planning.secret_values import Secrets, is_file, last_served, with_served, with_values
from pyinfra_deploy.record.past_secrets import Past, Value

_EMPTY = hashlib.sha256().hexdigest()


class Replacement(NamedTuple):
    """When a value was replaced, and by whom; if no deploy has recorded that, only the host is known."""

    time: int
    who: str
    host: str


class Memory:
    """What the hosts that answer know of their secrets, also those that --limit leaves out."""

    def __init__(self, fleet: Fleet) -> None:
        self._fleet = fleet
        self._secrets: dict[str, dict[str, Secrets]] = {}  # by application and host
        for host in filter(fleet.observed.__contains__, fleet.targets):
            for application, secrets in fleet.observed[host].secret_values.items():
                self._secrets.setdefault(application, {})[host] = secrets
        self._known = {(name, host): each.known() for name, own in self._secrets.items() for host, each in own.items()}

    def returning(self) -> Iterator[tuple[tuple[str, str, Replacement], str]]:
        """Yield each replaced value that the deploy would bring back, as (application, name, replacement), host."""
        for application, hosts in sorted(self._secrets.items()):
            for host in hosts:
                for name in self._arriving(application, host):
                    replacement = self._replacement(application, host, name)
                    if replacement and not self._has_failed_elsewhere(name, hosts[host].wanted[name], replacement):
                        yield (application, name, replacement), host

    def _arriving(self, application: str, host: str) -> list[str]:
        """Return the secrets that get a new value on a host, or with which the application starts there."""
        secrets = self._secrets[application][host]
        if host not in self._fleet.changing:
            return []
        return sorted(secrets.wanted if application in self._fleet.starting(host) else secrets.changed)

    def _replacement(self, application: str, host: str, name: str) -> Replacement | None:
        """Return when and by whom the value that a host is to get was replaced; None if it is current or new."""
        own = self._secrets[application][host]
        if own.wanted[name] == _EMPTY:
            return None
        given = []
        later = []
        for witness, secrets in self._secrets[application].items():
            past = self._known[application, witness]
            names = _names_of(name, past, secrets, own) if own.shares(secrets, name) else set()
            values = [each for each in past.values if each.name in names]
            digest = past.salted(own.wanted[name])
            if entries := [each for each in values if each.digest == digest]:
                # A deploy records its values before the first wave, and may stop before any host has them.
                is_held = any(each.digest == digest for each in secrets.held)
                given += [each.time for each in entries if each.has_served or is_held]
                successors = (each for each in values if each.has_served and each.time > entries[0].time)
                later += [Replacement(each.time, each.who, witness) for each in successors]
        last = max(given, default=0)
        return min((each for each in later if each.time > last), key=lambda each: each.time, default=None)

    def _has_failed_elsewhere(self, name: str, wanted: str, replacement: Replacement) -> bool:
        """Return whether the replacement was a mistake, because another application has never served with it.

        That application must go back to the same value in this deploy. For example, a database serves with a mistyped
        password, and only its clients fail.
        """
        return any(
            self._secrets[application][host].wanted.get(name) == wanted
            and any(each.name == name and each.time == replacement.time and not each.has_served for each in past.values)
            and not self._replacement(application, host, name)
            for (application, host), past in self._known.items()
        )

    def list_before_waves(self, now: int, who: str) -> Iterator[tuple[str, str, Past]]:
        """Yield what to store before the first wave: each application and host, with its past and its new values."""
        # The clocks of two workstations may differ, and the order of the values must not.
        time = max([now, *(past.last_time + 1 for past in self._known.values())])
        for application, hosts in self._secrets.items():
            for host in filter(self._fleet.takes_part, hosts):
                past = self._inherited(application, host)
                values = (
                    Value(name=name, digest=past.salted(hosts[host].wanted[name]), time=time, who=who)
                    for name in self._arriving(application, host)
                    if self._is_new_value(application, host, name, past)
                )
                yield application, host, with_values(past, values)

    def _inherited(self, application: str, host: str) -> Past:
        """Return the values that a host has had of an application's secrets.

        A host that is new to the application gets those of another host, so that they outlast that host.
        """
        own = self._secrets[application][host]
        if self._known[application, host].values or not self._arriving(application, host):
            return self._known[application, host]
        pasts = [self._known[application, host]]
        for witness, secrets in self._secrets[application].items():
            past = self._known[application, witness]
            shared = tuple(each for each in past.values if own.shares(secrets, each.name))
            pasts.append(Past(salt=past.salt, values=shared))
        return max(pasts, key=lambda each: (each.last_time, len(each.values)))

    def _is_new_value(self, application: str, host: str, name: str, past: Past) -> bool:
        """Return whether to add a value to a host's past; not if it only undoes a change that has never served."""
        secrets = self._secrets[application][host]
        # Only a host that runs an application tells which secret files it uses.
        if is_file(name) and not any(each.name == name for each in past.values):
            return False
        is_undoing = last_served(past, name) == past.salted(secrets.wanted[name])
        return not is_undoing or bool(self._replacement(application, host, name))

    def served(self, application: str, host: str, past: Past) -> Past:
        """Return a host's file after a turn in which the application has come to serve."""
        secrets = self._secrets[application][host]
        wanted = [Value(name=name, digest=past.salted(digest)) for name, digest in secrets.wanted.items()]
        return with_served(past, [*wanted, *(each for each in secrets.held if each.name not in secrets.wanted)])


def _names_of(name: str, past: Past, witness: Secrets, own: Secrets) -> set[str]:
    """Return the names under which another host, the ``witness``, has had a secret, which may have been renamed."""
    held = {each.name: each.digest for each in witness.held}
    if is_file(name) or name in held:
        return {name}
    digest = past.salted(own.wanted[name])
    unwanted = {each.name for each in past.values if each.name not in own.wanted and not is_file(each.name)}
    if renamed := {each for each in unwanted if held.get(each) == digest}:
        return renamed
    former = {each.name for each in past.values if each.digest == digest}
    successors = unwanted.intersection(held) if name in former else set()
    return {name} | (former & unwanted) | successors
