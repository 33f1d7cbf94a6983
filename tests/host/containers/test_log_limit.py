"""The installer's limit for Docker's logs outlasts our edits of daemon.json, and yields to the user's settings."""

import json

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.snippets.programs import SCRIPTS, parts, unused_parts
from tests.host.conftest import COMMAND

FILE = "etc/docker/daemon.json"
LIMIT = {"log-opts": {"max-size": "10m", "max-file": "3"}}
DNS = {"dns": ["169.254.1.1"]}
DROP_IN = ("etc/systemd/system/docker.service.d/logs.conf", "[Service]\nExecStart=dockerd --log-driver=journald\n")


def below(host, script):
    for directory in ("/etc/", "/usr/lib/", "/var/"):
        script = script.replace(directory, f"{host.root}{directory}")
    return script


@pytest.fixture
def part(host):
    return below(host, parts(SCRIPTS, "docker-logs", without=unused_parts("")))


@pytest.fixture
def limited(host, part):
    run(["sh", "-euc", part])
    return host


def test_a_new_docker_gets_our_dns_too_and_keeps_the_limit_after_a_removal(limited):
    limited.call(COMMAND, "docker-dns", "new")
    assert json.loads(limited.read(FILE)) == LIMIT | DNS
    limited.call(COMMAND, "docker-dns", "remove")
    assert json.loads(limited.read(FILE)) == LIMIT


@pytest.mark.parametrize("before", ["status", "on"])
def test_the_limit_yields_to_a_drop_in_of_the_overlay(limited, before):
    limited.write(*DROP_IN)
    limited.call(COMMAND, "docker-dns", before)
    limited.call(COMMAND, "docker-dns", "new")
    assert json.loads(limited.read(FILE)) == DNS


def test_mkosi_has_the_installer_s_file(limited):
    assert (ROOT / "packaging/images/mkosi/mkosi.skeleton" / FILE).read_text() == limited.read(FILE)


@pytest.mark.parametrize(
    ("files", "wanted"),
    [
        ([("var/tmp/bake/new-docker", "")], LIMIT | DNS),
        ([("var/tmp/bake/new-docker", ""), DROP_IN], DNS),
        ([("var/tmp/bake/new-docker", ""), (FILE, "{}")], {}),
        ([], DNS),
    ],
)
def test_an_image_gets_the_limit_unless_docker_or_its_settings_are_the_user_s(host, part, files, wanted):
    host.call(COMMAND, "docker-dns", "new")
    for path, text in (*files, ("var/tmp/bake/docker-logs.sh", part)):
        host.write(path, text)
    script = below(host, (ROOT / "packaging/images/docker-logs.sh").read_text())
    host.write("step", script.replace(" consul-docker-host ", f" {host.root / COMMAND} ")).chmod(0o755)
    host.call("step")
    assert json.loads(host.read(FILE)) == wanted
