"""The table of the keys of a host: each leads to a setting, and each kind is one that the host checks."""

from __future__ import annotations

import re
import tomllib
import typing

import pytest

from consul_docker_host.settings.host_keys import HostKey, Kind, read_host_keys, read_kinds
from consul_docker_host.settings.load import load_settings
from tests.unit.kit import DEFAULTS, RICH

# What the rich settings cannot have beside their own role and secrets.
REST = """
consul = { join_token_file = "/a", join_token_command = "b", management_token_file = "/c", bind_interface = "g" }
backup = { directory = "/d", keep = 1, command = "e" }
metrics = { file = "/f" }
"""


@pytest.mark.parametrize("key", read_host_keys(), ids=lambda key: key.name)
def test_each_key_leads_to_a_setting(key: HostKey) -> None:
    assert re.fullmatch(r"[A-Z][A-Z_]*", key.name)
    assert bool(key.choices) == (key.kind == "choice")
    # A file's name ends so that a reader knows it for one.
    assert (key.kind.endswith("-file") or key.kind == "path") == key.name.endswith(("_FILE", "_DIR"))
    built_in = key.built_in(load_settings(DEFAULTS))
    assert built_in or not key.required
    table, name = key.setting.split(".")
    other = tomllib.loads(REST).get(table, {}).get(name)
    settings = load_settings(DEFAULTS, RICH)
    if other:
        settings = settings.model_copy(update={table: getattr(settings, table).model_copy(update={name: other})})
        assert name in type(getattr(settings, table)).model_fields
    assert key.built_in(settings) not in ("", built_in)


def test_no_key_stands_twice() -> None:
    names = [key.name for key in read_host_keys()]
    assert len(names) == len(set(names))


def test_the_table_uses_and_explains_every_kind() -> None:
    kinds = set(typing.get_args(Kind))
    assert {key.kind for key in read_host_keys()} == set(read_kinds()) == kinds
