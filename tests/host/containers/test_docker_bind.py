"""`docker-bind` changes only its two keys of Docker's file; an installer's new Docker gets our DNS."""

import json

import pytest

from host_program.containers import docker_bind
from host_program.containers.docker_bind import BINDING, DEFAULTS, SYSCTL
from tests.host.conftest import COMMAND

FILE = "etc/docker/daemon.json"
BOUND = {"ip": "10.0.0.5", DEFAULTS: {"bridge": {BINDING: "10.0.0.5"}}}
MTU = {"com.docker.network.driver.mtu": "1280"}


@pytest.fixture
def private(host):
    host.write("etc/default/consul-docker-host", "HOST_IP=10.0.0.5\n")
    host.replace("dockerd", "echo --default-network-opt")
    return host


@pytest.mark.parametrize("original", [None, {"log-driver": "local"}, {DEFAULTS: {"bridge": MTU, "overlay": MTU}}])
def test_on_and_off_keep_all_other_keys(private, original):
    if original:
        private.write(FILE, json.dumps(original))
    assert "systemctl restart docker" in private.call(COMMAND, "docker-bind", "on").stdout
    written = json.loads(private.read(FILE))
    assert (written["ip"], written[DEFAULTS]["bridge"][BINDING]) == ("10.0.0.5", "10.0.0.5")
    assert "ip_nonlocal_bind = 1" in private.read(SYSCTL[1:])
    assert private.call(COMMAND, "docker-bind", "status").stdout == "docker-bind: on, at 10.0.0.5\n"
    private.call(COMMAND, "docker-bind", "off")
    assert (json.loads(private.read(FILE)) if (private.root / FILE).exists() else None) == original
    assert not (private.root / SYSCTL[1:]).exists()


def test_it_follows_a_new_address_and_outlasts_docker_dns(private):
    for command in (("docker-dns", "on"), ("docker-bind", "on"), ("docker-dns", "off")):
        private.call(COMMAND, *command)
    assert json.loads(private.read(FILE)) == BOUND
    private.write("etc/default/consul-docker-host", "HOST_IP=10.0.0.6\n")
    private.call(COMMAND, "docker-bind", "on")
    assert private.read(FILE).count("10.0.0.6") == 2


@pytest.mark.parametrize("action", ["on", "off"])
def test_with_live_restore_the_containers_are_stopped_for_the_restart(private, action):
    private.replace("docker", "exit 1")
    private.replace("systemctl", "exit 1")
    private.write(FILE, '{"live-restore": true}')
    private.call(COMMAND, "docker-bind", "on")
    assert "docker stop $ids; systemctl restart docker" in private.call(COMMAND, "docker-bind", action).stdout


def test_an_old_docker_gets_no_key_that_would_stop_it(private):
    private.replace("dockerd", "echo --ip")
    assert "Docker before 24" in private.call(COMMAND, "docker-bind", "on").stderr
    assert json.loads(private.read(FILE)) == {"ip": "10.0.0.5"}


@pytest.mark.parametrize(
    ("path", "text", "reason"),
    [
        (FILE, '{"ip": "127.0.0.1"}', "already binds ports to 127.0.0.1"),
        (FILE, '{"ip": []}', '"ip" must be a text'),
        (FILE, '{"default-network-opts": []}', "must have texts"),
        (FILE, "{\n,}", "daemon.json:2"),
        ("etc/default/docker", "DOCKER_OPTS='--ip 10.0.0.9'", "on its command line"),
        ("etc/default/consul-docker-host", "HOST_INTERFACE=absent0", "no IPv4 address on absent0"),
    ],
)
def test_a_refusal_changes_nothing(private, path, text, reason):
    private.write(path, text)
    result = private.call(COMMAND, "docker-bind", "on", code=None)
    assert (result.returncode, reason in result.stderr) == (1, True), result.stderr
    assert private.call(COMMAND, "docker-bind", "off").stdout == "docker-bind: already off\n"
    assert (private.read(path), (private.root / FILE).exists()) == (text, path == FILE)


def test_a_new_docker_gets_our_dns_until_it_is_turned_off(host):
    host.call(COMMAND, "docker-dns", "new")
    assert json.loads(host.read(FILE)) == {"dns": ["169.254.1.1"]}
    host.call(COMMAND, "docker-dns", "off")
    assert not (host.root / FILE).exists()


def test_a_new_docker_keeps_the_users_file(host):
    host.write(FILE, "{}")
    result = host.call(COMMAND, "docker-dns", "new", code=None)
    assert (result.returncode, host.read(FILE), "docker-dns on" in result.stdout) == (1, "{}", True)


def test_a_setting_leaves_a_new_docker_alone(host):
    path = "usr/lib/consul-docker-host/defaults.json"
    built_in = json.loads(host.read(path)) | {"docker_dns_if_new": False}
    (host.root / path).unlink()
    host.write(path, json.dumps(built_in))
    assert host.call(COMMAND, "docker-dns", "new", code=None).returncode == 1
    assert not (host.root / FILE).exists()


@pytest.mark.parametrize(
    ("networks", "said"), [([], ""), ([{"Name": "shop"}], "as before: shop;"), (None, "Docker does not answer")]
)
def test_networks_that_keep_their_default_are_named_or_unknown(monkeypatch, capsys, networks, said):
    monkeypatch.setattr(docker_bind.docker, "may_ask", lambda: True)
    monkeypatch.setattr(docker_bind.docker, "ask_socket", lambda *_, **__: networks)
    docker_bind._name_other_networks(None, "10.0.0.5")
    warning = capsys.readouterr().err
    assert said in warning if said else not warning
