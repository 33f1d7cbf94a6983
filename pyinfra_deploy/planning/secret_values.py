"""What one host has, has had and is to get of an application's secrets. No host is asked here."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from pyinfra_deploy.record.past_secrets import KEPT_VALUES, Past, Value

# In ``sources``, this stands for all variables, which share one file.
VARIABLES = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Secrets:
    """An application's secrets on a host. Each name is that of a variable, or the path of a secret file."""

    stored: Past
    held: tuple[Value, ...] = ()  # what its files have, with the time of their last change
    is_serving: bool = False  # with exactly these values
    wanted: Mapping[str, str] = field(default_factory=dict, repr=False)  # the SHA-256 of each local value
    changed: tuple[str, ...] = ()  # those of them that the deploy writes
    sources: Mapping[str, str] = field(default_factory=dict)  # the local files that the inventory names

    def known(self) -> Past:
        """Return the stored values, with what has been written or has come to serve since the last deploy."""
        past = self.stored
        found = [each for each in self.held if _is_news(past, each)]
        if past.values:
            found = [each.model_copy(update={"time": max(each.time, past.last_time + 1)}) for each in found]
        else:
            # A host that was set up yesterday may have got last year's value.
            found = [each.model_copy(update={"time": 0}) for each in found]
        past = with_values(past, found)
        return with_served(past, self.held) if self.is_serving else past

    def shares(self, other: Secrets, name: str) -> bool:
        """Return whether the ``other`` host's values of a secret are relevant to this host.

        They are, unless the inventory gives the two hosts different local files for it.
        """
        key = name if is_file(name) else VARIABLES
        return key in self.sources and other.sources.get(key) in {None, self.sources[key]}


def is_file(name: str) -> bool:
    """Return whether a name is that of a secret file."""
    return name.startswith("/")


def _is_news(past: Past, held: Value) -> bool:
    """Return whether a host has got a value, or has got it back, without a deploy that has recorded it."""
    for each in reversed(past.values):
        if each.name == held.name and (each.digest == held.digest or each.has_served):
            return each.digest != held.digest
    return True


def last_served(past: Past, name: str) -> str:
    """Return the digest of the last value that has served; empty if none has."""
    return next((each.digest for each in reversed(past.values) if each.name == name and each.has_served), "")


def with_values(past: Past, values: Iterable[Value]) -> Past:
    """Return the past with further values."""
    return past.model_copy(update={"values": (*past.values, *values)[-KEPT_VALUES:]})


def with_served(past: Past, serving: Collection[Value]) -> Past:
    """Return the past with the latest entry of each of these values marked as served."""
    latest = {(each.name, each.digest): at for at, each in enumerate(past.values)}
    served = {latest.get((each.name, each.digest)) for each in serving}
    values = (
        each.model_copy(update={"has_served": True}) if at in served else each for at, each in enumerate(past.values)
    )
    return past.model_copy(update={"values": tuple(values)})
