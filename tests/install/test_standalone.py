"""A host of the standalone snippet keeps its protections, and the package takes it over.

The snippet has host keys, and the package has default settings, so only the snippet can have told it the host's role.
"""

import json
import posixpath

import pytest

from consul_docker_host.snippets.standalone import standalone_snippet
from consul_docker_host.testbed.lab import reboot
from tests.install.test_first_boot import cloud  # noqa: F401 - a fixture
from tests.support.first_boot.registry import APP
from tests.support.first_boot.scenario import RUN, assert_host, wait_for_name
from tests.support.packages import ADDRESS, NAME, wait_for_consul
from tests.support.programs.cloud import put_into_cloud
from tests.support.programs.cloud_init import read_yaml
from tests.support.user_data import archive
from tests.unit.kit import copy_checkout, plan_of

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200), pytest.mark.runs_on("debian-13", "rpm-12")]
KEY_FILE, KEY = "/etc/gossip.key", "A" * 43 + "="
SERVER = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "DATACENTER": "west", "GOSSIP_KEY_FILE": KEY_FILE}
API = f"http://{ADDRESS}:8500/v1"
# The drop-in of the .netdev file is the test's own.
LEFT = "find /etc -name '*consul-standalone*' ! -name '*.netdev.d' -o -name '*.dpkg-dist' -o -name '*.rpmnew'"


def identity(host):
    itself = json.loads(host.output(f"curl -fsS {API}/agent/self"))
    return {
        **{key: itself["Config"][key] for key in ("NodeID", "NodeName", "Datacenter", "Server")},
        "encrypted": itself["Stats"]["serf_lan"]["encrypted"],
        "blocked": itself["DebugConfig"]["HTTPBlockEndpoints"],
        "writers": itself["DebugConfig"]["AllowWriteHTTPFrom"],
    }


def assert_taken_over(host, before, warning=""):
    others = f"{NAME} check | awk '/^[a-z]+ / && $1 != \"ok\" {{ print $1, $2 }}'"
    host.wait_until(f'[ "$({others})" = "{warning}" ]', 90)
    assert host.run(f"{NAME} check", check=False).returncode == bool(warning)
    assert identity(host) == before
    assert host.output("consul kv get kept") == "yes"
    assert host.output(LEFT) == "/etc/consul-standalone.old"
    assert "consul_standalone" not in host.output("nft list tables")
    assert not host.file(f"/var/lib/{NAME}/living-consul").exists
    assert host.failed_units() == ""


def set_up(host, text):
    """Do what cloud-init does with the snippet, on a host that has the programs; an empty unit stands for Docker."""
    config = read_yaml(text)
    for file in config["write_files"]:
        host.run(["mkdir", "-p", posixpath.dirname(file["path"])])
        host.put(file["path"], file["content"])
    unit = "[Service]\nType=oneshot\nExecStart=true\n[Install]\nWantedBy=multi-user.target\n"
    host.put("/etc/systemd/system/docker.service", unit)
    host.run("mkdir -p /root/bin && ln -sf /bin/true /root/bin/docker")
    return host.run(["sh", "-c", 'PATH=$PATH:/root/bin "$@"', "sh", *config["runcmd"][-2]], seconds=120, check=False)


@pytest.mark.only_on("debian-13")
def test_the_package_takes_over_the_node_with_its_containers(cloud, installer, tmp_path):  # noqa: F811
    work = copy_checkout(tmp_path / "checkout")
    mirror = 'consul_mirror = "https://archives.example/consul"'
    plan = plan_of(work, f'[cloud_init]\n{mirror}\nconsul_key_fingerprint = ["{cloud.archives.fingerprint}"]\n')
    own = {"write_files": [{"path": KEY_FILE, "permissions": "0600", "content": KEY}]}
    text = standalone_snippet(plan, work, "deb", SERVER | {"CONSUL_ACCESS": "read"})
    with cloud.machine("takeover", archive(own, text).decode()) as host:
        address = host.address()
        assert_host(host, address, 60)
        host.run("docker network create own")
        host.run(f"{RUN} --network own --name web --env SERVICE_NAME=web --publish 8080:80 {APP}")
        wait_for_name(host, "web.service.consul", address, 60)
        host.run("consul kv put kept yes")
        before = identity(host)
        assert (before["Datacenter"], before["Server"], before["encrypted"]) == ("west", True, "true")
        assert "/v1/operator/keyring" in before["blocked"]
        assert host.output(f"docker exec web wget -qO- {API}/kv/kept?raw") == "yes"
        connect = "docker exec web busybox nc -w 2 {} {} -e busybox true"
        assert host.run(connect.format(ADDRESS, 8500), check=False).returncode == 0
        assert host.run(connect.format(address, 8300), check=False).returncode == 1

        assert "keeping your" not in installer.install(host).output
        assert_taken_over(host, before)
        reboot(host)
        assert_taken_over(host, before)
        assert host.output("docker ps --format '{{.Names}}'") == "web"
        assert len(json.loads(host.output(f"curl -fsS {API}/catalog/service/web"))) == 1
        assert host.file("/etc/environment").text.count("CONSUL_HTTP_ADDR") == 1


@pytest.mark.only_on("rpm-12")
def test_a_plain_resolv_conf_and_auto_join_without_access_to_the_metadata(lab, ready, upstream, installer, tmp_path):
    work = copy_checkout(tmp_path / "checkout")
    plan, family = plan_of(work, "[registrator]\nenabled = false\n"), installer.package.suffix[1:]
    joining = {"RETRY_JOIN": "provider=aws tag_key=consul tag_value=server", "DATACENTER": "west"}
    with (
        lab.host(ready, name="server", resolv_conf=upstream.resolv_conf) as server,
        lab.host(ready, name="client", resolv_conf=upstream.resolv_conf) as client,
    ):
        text = standalone_snippet(plan, work, family, SERVER)
        assert set_up(server, text).returncode != 0, "Consul does not start without its key"
        assert f"{KEY_FILE} is missing or empty" in server.output("journalctl -u consul")
        for host in (server, client):
            host.put(KEY_FILE, KEY, mode=0o600)
        done = set_up(server, text)
        assert done.returncode == 0, done.output
        wait_for_consul(server)
        server.run("consul kv put kept yes")

        put_into_cloud(client, server.address())
        done = set_up(client, standalone_snippet(plan, work, family, joining | {"GOSSIP_KEY_FILE": KEY_FILE}))
        assert done.returncode == 0, done.output
        client.wait_until(f"getent hosts consul.service.consul | grep -q '^{server.address()} '", 30)
        fetch = "curl -s -m 2 http://169.254.169.254/"
        assert client.run(fetch, check=False).returncode == 0
        assert client.run(fetch, user="consul", check=False).returncode == 28

        # A DHCP client writes the file anew.
        server.put("/root/resolv.conf", upstream.resolv_conf)
        server.run("cat /root/resolv.conf >/etc/resolv.conf")
        server.wait_until(f"head -n 1 /etc/resolv.conf | grep -qx 'nameserver {ADDRESS}'", 10)
        before = identity(server)
        server.run("systemctl disable docker; rm /etc/systemd/system/docker.service")
        installer.install(server)
        assert_taken_over(server, before, warning="warn docker")
