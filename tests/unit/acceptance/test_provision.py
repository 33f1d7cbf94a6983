"""What the test host changes of the settings."""

from unittest.mock import Mock

from consul_docker_host.acceptance.provision import GATEWAY, host_keys, keys_of, secret_files
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.load import project_settings

SITE = """
[consul]
retry_join = ["provider=aws tag_key=consul tag_value=server"]
acl = "deny"
agent_token_file = "/etc/acme/agent.token"
gossip_key_file = "/etc/acme/gossip.key"
[dns]
upstreams = ["192.0.2.53"]
[registrator]
enabled = false
"""


def test_the_site_is_replaced_and_no_protection_is_switched_off(tmp_path):
    (tmp_path / "site.toml").write_text(SITE)
    settings = project_settings(Workspace(), tmp_path / "site.toml").model_dump(mode="json")
    added = {f"{name.upper()}_TOKEN_FILE": f"/etc/consul-secrets/{name}.token" for name in ("dns", "services")}
    alone = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "RETRY_JOIN": "", "UPSTREAMS": GATEWAY}
    assert host_keys(settings) == alone | added
    assert secret_files(settings) == {"/etc/acme/agent.token", "/etc/acme/gossip.key", *added.values()}


def test_no_command_of_the_site_is_run(tmp_path):
    site = '[consul]\njoin_token_command = "fetch"\n[backup]\ndirectory = "/mnt/a"\ncommand = "upload"\n'
    (tmp_path / "site.toml").write_text(site)
    keys = host_keys(project_settings(Workspace(), tmp_path / "site.toml").model_dump(mode="json"))
    assert [keys[name] for name in ("JOIN_TOKEN_COMMAND", "BACKUP_DIR", "BACKUP_COMMAND")] == ["", "", ""]


def test_the_agent_s_image_has_the_true_version_as_its_tag(tmp_path):
    (tmp_path / "site.toml").write_text('[consul]\nrun = "container"\n')
    settings = project_settings(Workspace(), tmp_path / "site.toml").model_dump(mode="json")
    assert host_keys(settings, "1.14.11+ent")["CONSUL_IMAGE"] == "localhost/cdh-test-consul:1.14.11"


def test_the_test_host_names_its_applications_so_that_a_database_starts():
    host = Mock(role="server", settings=project_settings(Workspace()).model_dump(mode="json"))
    host.subject.consul = host.settings["consul"]
    host.run.return_value.stdout = "all"
    assert keys_of(host)["APPLICATIONS"] == "all"
