"""Attackers: a neighbour that has a route to the address, and a container that lets Consul fetch for it."""

import json
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.speed import scaled
from tests.attack.conftest import RESOLV_CONF
from tests.support.packages import ADDRESS, NAME, wait_for_consul
from tests.support.programs.cloud import METADATA, put_into_cloud

NEIGHBOUR = f"""
ip netns add neighbour
ip link add uplink0 type veth peer name eth0 netns neighbour
ip address add 10.99.0.1/24 dev uplink0
ip link set uplink0 up
ip -n neighbour link set lo up
ip -n neighbour address add 10.99.0.2/24 dev eth0
ip -n neighbour link set eth0 up
ip -n neighbour route add {ADDRESS}/32 via 10.99.0.1
"""
# It asks dnsmasq for its version every 2 ms, and prints the seconds from the first answer to the last one.
PROBE = f"""
import socket, sys, time
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.connect(("{ADDRESS}", 53))
link.settimeout(0.002)
question = bytes.fromhex("123401000001000000000000") + b"\\x07version\\x04bind\\x00" + bytes.fromhex("00100003")
print("ready", flush=True)
answers, end = [], time.monotonic() + float(sys.argv[1])
while time.monotonic() < end:
    try:
        link.send(question)
        link.recv(4096)
        answers.append(time.monotonic())
    except (TimeoutError, ConnectionRefusedError):
        pass
closed = time.monotonic() - (answers[-1] if answers else 0)
print(len(answers), answers[-1] - answers[0] if answers else 0.0, closed)
"""
# It asks a server for its leader in the protocol of agents, which also brings the gossip key.
SPEAK = """
import socket, sys
link = socket.create_connection((sys.argv[1], 8300), timeout=2)
link.settimeout(2)
link.send(b"\\0\\x82\\xadServiceMethod\\xadStatus.Leader\\xa3Seq\\x01\\x80")
print(link.recv(4096))
"""
METHODS: dict[str, dict[str, object]] = {
    "token": {"Method": "PUT", "Header": {"X-aws-ec2-metadata-token-ttl-seconds": ["60"]}},
    "credentials": {"Header": {"X-aws-ec2-metadata-token": ["token"]}},
}


def test_a_neighbour_gets_an_answer_only_while_the_rules_are_flushed(server: Host) -> None:
    server.run(f"set -e\n{NEIGHBOUR}")
    server.put("/root/probe.py", PROBE)
    probe = "ip netns exec neighbour python3 /root/probe.py 3"
    _, count, _, _ = server.output(f"{probe}").split()
    assert count == "0"

    # The rules go while it asks.
    output = server.output(f"(sleep 1; nft flush ruleset) & {probe}; wait")

    _, count, seconds, closed = output.split()
    print(f"open for {float(seconds) * 1000:.0f} ms after a flush ({count} answers)")
    assert float(closed) > 0.5, "it is closed again"
    assert "restored" in server.output("journalctl --no-pager -u consul-docker-host-watch -o cat")
    server.run("/usr/lib/consul-docker-host/guard check")


def test_a_container_does_not_speak_as_an_agent_to_the_server(server: Host, app: str) -> None:
    server.put("/root/speak.py", SPEAK)
    speak = f"python3 /root/speak.py {server.address()}"
    assert ":8300" in server.output(speak)
    refused = server.run(f"{app} {speak}", check=False)
    assert (refused.returncode, "timed out" in refused.output) == (1, True)


# The agent that lives as long as a command of root's, such as `consul-docker-host consul snapshot save`.
ROOTS_AGENT = """
import sys, time
sys.path.insert(0, "/usr/lib/consul-docker-host")
from host_program.consul import admin_agent
from host_program.settings import load_host
with admin_agent.running(load_host("")):
    open("/root/running", "w").close()
    time.sleep(120)
"""


def test_a_container_joins_no_cluster_by_the_agent_of_roots_command(server: Host, app: str) -> None:
    """That agent has a port of its own, which the guard does not know."""
    server.put("/root/agent.py", ROOTS_AGENT)
    server.run("systemd-run --unit=roots-agent python3 /root/agent.py")
    try:
        server.wait_until("test -e /root/running", 30)
        port = json.loads(server.file(f"/run/{NAME}/root-agent-1/agent.json").text)["ports"]["serf_lan"]
        agent = "consul agent -node=evil -bind=172.17.0.2 -data-dir=/var/tmp/evil"
        server.run(f"systemd-run --unit=evil {app} {agent} -retry-join={server.address()}:{port}")
        server.wait_until("journalctl -u evil | grep -q 'Join cluster completed'", 20)
        time.sleep(scaled(3))
        assert "evil" not in server.output("consul members")
    finally:
        server.run("systemctl stop evil roots-agent; rm -rf /root/running /var/tmp/evil")


