"""The user's overlay: where its files land, what is refused, and what validators and user data make of it."""

import base64
import json

import pytest
import yaml

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.snippets.cloudinit import inline_snippet
from consul_docker_host.snippets.ignition import data_url, ignition
from consul_docker_host.verify import examine
from consul_docker_host.verify.rules import check_tree
from tests.support.overlay import BINARY, FILES, own_plan

BLOB = "opt/acme-host/my [data]/blob [2].bin"
PEM = "-----BEGIN EC PRIVATE KEY-----"


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    return own_plan(tmp_path_factory.mktemp("own") / "my project")


def test_the_files_land_at_their_paths(own):
    assert {entry.path: (entry.mode, entry.is_conffile) for entry in own.entries if entry.origin} == {
        "etc/acme/a b [1] ü.json": (0o644, True),
        "etc/acme/empty": (0o644, True),
        "etc/acme/site.conf": (0o640, False),
        "etc/dnsmasq.d/site.conf": (0o644, True),
        "etc/systemd/system/acme.service": (0o644, True),
        BLOB: (0o644, False),
        "usr/lib/systemd/system/acme.timer": (0o644, False),
        "usr/local/bin/acme": (0o755, False),
        "usr/share/doc/acme/README.md": (0o644, False),
    }
    assert (own.tree / "etc/acme/site.conf").read_text() == '# acme-host\ndc="dc1"'
    assert check_tree(own) == []


def test_the_rpm_owns_no_directory_of_the_system(own, plan):
    added = {path for path, _ in set(own.folders_for("rpm")) - set(plan.folders_for("rpm"))}
    replacing = {f"usr/share/consul-docker-host/replacing{below}" for below in ("", "/etc", "/etc/acme")}
    assert added == {"opt/acme-host", "opt/acme-host/my [data]", "usr/share/doc/acme-host", *replacing}


def test_user_data_and_ignition_have_every_file(own):
    config = yaml.safe_load(inline_snippet(own, ROOT / "packaging/cloud-init"))
    files = {file["path"]: file for file in config["write_files"]}
    for entry in filter(lambda entry: entry.origin, own.entries):
        file = files[f"/{entry.path}"]
        content = base64.b64decode(file["content"]) if file.get("encoding") == "b64" else file["content"].encode()
        assert (content, int(file["permissions"], 8)) == ((own.tree / entry.path).read_bytes(), entry.mode)
    assert config["packages"][-3:] == ["sed", "grep", "mawk"]
    written = {file["path"]: file["contents"] for file in json.loads(ignition(own))["storage"]["files"]}
    assert written[f"/{BLOB}"] == data_url(BINARY)


def test_all_mistakes_are_reported_at_once(tmp_path):
    wrong = {
        "etc/dnsmasq.d/consul.conf.j2": ("", ": /etc/dnsmasq.d/consul.conf is a file of consul-docker-host"),
        "usr/bin/consul-docker-host/a": ("", ": /usr/bin/consul-docker-host is a file of"),
        "etc/profile.d": ("", ": /etc/profile.d is a directory on a host"),
        "etc/default/consul-docker-host": ("", ": /etc/default/consul-docker-host is written by the package"),
        "etc/consul.d/redis.json": ("{}", ": /etc/consul.d/redis.json is a file of"),
        "etc/consul.d/agent.json": ("{}", ": /etc/consul.d/agent.json is removed by upgrades"),
        "lib/systemd/system/consul-docker-host-agent.service": ("", ": /usr/lib/systemd/system/consul-docker-host-a"),
        "etc/systemd/system/consul-docker-host.target": ("", ": /etc/systemd/system/consul-docker-host.target would"),
        "usr/lib/consul-docker-host/mine": ("", ": /usr/lib/consul-docker-host is a directory of"),
        "etc/acme/site.conf": ("", " and overlay/etc/acme/site.conf.j2: both are /etc/acme/site.conf"),
        "etc/key.pem": (f"\n{PEM}\r\n{'A' * 64}\n", ":2: contains a private key"),
        "etc/key.json": (json.dumps({"key": f"{PEM}\n{'A' * 64}"}), ":1: contains a private key"),
        "etc/consul.d/key.hcl": (f'encrypt = "{"A" * 43}="', ":1: contains a gossip key"),
        "etc/a.j2": ("\n{{ consul.datacentre }}", ":2: "),
        "etc/b.j2": ("\n\n{% if %}", ":3: Expected an expression"),
        "etc/c.j2": ('{% include "../more.toml" %}', ":1: ../more.toml is not a file in overlay"),
        "etc/_d.j2": ("\n{{ 1 / 0 }}", ":2: division by zero"),
        "etc/e.j2": (b"\xff", ": is not UTF-8 text"),
    }
    files = {name: content for name, (content, _) in wrong.items()}
    files |= {"etc/d.j2": '{% include "etc/_d.j2" %}', "opt/find-keys": f"grep -r -e '{PEM}' /etc\n"}
    with pytest.raises(BuildError) as caught:
        own_plan(tmp_path, files, 'overlay.modes = { "/etc/acme/sight.conf" = "600" }\n[[services]]\nname = "redis"')
    lines = [line for line in str(caught.value).splitlines() if not line.startswith(" ")]
    expected = [f"overlay/{name}{told}" for name, (_, told) in wrong.items()]
    expected.append("overlay.modes: '/etc/acme/sight.conf' is not a file of the overlay")
    assert [start for start in expected if not any(line.startswith(start) for line in lines)] == []
    assert len(lines) == len(expected)


def test_the_project_itself_is_no_overlay(tmp_path):
    with pytest.raises(BuildError, match=r"overlay\.directory: \. contains build/cdh, which the build writes"):
        own_plan(tmp_path, {}, 'overlay.directory = "."')


@pytest.mark.slow
@pytest.mark.needs("systemd", "dnsmasq-base")
def test_the_parsers_find_broken_files_and_accept_ordinary_ones(own, tmp_path):
    assert examine(own)[1] == []
    broken = {
        "etc/consul.d/web.json": "{\n,}",
        "etc/dnsmasq.d/wrong.conf": "sever=192.0.2.1\n",
        "etc/systemd/system/a.service": "[Service]\nExecStrat=/bin/true\n",
        "etc/systemd/system/consul.service.d/60-a.conf": "[Service]\nRestart=allways\n",
        "etc/systemd/system/ssh.service.d/a.conf": "Restart=always\n",
    }
    faults = "\n".join(examine(own_plan(tmp_path, FILES | broken))[1])
    assert [name for name in broken if f"/{name}:" not in faults] == []
    assert "acme" not in faults.replace(str(tmp_path), "").replace("build/cdh/acme-host", "")
