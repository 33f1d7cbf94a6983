"""The builder's modules keep their former names."""

from importlib import import_module

import pytest

from consul_docker_host.compat import MOVED, PREFIX


@pytest.mark.parametrize("former", MOVED)
def test_a_former_name_gives_the_moved_module(former):
    assert import_module(PREFIX + former) is import_module(MOVED[former])


def test_another_name_is_not_found():
    with pytest.raises(ModuleNotFoundError):
        import_module(f"{PREFIX}prove.nothing")
