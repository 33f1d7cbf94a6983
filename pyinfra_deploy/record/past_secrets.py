"""The file in which a host remembers the values that an application's secrets have had, as salted digests.

A weak password can be guessed even from such a digest, so only root can read the file, and only a host that runs the
application gets one. Like the secrets, it outlasts a removal.
"""

import hashlib
from typing import Annotated

from pydantic import Field, ValidationError

from pyinfra_deploy.record.revision import Recorded, Text
from pyinfra_deploy.remote.repository import NAME

PATH = f"/var/lib/{NAME}-secrets/{{}}.json"
KEPT_VALUES = 1000
# Python's dates end soon after this.
_LAST_SECOND = 2**37


class Value(Recorded):
    """A value that a host was given. ``name`` is that of a variable, or the path of a secret file."""

    name: Text
    digest: str = Field(repr=False)
    time: Annotated[int, Field(ge=0, le=_LAST_SECOND)] = 0  # in seconds; 0 if the host had it before this file
    who: Text = ""  # empty if no deploy has recorded it
    has_served: bool = False


class Past(Recorded):
    """The whole file, with the oldest value first."""

    salt: str = Field(repr=False)
    values: tuple[Value, ...] = ()

    def salted(self, digest: str) -> str:
        """Return what the file has for the value with this SHA-256; scripts/applications.py does the same."""
        return hashlib.sha256(f"{self.salt}{digest}".encode()).hexdigest()

    @property
    def last_time(self) -> int:
        """The time of the latest value."""
        return max((each.time for each in self.values), default=0)


def past_in(text: str, salt: str) -> Past:
    """Return the content of a file whose salt the host has told; a damaged one is like a missing one."""
    try:
        past = Past.model_validate_json(text)
    except ValidationError:
        return Past(salt=salt)
    return past if past.salt == salt else Past(salt=salt)
