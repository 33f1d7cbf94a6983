"""A new project gets a supported Consul, and an existing one keeps the image of its agents."""

import tomllib

from consul_docker_host.core.versions import DEFAULT_CONSUL
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.settings.load import load_settings

DEFAULTS = ROOT / "packaging/settings.toml"


def test_the_agent_of_a_new_project_has_the_supported_series_in_a_container_too(tmp_path):
    text = (ROOT / "packaging/project/cdh.toml").read_text()
    (tmp_path / "cdh.toml").write_text(text.replace("[consul]\n", '[consul]\nrun = "container"\n'))
    consul = load_settings(DEFAULTS, tmp_path / "cdh.toml").consul
    assert consul.version == DEFAULT_CONSUL
    assert consul.image.startswith(f"hashicorp/consul:{DEFAULT_CONSUL}.")


def test_an_upgrade_keeps_the_consul_of_hosts_that_run_the_built_in_image():
    released = tomllib.loads((ROOT / "tests/released/samples/73a5c0e0/settings.toml").read_text())["consul"]["image"]
    built_in = tomllib.loads(DEFAULTS.read_text())["consul"]["image"]
    assert built_in.partition("@")[0] == released.partition("@")[0]
