"""The format of revision.json, in which every host has the fleet's name, its last deploy, and where its data is.

It has the names of secrets, and neither their values nor their digests.
"""

import re
from typing import Annotated

from pydantic import AfterValidator, BaseModel, ConfigDict, ValidationError

from pyinfra_deploy.remote.script import printable

_REVISION = re.compile(r"-[0-9][^-]*$")
Text = Annotated[str, AfterValidator(printable)]
Texts = tuple[Text, ...]


def number_of(version: str) -> str:
    """Return 1.2.0 for the deb's 1.2.0, and for the rpm's 1.2.0-1 or 1.2.0-2.el9."""
    return _REVISION.sub("", version)


def revision_of(version: str) -> dict[str, str]:
    """Return the revision as a part of ``Build.digests``, where it tells two rpms of a repository apart."""
    revision = version.removeprefix(number_of(version)).removeprefix("-")
    return {"revision": revision} if revision else {}


class Recorded(BaseModel):
    """A part of the file. Unknown fields are ignored, so that a later release can add some."""

    model_config = ConfigDict(frozen=True, defer_build=True)


class Build(Recorded):
    """The deb and the rpm of one version. The digest of a package in a repository is unknown."""

    name: Text
    number: Annotated[Text, AfterValidator(number_of)]  # release 0.7.0 has stored it with an rpm's revision
    digests: dict[Text, Text] = {}  # by family; the key "revision" may have that of the rpm

    def is_same(self, other: Build | None) -> bool:
        """Return whether nothing tells another one from this one."""
        if other is None or (self.name, self.number) != (other.name, other.number):
            return False
        return all(other.digests.get(family, digest) == digest for family, digest in self.digests.items())


class Accepted(Recorded):
    """A build that has served on all hosts."""

    build: Build
    placement: dict[Text, Texts] = {}  # by host, the applications that it ran
    required: dict[Text, Texts] | None = None  # by application, the variables that a host must set
    pinned: Texts = ()  # applications that never move back, because a former host has outdated data or secrets


class Revision(Recorded):
    """A deploy or a rollback of one package. Clocks differ and the lock may be missing, hence the number and the ID."""

    number: int = 0
    id: Text = ""
    ancestors: Texts = ()  # the IDs of the revisions before it, the oldest first
    time: Text = ""
    who: Text = ""
    build: Build
    since: Text = ""  # the time of the revision that has brought the build
    is_rollback: bool = False
    is_accepted: bool = False  # since then, the build has served on all hosts
    is_sound: bool = False  # it has ended, and all hosts were healthy
    target: Build | None = None  # where a rollback leads once the build is accepted
    accepted: tuple[Accepted, ...] = ()  # those that no rollback has abandoned, the oldest first
    shipped: Texts | None = None  # the applications in the package of the last deploy
    failed_on: Texts = ()
    # What has changed beside the package since the last sound revision.
    secrets: Texts = ()
    changes: Texts = ()


class Holding(Recorded):
    """Where an application's data is. It is no part of a revision, because it must never go back."""

    datacenter: Text
    application: Text
    number: int = 0  # counts its changes
    holders: dict[Text, Text] = {}  # by host, the ID of its data; a replacement has the name, but not the ID
    outdated: Texts = ()  # the IDs of the hosts that have a former copy
    replaced: dict[Text, int] = {}  # those of them that must stay out of DNS, each with the number of that change
    unseen: Texts | None = None  # the hosts that no deploy has seen since it has stopped; None until then
    is_filled: bool = False  # it has run, and its storage was not found empty


class Record(Recorded):
    """The whole file. By ``seen``, the time of the host's last release, a change without a revision is noticed."""

    version: int = 1
    revision: Revision | None = None
    seen: Text = ""
    data: tuple[Holding, ...] = ()
    fleet: Text = ""  # the value of cdh_fleet that the host has adopted
    inventory: Text = ""  # the name of the file with which it was last deployed


def record_in(text: str) -> Record:
    """Return the content of the file; a damaged one is like a missing one."""
    try:
        return Record.model_validate_json(text)
    except ValidationError:
        return Record()
