"""A new host admits no other agent, and an upgrade divides no cluster whose gossip is open."""

import json
from contextlib import ExitStack

import pytest

from consul_docker_host.snippets.standalone import standalone_snippet
from tests.install.release_kit import SETTINGS, install_release, wait_for_upgrade
from tests.install.test_standalone import set_up
from tests.support import members
from tests.support.cluster import links, pid
from tests.support.packages import ADDRESS, FORMER_SERVER_SETTINGS, NAME
from tests.unit.kit import copy_checkout, plan_of

pytestmark = [pytest.mark.long, pytest.mark.family("deb"), pytest.mark.runs_on("debian-13"), pytest.mark.timeout(900)]
API = f"curl --silent --fail --max-time 2 http://{ADDRESS}:8500/v1"
IDLE = f'[ -z "$(systemctl list-jobs --no-legend)" ] && ! systemctl --quiet is-active {NAME}-restart.service'


@pytest.fixture
def hosts(lab, ready, upstream):
    """Give three hosts that have Consul's package, and not ours."""
    with ExitStack() as stack:
        names = ("gossip-a", "gossip-b", "gossip-c")
        yield [stack.enter_context(lab.host(ready, name=name, resolv_conf=upstream.resolv_conf)) for name in names]


def alive(host):
    host.wait_until(f"{IDLE} && {API}/agent/members", 120)
    return {each["Name"] for each in json.loads(host.output(f"{API}/agent/members")) if each["Status"] == 1}


def admits(host, other):
    """Return whether a stock Consul on the other host can join this one."""
    alive(host)
    agent = f"consul agent -data-dir=$(mktemp -d) -node=stock -bind={other.address()} -retry-join={host.address()}"
    log = other.run(f"timeout 8 {agent} -retry-max=2 -retry-interval=1s", check=False).output
    is_admitted = "Join cluster completed" in log
    assert is_admitted or "failed to join" in log.lower(), log
    assert ('"stock"' in host.output(f"{API}/agent/members")) == is_admitted
    return is_admitted


def test_a_new_host_admits_nobody_until_init_join_or_the_setting(hosts, installer):
    first, second, stock = hosts
    for host in (first, second):
        installer.install(host)
    assert not admits(first, stock)

    first.put(SETTINGS, FORMER_SERVER_SETTINGS)
    first.run([NAME, "apply"], seconds=120)
    assert not admits(first, stock)
    assert first.output("ss -Hltn '( sport = 8300 or sport = 8302 )'") == ""
    found = links(first)["joined"]
    assert (found["state"], "OPEN_GOSSIP=yes" in found["remedy"]) == ("broken", True)

    first.run([NAME, "unset", "ROLE", "BOOTSTRAP_EXPECT"], seconds=120)
    members.init(first)
    members.join(second, members.token(first))
    assert members.as_root(first, "consul members").stdout.count(" alive ") == 2

    second.run([NAME, "leave", "--yes"], seconds=members.SECONDS)
    assert not admits(second, stock)
    second.run([NAME, "set", "OPEN_GOSSIP=yes"], seconds=120)
    assert admits(second, stock)


def test_a_standalone_host_admits_nobody_also_after_its_upgrade_to_the_package(hosts, installer, tmp_path):
    host, stock, _ = hosts
    work = copy_checkout(tmp_path / "checkout")
    done = set_up(host, standalone_snippet(plan_of(work, "[registrator]\nenabled = false\n"), work, "deb"))
    assert done.returncode == 0, done.output
    assert not admits(host, stock)

    host.run("""printf 'encrypt = "%s"\\n' "$(consul keygen)" >/etc/consul.d/key.hcl; systemctl restart consul""")
    host.wait_until(f"ss -Hltn src {host.address()}:8301 | grep -q .", 30, what="an agent with a key listens")
    host.run("systemctl stop consul; rm -r /etc/consul.d/key.hcl /opt/consul/serf; systemctl start consul")
    installer.install(host)
    assert not admits(host, stock)


def test_an_upgrade_keeps_an_open_cluster_and_closes_a_host_that_is_alone(hosts, installer, distribution):
    server, client, alone = hosts
    for host in hosts:
        install_release(host, "0.8.0", distribution.family)
    installer.become_server(server)
    # Nothing but Consul's data says that this client has a cluster.
    alive(client)
    server.run([NAME, "consul", "join", f"{client.address()}:8301"])
    client.wait_until("consul kv put site/motto kept", 60)
    before = pid(server), pid(client)

    for host in hosts:
        installer.install(host)
        assert alive(server) == {server.name, client.name}
    wait_for_upgrade(server)
    assert alive(client) == {server.name, client.name}
    assert (pid(server), pid(client)) == before
    for host in (server, client):
        warnings = [each["remedy"] for each in members.findings(host) if "gossip" in each["text"]]
        assert ["set OPEN_GOSSIP=yes" in remedy for remedy in warnings] == [True]
        assert links(host)["joined"]["state"] == "ok"
    alive(alone)
    joined = server.run([NAME, "consul", "join", f"{alone.address()}:8301"], check=False)
    assert "failed to join" in joined.output.lower()
    assert alive(alone) == {alone.name}

    server.run([NAME, "set", "OPEN_GOSSIP=yes"], seconds=120)
    assert not [each for each in members.findings(server) if "gossip" in each["text"]]
    assert "as OPEN_GOSSIP=yes allows" in links(server)["joined"]["text"]
    assert client.output("consul kv get site/motto") == "kept"