def fetched(server: Host, app: str) -> dict[str, str]:
    """Return what checks answer that a container registers, with the method and the headers that the service wants."""
    texts: dict[str, str] = {}
    for name, request in METHODS.items():
        check: dict[str, object] = {
            "ID": name,
            "Name": name,
            "HTTP": "http://169.254.169.254/latest/api/x",
            "Interval": "1s",
            "Timeout": "1s",
        }
        server.put("/root/check.json", json.dumps(check | request))
        api = f"{app} curl -sf http://{ADDRESS}:8500/v1/agent"
        server.run(f"{api}/check/register -X PUT -d @/root/check.json")
        end = time.monotonic() + scaled(15)
        while not texts.get(name) and time.monotonic() < end:
            texts[name] = json.loads(server.output(f"{api}/checks"))[name]["Output"]
        server.run(f"{api}/check/deregister/{name} -X PUT")
    return texts


def test_a_check_of_a_container_brings_no_credentials_of_the_cloud(server: Host, app: str) -> None:
    server.put("/root/metadata.py", METADATA.read_bytes())
    server.run("ip address add 169.254.169.254/32 dev lo && systemd-run --unit=metadata python3 /root/metadata.py")
    server.wait_until("curl -s http://169.254.169.254/", 10)
    try:
        texts = fetched(server, app)
        assert "token" not in texts["token"].partition("Output:")[2]
        assert "Output: credentials" not in texts["credentials"]

        # The service is there, and a Consul that the administrator's own files send to the cloud reaches it.
        server.put("/etc/consul.d/cloud.json", '{"retry_join": ["provider=aws tag_key=none region=eu-1"]}')
        server.run("/usr/lib/consul-docker-host/guard heal")
        texts = fetched(server, app)
        assert "Output: token" in texts["token"]
    finally:
        server.run("rm -f /etc/consul.d/cloud.json; /usr/lib/consul-docker-host/guard heal")
        server.run("systemctl stop metadata; ip address delete 169.254.169.254/32 dev lo")


# It keeps connections open without a question, and prints how many it got.
HOLD = f"""
import socket, time
links = []
for _ in range(24):
    link = socket.socket()
    link.settimeout(0.2)
    try:
        link.connect(("{ADDRESS}", 53))
        links.append(link)
    except TimeoutError:
        pass
print(len(links), flush=True)
time.sleep(60)
"""
ASK_BY_TCP = f"dig +tcp +time=2 +tries=1 +short consul.service.consul @{ADDRESS} | grep -q '^[0-9]'"


@contextmanager
def held(server: Host, app: str, script: str, *, seconds: float = 15) -> Iterator[int]:
    """Let the container hold connections until the block ends, and give how many it has."""
    server.put("/root/hold.py", script)
    server.run(f"systemd-run --unit=hold sh -c '{app} python3 -u /root/hold.py >/root/held'")
    try:
        server.wait_until("[ -s /root/held ]", seconds)
        yield int(server.output("cat /root/held"))
    finally:
        server.run("systemctl stop hold; rm -f /root/held")


def test_a_container_that_keeps_connections_open_leaves_room_for_others(server: Host, app: str) -> None:
    """Dnsmasq serves 20 at a time, each for minutes."""
    with held(server, app, HOLD) as count:
        assert 0 < count < 20
        server.run(ASK_BY_TCP)


def test_a_container_with_many_addresses_leaves_connections_to_the_host(server: Host, app: str) -> None:
    addresses = [f"172.17.9.{number}" for number in range(1, 7)]
    server.run("; ".join(f"ip -n app address add {address}/16 dev eth0" for address in addresses))
    hold = HOLD.replace("range(24)", f"{addresses} * 6").replace("for _ in", "for address in")
    hold = hold.replace("    try:\n", "    link.bind((address, 0))\n    try:\n")
    try:
        with held(server, app, hold, seconds=30) as count:
            assert 6 < count < 20
            server.run(ASK_BY_TCP)
    finally:
        server.run("; ".join(f"ip -n app address delete {address}/16 dev eth0" for address in addresses))


# What Registrator makes of an image's variables SERVICE_CHECK_HTTP=@127.0.0.1:8500/v1/kv/taken and ..._METHOD=PUT.
CHECK = """{"ID": "image", "Name": "image", "Check": {"Interval": "1s", "Timeout": "1s", "Method": "PUT",
"HTTP": "http://127.0.0.1:8500/v1/kv/taken"}}"""


