"""Each name that a release has made public still exists. A name that changes keeps an alias; the records stay."""

from __future__ import annotations

import sys
import tomllib

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT

# No release before 0.4.0 had a name that 0.4.0 lacks.
RECORDS = ("surface-0.4.0.toml", "surface-0.5.0.toml", "surface-0.6.0.toml", "surface-0.7.0.toml")


def names_in(text):
    return {
        f"{kind}: {name} {member}".rstrip()
        for kind, section in tomllib.loads(text).items()
        for name, members in section.items()
        for member in ("", *members)
    }


@pytest.fixture(scope="module")
def today():
    """Give this checkout's names, from a process of its own because pyinfra patches the one that imports it."""
    paths = {"PYTHONPATH": ".:packaging:files/usr/lib/consul-docker-host"}
    return names_in(run([sys.executable, "-B", "-m", "tests.support.surface"], cwd=ROOT, env=paths).stdout)


@pytest.mark.parametrize("record", RECORDS)
def test_no_public_name_of_a_release_has_disappeared(today, record):
    gone = names_in((ROOT / "tests/released" / record).read_text(encoding="utf-8")) - today
    assert not gone, "\n  ".join([f"names of {record} are gone; restore them, or add an alias:", *sorted(gone)])
