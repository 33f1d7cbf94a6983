"""A file that configuration management has written with the wanted effect is neither edited nor taken away."""

import json
import os

import pytest

from host_program.containers.docker_bind import BINDING, DEFAULTS, SYSCTL
from tests.host.conftest import COMMAND, REPOSITORY
from tests.host.containers.test_engine_dns_removal import remove
from tests.host.dns.kit import RUNNING, boot
from tests.host.dns.test_fallback import boot_without_python
from tests.host.dns.test_resolver import OURS

RESOLV_CONF = "etc/resolv.conf"
ENVIRONMENT = "etc/environment"
SETTINGS = "etc/default/consul-docker-host"
DAEMON_JSON = "etc/docker/daemon.json"
PODMAN = "etc/containers/containers.conf"
PODMAN_DROP_IN = f"{PODMAN}.d/50-consul-docker-host.conf"
VARIABLES = "CONSUL_HTTP_ADDR=169.254.1.1:8500\nCONSUL_RPC_ADDR=169.254.1.1:8400\n"
BLOCK = f"# consul-docker-host: begin (removed with the package)\n{VARIABLES}# consul-docker-host: end\n"


def managed(host, path, text):
    """Write a file, and return a function that fails if it has been touched since."""
    file = host.write(path, text)
    file.chmod(0o640)
    os.utime(file, (1, 1))
    inode = file.stat().st_ino

    def assert_untouched():
        assert host.read(path) == text
        assert (file.stat().st_ino, file.stat().st_mtime, file.stat().st_mode & 0o777) == (inode, 1, 0o640)

    return assert_untouched


@pytest.fixture
def running(host):
    """Give a host on which systemd and dnsmasq run."""
    boot(host)
    host.write(RUNNING, "dnsmasq.service")
    return host


@pytest.mark.parametrize(
    "text",
    [
        "nameserver 169.254.1.1\nnameserver 10.0.0.1\n",
        "# Ansible managed\n\nsearch corp.example\nnameserver\t169.254.1.1  # Consul\nnameserver 10.0.0.1",
        "; Puppet\n#nameserver 10.0.0.9\noptions rotate\nnameserver   169.254.1.1",
    ],
)
def test_a_resolv_conf_that_names_our_address_first_stays_also_without_python(running, text):
    assert_untouched = managed(running, RESOLV_CONF, text)

    running.script("resolver", "fix")
    assert_untouched()
    assert running.script("resolver", "path").stdout.endswith("; its first server is dnsmasq already\n")
    assert ("10.0.0.1" in running.read("run/consul-docker-host/resolv.conf")) == ("10.0.0.1" in text)
    boot_without_python(running)
    assert_untouched()
    assert "/etc/resolv.conf still has nameserver 169.254.1.1" in running.script("resolver", "undo").stderr
    assert_untouched()


def test_a_header_above_our_marked_line_stays(running):
    assert_untouched = managed(running, RESOLV_CONF, f"# Ansible managed\nsearch a\n{OURS}nameserver 10.0.0.1\n")
    running.script("resolver", "fix")
    boot_without_python(running)
    assert_untouched()
    assert running.script("resolver", "undo").stderr == ""


@pytest.mark.parametrize(
    "text",
    [
        "nameserver 10.0.0.1\nnameserver 169.254.1.1\n",
        "nameserver 169.254.1.10\n",
        # glibc ignores these three lines, and Go reads the fourth.
        " nameserver 169.254.1.1\nnameserver 10.0.0.1\n",
        "nameserver 169.254.1.1\r\nnameserver 10.0.0.1\n",
        "nameserver 169.254.1.1#Consul\nnameserver 10.0.0.1\n",
        " nameserver 10.0.0.1\nnameserver 169.254.1.1\n",
    ],
)
def test_a_resolv_conf_that_only_resembles_the_wanted_one_gets_our_line(running, text):
    running.write(RESOLV_CONF, text)
    running.script("resolver", "fix")
    assert running.read(RESOLV_CONF) == OURS + text
    boot_without_python(running, text)
    assert running.read(RESOLV_CONF) == OURS + text


@pytest.mark.parametrize("has_python", [True, False])
def test_servers_that_are_asked_in_turn_are_hidden_only_while_dnsmasq_runs(running, has_python):
    text = "nameserver 169.254.1.1\nnameserver 10.0.0.1\noptions rotate\n"
    running.write(RESOLV_CONF, text)
    running.script("resolver", "fix")
    assert [line for line in running.read(RESOLV_CONF).splitlines() if line[0] == "n"] == [OURS.strip()]

    running.write(RUNNING, "")
    if not has_python:
        running.replace("python3", "exit 1")
    running.script("resolver", "fix")

    assert running.read(RESOLV_CONF) == text


@pytest.mark.parametrize(
    "text",
    [
        "# Ansible managed\nexport CONSUL_RPC_ADDR='169.254.1.1:8400'\nCONSUL_HTTP_ADDR=\"169.254.1.1:8500\"",
        VARIABLES.replace("HTTP_ADDR=", "HTTP_ADDR=http://"),
        f'{VARIABLES}http_proxy=http://proxy.example:3128\nno_proxy="consul,localhost,169.254.1.1"\n',
    ],
)
def test_an_environment_with_the_variables_stays(host, text):
    assert_untouched = managed(host, ENVIRONMENT, text)
    for action in ("check", "apply", "remove"):
        assert host.script("environment", action).output == ""
        assert_untouched()


