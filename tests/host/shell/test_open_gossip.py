"""The maintainer scripts note that gossip was open before an upgrade."""

import subprocess
from pathlib import Path

import pytest

from consul_docker_host.core.workspace import ROOT
from tests.host.shell.test_dnsmasq_marker import write

COMMAND, DEFAULTS = "usr/bin/consul-docker-host", "usr/lib/consul-docker-host/defaults"
SETTINGS, CONFFILE = "etc/default/consul-docker-host", "etc/consul-docker-host/container.env"
STANDALONE = {"etc/consul-standalone/host.json": "{}"}
DROP_IN = "etc/systemd/system/consul.service.d/50-consul-standalone.conf"


def note_open_gossip(root: Path) -> None:
    script = ROOT / "packaging/scripts/lifecycle/before-installation.sh"
    subprocess.run(["sh", "-c", 'set -e; root=$1; . "$2"; note_open_gossip', "sh", root, script], check=True)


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
    note_open_gossip(tmp_path)
    assert (tmp_path / "var/lib/consul-docker-host/former-choices/OPEN_GOSSIP").exists() is is_noted
