"""The standalone snippets: small, valid for cloud-init, and with the user's services, files and dependencies."""

import base64
import json

import pytest
import yaml

from consul_docker_host.snippets.standalone import NAMES, standalone_snippet
from tests.support.overlay import own_plan
from tests.unit.kit import plan_of


@pytest.mark.parametrize("family", NAMES)
def test_the_default_has_at_most_13_kib_of_plain_text(plan, shared_work, family):
    text = standalone_snippet(plan, shared_work, family)
    assert len(text.encode("ascii")) <= 13 * 1024
    config = yaml.safe_load(text)
    assert not [file for file in config["write_files"] if "encoding" in file]
    # By this name the package finds the files that it replaces.
    others = [file["path"] for file in config["write_files"] if "consul-standalone" not in file["path"]]
    assert others == ["/etc/environment", "/etc/consul-docker-host/container.env"]


def test_only_the_snippet_for_dnf_labels_consul_s_dns_port(work):
    plan = plan_of(work, "[consul.ports]\ndns = 8653\n")
    setup = {family: yaml.safe_load(standalone_snippet(plan, work, family))["runcmd"][0][-1] for family in NAMES}
    assert "echo '(portcon tcp 8653 (system_u object_r dns_port_t ((s0) (s0))))' >/run/" in setup["rpm"]
    assert setup["rpm"].index("semodule -i /run/consul-docker-host.cil") < setup["rpm"].index("restart dnsmasq")
    assert "semodule" not in setup["deb"]


def test_the_overlay_is_written_with_its_bytes_and_modes(shared_work, tmp_path):
    plan = own_plan(tmp_path)
    config = yaml.safe_load(standalone_snippet(plan, shared_work, "deb"))
    files = {file["path"]: file for file in config["write_files"]}
    own = [entry for entry in plan.entries if entry.origin]
    assert own
    for entry in own:
        file = files[f"/{entry.path}"]
        content = base64.b64decode(file["content"]) if "encoding" in file else file["content"].encode()
        assert content == (plan.tree / entry.path).read_bytes()
        assert int(file.get("permissions", "0644"), 8) == entry.mode


def test_services_and_dependencies_reach_each_family(work):
    depends = '["curl >= 7.0 | wget", { deb = "dnsutils", rpm = "bind-utils" }]'
    plan = plan_of(work, f'[package]\ndepends = {depends}\n[[services]]\nname = "redis"\nport = 6379\n')
    for family, name in (("deb", "dnsutils"), ("rpm", "bind-utils")):
        config = yaml.safe_load(standalone_snippet(plan, work, family))
        if family == "deb":
            assert config["packages"][3:] == ["curl", name]
        else:
            assert "packages" not in config, "cloud-init would not wait for another dnf"
            assert f"\nadd dnsmasq nftables iproute curl {name}\n" in config["runcmd"][0][-1]
        (file,) = [file for file in config["write_files"] if file["path"] == "/etc/consul.d/redis.json"]
        assert json.loads(file["content"]) == {"service": {"name": "redis", "port": 6379}}