@pytest.mark.parametrize(
    "text",
    [
        f"A=1\n{BLOCK}B=2",
        BLOCK.replace("=169.254.1.1:8500", '="169.254.1.1:8500"'),
        BLOCK.replace("CONSUL_HTTP", "export CONSUL_HTTP"),
        BLOCK + VARIABLES,
    ],
)
def test_our_block_is_neither_moved_nor_spelt_anew(host, text):
    assert_untouched = managed(host, ENVIRONMENT, text)
    for action in ("check", "apply"):
        host.script("environment", action)
        assert_untouched()


def test_a_line_that_overrides_our_exceptions_from_the_proxy_is_completed(host):
    host.write(ENVIRONMENT, "http_proxy=http://proxy.example:3128\n")
    host.script("environment", "apply")
    host.write(ENVIRONMENT, host.read(ENVIRONMENT) + "no_proxy=localhost\n")
    host.script("environment", "apply")
    assert host.read(ENVIRONMENT).endswith("no_proxy=localhost,169.254.1.1,.consul\n# consul-docker-host: end\n")


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("# Ansible managed\nexport role = 'Server'   # why", ["set", "ROLE=server"]),
        ("RETRY_JOIN=10.0.0.1,10.0.0.2\r\n", ["set", "RETRY_JOIN=10.0.0.1 10.0.0.2"]),
        ('DATACENTER="east"\nROLE=client\nROLE=server\n', ["set", "ROLE=server", "DATACENTER=east"]),
        ("ROLE=server", ["unset", "ACL"]),
    ],
)
def test_settings_with_the_wanted_values_stay(host, text, words):
    assert_untouched = managed(host, SETTINGS, f"OPEN_GOSSIP=yes\n{text}")
    host.call(COMMAND, *words, "--no-apply")
    assert_untouched()


@pytest.mark.parametrize(
    ("text", "words", "after"),
    [
        ("", ["set", "ROLE=client"], "ROLE=client\n"),
        ("ROLE=client\n", ["unset", "ROLE"], ""),
        ("ROLE=wrong\nROLE=client\n", ["set", "ROLE=client"], "ROLE=client\n"),
    ],
)
def test_a_default_is_still_pinned_and_a_wrong_line_corrected(host, text, words, after):
    host.write(SETTINGS, text)
    host.call(COMMAND, *words, "--no-apply")
    assert host.read(SETTINGS) == after


def test_dockers_file_with_our_address_stays_and_is_named_at_a_removal(host):
    assert_untouched = managed(host, DAEMON_JSON, '{\n\t"mtu": 1400, "dns" : [ "169.254.1.1", "10.0.0.1" ]}')
    for action in ("on", "new"):
        host.call(COMMAND, "docker-dns", action)
    for result in (host.call(COMMAND, "docker-dns", "off"), remove(host)):
        assert f"/{DAEMON_JSON}:dns: the administrator has set 169.254.1.1" in result.stderr
        assert "already off" not in result.stdout
    assert_untouched()


def test_dockers_file_with_the_wanted_binding_stays(host):
    host.write(SETTINGS, "HOST_IP=10.0.0.5\n")
    host.replace("dockerd", "echo --default-network-opt")
    bound = json.dumps({DEFAULTS: {"bridge": {BINDING: "10.0.0.5"}}, "ip": "10.0.0.5"}, indent=4)
    assertions = [managed(host, DAEMON_JSON, bound), managed(host, SYSCTL[1:], "net.ipv4.ip_nonlocal_bind=1")]
    host.call(COMMAND, "docker-bind", "on")
    for assert_untouched in assertions:
        assert_untouched()


@pytest.mark.parametrize("text", ["{}", '{"mtu":1400}'])
def test_dockers_file_without_a_binding_stays_when_that_is_turned_off(host, text):
    host.write(SYSCTL[1:], "")
    assert_untouched = managed(host, DAEMON_JSON, text)
    host.call(COMMAND, "docker-bind", "off")
    assert_untouched()


@pytest.mark.parametrize("path", [PODMAN, PODMAN_DROP_IN])
@pytest.mark.parametrize("servers", ['["169.254.1.1"]', "[\n  # Consul\n  '169.254.1.1',\n  '10.0.0.1',\n]"])
def test_podmans_file_with_our_address_stays_and_is_named_at_a_removal(host, path, servers):
    host.fake("podman")
    assert_untouched = managed(host, path, f"[containers]\n  dns_servers={servers}")
    assert host.call(COMMAND, "podman-dns", "on").stdout == "podman-dns: already on\n"
    assert host.call(COMMAND, "podman-dns", "status").stdout == "podman-dns: on\n"
    for result in (host.call(COMMAND, "podman-dns", "off"), remove(host)):
        assert f"/{path}:2: the administrator has set 169.254.1.1" in result.stderr
    assert_untouched()
    assert (host.root / PODMAN_DROP_IN).exists() == (path == PODMAN_DROP_IN)


def test_settings_with_the_keys_of_a_standalone_host_stay_when_the_package_takes_over(host):
    assert_untouched = managed(host, SETTINGS, "export role = 'server'")
    host.write("host-keys", "ROLE=server\n")
    adopt = f". {REPOSITORY}/packaging/scripts/lifecycle/standalone.sh; adopt_host_keys host-keys {SETTINGS}"
    host.run(adopt)
    assert_untouched()
    host.write("host-keys", "ROLE=server\nACL=deny\n")
    host.run(adopt)
    assert host.read(SETTINGS) == "export role = 'server'\nACL=deny\n"
