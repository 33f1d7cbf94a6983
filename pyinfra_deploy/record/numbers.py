"""Split the version of our deb or rpm into the number that both have, and the rpm's revision."""

import re

_REVISION = re.compile(r"-[0-9][^-]*$")


def number_of(version: str) -> str:
    """Return 1.2.0 for the deb's 1.2.0, and for the rpm's 1.2.0-1 or 1.2.0-2.el9."""
    return _REVISION.sub("", version)


def revision_of(version: str) -> dict[str, str]:
    """Return the revision as a part of ``Build.digests``, where it tells two rpms of a repository apart."""
    revision = version.removeprefix(number_of(version)).removeprefix("-")
    return {"revision": revision} if revision else {}
