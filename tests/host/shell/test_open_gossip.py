"""The maintainer scripts note that gossip was open before an upgrade, and hide OPEN_GOSSIP from an older release."""

import subprocess
from pathlib import Path

import pytest

from consul_docker_host.core.workspace import ROOT
from tests.host.shell.test_dnsmasq_marker import write

COMMAND, DEFAULTS = "usr/bin/consul-docker-host", "usr/lib/consul-docker-host/defaults"
SETTINGS, CONFFILE = "etc/default/consul-docker-host", "etc/consul-docker-host/container.env"
STANDALONE = {"etc/consul-standalone/host.json": "{}"}
DROP_IN = "etc/systemd/system/consul.service.d/50-consul-standalone.conf"


def call(root: Path, script: str, function: str) -> None:
    line = f'set -e; root=$1; . "$2"; {function}'
    subprocess.run(["sh", "-c", line, "sh", root, ROOT / "packaging/scripts/lifecycle" / script], check=True)


@pytest.mark.parametrize(
    ("files", "is_noted"),
    [
        ({SETTINGS: "ROLE=server\n"}, False),
        ({COMMAND: "", DEFAULTS: "ROLE=client\n"}, True),
        ({COMMAND: "", DEFAULTS: "OPEN_GOSSIP=no\n"}, False),
        ({CONFFILE: ""}, True),
        ({CONFFILE: "", "var/lib/consul-docker-host/former-choices/CONSUL_ACCESS": ""}, False),
        ({**STANDALONE, DROP_IN: "ExecStart=consul agent\n"}, True),
        ({**STANDALONE, DROP_IN: "ExecStart=consul agent -serf-lan-bind=127.0.0.1\n"}, False),
    ],
)
def test_only_a_host_of_an_earlier_release_is_noted(tmp_path: Path, files: dict[str, str], is_noted: bool) -> None:
    write(tmp_path, files)
    call(tmp_path, "before-installation.sh", "note_open_gossip")
    assert (tmp_path / "var/lib/consul-docker-host/former-choices/OPEN_GOSSIP").exists() is is_noted


@pytest.mark.parametrize(("defaults", "sign"), [("ROLE=client\n", "#"), ("OPEN_GOSSIP=no\n", "")])
def test_only_a_release_without_the_key_gets_it_as_a_comment(tmp_path: Path, defaults: str, sign: str) -> None:
    write(tmp_path, {DEFAULTS: defaults, SETTINGS: 'ROLE=server\nOPEN_GOSSIP="yes"\n'})
    call(tmp_path, "after-removal.sh", "prepare_former_release")
    assert (tmp_path / SETTINGS).read_text() == f'ROLE=server\n{sign}OPEN_GOSSIP="yes"\n'