def test_an_image_changes_nothing_where_its_container_may_not(server: Host) -> None:
    server.put("/root/image.json", CHECK)
    settings = f"/etc/default/{NAME}"
    api = "http://127.0.0.1:8500/v1"
    register = f"curl -sf -X PUT -d @/root/image.json {api}/agent/service/register"
    taken = f"curl -sf {api}/kv/taken"
    server.run(register)
    server.wait_until(taken, 15, what="the check writes, as its container may")
    try:
        server.run(f"echo CONSUL_ACCESS=read >>{settings}; {NAME} apply")
        wait_for_consul(server)
        server.wait_until(f"curl -sf -X DELETE {api}/kv/taken", 15, what="the cluster has a leader")
        server.run(register)
        server.wait_until(f"curl -s {api}/agent/checks | grep -q 'connection refused'", 15, what="the check has run")
        assert server.run(taken, check=False).returncode != 0
    finally:
        server.run(f"curl -s -X PUT {api}/agent/service/deregister/image; sed -i '$d' {settings}; {NAME} apply")
        wait_for_consul(server)


# The first request of whoever wants credentials, and what joins servers by the cloud's help.
ACCOUNT = "http://169.254.169.254/computeMetadata/v1/instance/service-accounts/default/token"
CLOUDS = {
    "amazon": (
        "-X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' http://169.254.169.254/latest/api/token",
        "provider=aws tag_key=consul tag_value=server",
    ),
    "google": (f"-H 'Metadata-Flavor: Google' {ACCOUNT}", "provider=gce tag_value=server"),
    "azure": (
        "-H 'Metadata: true' http://169.254.169.254/metadata/identity/oauth2/token",
        "provider=azure tag_name=consul tag_value=server subscription_id=site",
    ),
}
SETTINGS = f"/etc/default/{NAME}"
# After a restart, a client would join the members that it remembers.
REJOIN = "systemctl stop consul && systemctl start consul"


@pytest.fixture(scope="module")
def client(lab: Lab, settled: str, server: Host) -> Iterator[Host]:
    """Give a host in the clouds, which name the server to whoever has the credentials; Consul is real."""
    files = {SETTINGS: b"RETRY_JOIN=192.0.2.1\nOPEN_GOSSIP=yes\n"}
    with lab.host(settled, name="client", resolv_conf=RESOLV_CONF, files=files) as host:
        put_into_cloud(host, server.address())
        yield host


@pytest.mark.parametrize("cloud", CLOUDS)
def test_a_consul_that_joins_with_the_clouds_help_gets_no_credentials(client: Host, server: Host, cloud: str) -> None:
    request, words = CLOUDS[cloud]
    fetch = f"curl -s -m 2 {request}"
    client.put(SETTINGS, "RETRY_JOIN=192.0.2.1\nOPEN_GOSSIP=yes\n")
    client.run([NAME, "apply"])
    client.run(REJOIN)
    server.wait_until("! consul members | grep '^client .* alive '", 20, what="the client has left")
    assert "token" in client.output(fetch)
    assert client.run(fetch, check=False, user="consul").stdout == "", "Consul needs no cloud for an address"

    client.put(SETTINGS, f'RETRY_JOIN="{words}"\nOPEN_GOSSIP=yes\n')
    client.run([NAME, "apply"])

    server.wait_until("consul members | grep '^client .* alive '", 20, what="the client has joined")
    assert client.run(fetch, check=False, user="consul").stdout == "", "root has asked the cloud in its place"
    # Neither what containers may ask nor what Consul's user may read has the token.
    for place in (f"curl -s http://{ADDRESS}:8500/v1/agent/self", f"cat /run/{NAME}/*.d/*", "journalctl -u consul"):
        assert "token-of-" not in client.output(place)


def test_a_consul_that_found_no_server_asks_the_cloud_itself(client: Host, server: Host) -> None:
    request, words = CLOUDS["amazon"]
    client.put(SETTINGS, f'RETRY_JOIN="{words}"\nOPEN_GOSSIP=yes\n')
    client.run([NAME, "apply"])
    server.wait_until("consul members | grep '^client .* alive '", 20, what="the client has joined")
    client.run("systemctl stop consul")
    server.wait_until("consul members | grep '^client .* left '", 20, what="the client has left")
    client.run("systemctl start consul")
    server.wait_until("consul members | grep '^client .* alive '", 20, what="the client has joined again")

    client.run(f"ip address delete 169.254.169.254/32 dev lo; {REJOIN}")
    assert "provider=aws" in client.output("cat /run/consul-docker-host/consul.d/join.json")
    client.run("ip address add 169.254.169.254/32 dev lo")
    server.wait_until("consul members | grep '^client .* alive '", 60, what="the client has joined without root")
    assert client.run(f"curl -s -m 2 {request}", user="consul").stdout == "token"
