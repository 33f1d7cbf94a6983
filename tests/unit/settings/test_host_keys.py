"""The table of the keys of a host: each leads to a setting, and each kind is one that the host checks."""

import typing

import pytest

from consul_docker_host.package.standalone_settings import ONLY
from consul_docker_host.settings.host_keys import Kind, read_host_keys, read_kinds
from consul_docker_host.settings.load import load_settings
from tests.unit.kit import DEFAULTS, RICH


@pytest.mark.parametrize("key", read_host_keys(), ids=lambda key: key.name)
def test_a_key_has_the_value_of_its_setting(key):
    usual, rich = (key.built_in(load_settings(DEFAULTS, *files)) for files in ((), (RICH,)))
    assert rich not in ("", usual) or key.setting in ONLY


def test_no_key_stands_twice() -> None:
    names = [key.name for key in read_host_keys()]
    assert len(names) == len(set(names))


def test_the_table_uses_and_explains_every_kind() -> None:
    kinds = set(typing.get_args(Kind))
    assert {key.kind for key in read_host_keys()} == set(read_kinds()) == kinds
