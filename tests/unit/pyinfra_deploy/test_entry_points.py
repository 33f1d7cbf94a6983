"""The entry points of all packages are read once, however often they are asked for."""

from importlib import metadata

import pytest

from pyinfra_deploy.entry_points import read_once


def test_whoever_asks_gets_the_same_and_no_metadata_is_read_again(monkeypatch: pytest.MonkeyPatch) -> None:
    before = metadata.entry_points(group="pyinfra.connectors")
    assert "ssh" in before.names
    monkeypatch.setattr(metadata, "entry_points", metadata.entry_points)
    read_once()
    monkeypatch.setattr(metadata, "distributions", lambda **_: pytest.fail("they are read again"))
    assert set(metadata.entry_points(group="pyinfra.connectors")) == set(before)
    assert not metadata.entry_points(group="no.such.group")
