"""tests/install/test_user_data.py boots a machine with every host setting."""

import tomllib

from consul_docker_host.core.workspace import ROOT
from tests.support.first_boot.host_keys import TABLES


def test_each_host_setting_has_a_value_and_a_probe_for_the_first_boot() -> None:
    keys = tomllib.loads((ROOT / "packaging/host-keys.toml").read_text())["keys"]
    assert sorted(name for table in TABLES for name in table) == sorted(key["name"] for key in keys)
