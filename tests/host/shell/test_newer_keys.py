"""The way back to a release turns the keys that it does not know into comments."""

import subprocess

import pytest

from consul_docker_host.core.workspace import ROOT
from tests.host.shell.test_dnsmasq_marker import write

DEFAULTS, SETTINGS = "usr/lib/consul-docker-host/defaults", "etc/default/consul-docker-host"


@pytest.mark.parametrize(("known", "sign"), [("ROLE=client\n", "#"), ("CLOUD_METADATA=auto\nFORMER_PORTS=open\n", "")])
def test_only_a_release_without_the_keys_gets_them_as_comments(tmp_path, known, sign):
    write(tmp_path, {DEFAULTS: known, SETTINGS: "ROLE=server\nCLOUD_METADATA=open\nFORMER_PORTS=closed\n"})
    script = ROOT / "packaging/scripts/lifecycle/newer-keys.sh"
    subprocess.run(["sh", "-c", 'set -e; root=$1; . "$2"; hide_newer_keys', "sh", tmp_path, script], check=True)
    assert (tmp_path / SETTINGS).read_text() == f"ROLE=server\n{sign}CLOUD_METADATA=open\n{sign}FORMER_PORTS=closed\n"
