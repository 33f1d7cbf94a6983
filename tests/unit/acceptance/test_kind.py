"""Which cluster the test hosts form, and which addresses they have."""

from types import SimpleNamespace

import pytest

from consul_docker_host.acceptance.kind import other_cluster
from consul_docker_host.acceptance.provision import client_address, host_address
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.load import project_settings


@pytest.mark.parametrize(
    ("table", "file", "expected"),
    [
        ("", 'ui_config { enabled = true }\n# encrypt = "x"', ""),
        ('node_name = "a"\nbind_addr = "10.0.0.1"\nrun = "container"', "", ""),
        ('join_token_command = "fetch"\nretry_join = ["a.example"]', "", ""),
        ('retry_join = ["a.example"]\nopen_gossip = "yes"', "", "consul.open_gossip, consul.retry_join"),
        ('role = "server"\nbootstrap_expect = 3\ngossip_key_file = "/k"', "", "consul.role, consul.gossip_key_file"),
        ('acl = "allow"', "", "consul.acl"),
        ('access = "full"', "", "consul.access"),
        ("", "tls { defaults { verify_outgoing = true } }", "tls in files/a.hcl"),
        ("", '{"log_json": true, "encrypt": "x"}', "encrypt in files/a.hcl"),
    ],
)
def test_the_settings_that_rule_out_init_are_named(tmp_path, table, file, expected):
    (tmp_path / "site.toml").write_text(f"[consul]\n{table}\n")
    (tmp_path / "etc/consul.d").mkdir(parents=True)
    (tmp_path / "etc/consul.d/a.hcl").write_text(file)
    plan = SimpleNamespace(tree=tmp_path, entries=[SimpleNamespace(path="etc/consul.d/a.hcl", origin="files/a.hcl")])
    assert other_cluster(project_settings(Workspace(), tmp_path / "site.toml").model_dump(), plan) == expected


@pytest.mark.parametrize(
    ("bind_addr", "server", "client"),
    [
        ("", "198.51.100.2", "198.51.100.3"),
        ("10.0.0.0/8", "10.0.0.1", "10.0.0.2"),
        ("10.0.0.7", "10.0.0.7", "198.51.100.3"),
        ("198.51.100.3", "198.51.100.3", "198.51.100.4"),
    ],
)
def test_each_host_has_an_address_of_its_own(bind_addr, server, client):
    settings = {"consul": {"bind_addr": bind_addr}}
    assert (host_address(settings), client_address(settings)) == (server, client)
