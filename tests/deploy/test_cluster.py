"""Scenario: an inventory of deploy.init makes three servers and a client a secure cluster, over sudo, in this order."""

import itertools
import json
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed.consul import package_tree
from consul_docker_host.testbed.consul_binary import VERSION, consul_binary
from pyinfra_deploy.clusters.lock import KEY
from pyinfra_deploy.facts import APPLIED, SETTINGS_FILE
from tests.deploy.kit import USER, changes, fleet_of, pids, pyinfra, ready_ssh_image, trouble, waves
from tests.support.cluster import API
from tests.support.members import DIRECTORY, as_root, voters
from tests.support.packages import DIG, NAME

pytestmark = pytest.mark.sequence

SERVERS = {"server-a", "server-b", "server-c"}
TOKEN_BEGINS = "CDH1-"  # noqa: S105 - no secret
REINSTALL = f"""
systemctl kill --signal=KILL consul; systemctl stop consul
dpkg --purge {NAME}
rm -rf /etc/{NAME} /opt/consul/*
"""


@pytest.fixture(scope="module")
def fleet(lab, tmp_path_factory):
    image = ready_ssh_image(lab, "debian-13")
    images = ((name, image) for name in (*sorted(SERVERS), "client"))
    with fleet_of(lab, tmp_path_factory.mktemp("cluster"), *images) as running:
        # Of this inventory only group_data/ stays, with the options of ssh.
        running.write({"cdh_join": []}).unlink()
        *servers, client = running.addresses.values()
        running.inv(
            "deploy.init", f"--servers={','.join(servers)}", f"--clients={client}", f"--user={USER}", check=True
        )
        # These hosts have no Docker, and no repository with it; test_bare.py covers the key.
        with (running.folder / "fleet.py").open("a") as inventory:
            inventory.write('servers[1]["cdh_install_missing"] = clients[1]["cdh_install_missing"] = False\n')
            # A new cluster is secure without this key too.
            inventory.write('del servers[1]["cdh_secure_cluster"], clients[1]["cdh_secure_cluster"]\n')
        yield running


def add_data(fleet, **data):
    with (fleet.folder / "group_data/all.py").open("a") as file:
        file.writelines(f"{key} = {value!r}\n" for key, value in data.items())


def deploy(fleet, *options):
    """Deploy, and return the names of the hosts of each wave."""
    result = fleet.inv("deploy", *options)
    assert result.returncode == 0, result.output
    assert not re.search(f"{TOKEN_BEGINS}|without the lock|could not be", result.output), result.output
    names = {address: name for name, address in fleet.addresses.items()}
    return [names[address] for address in waves(result)]


def test_a_dry_run_names_the_first_server_and_nothing_else_starts_a_cluster(fleet):
    first, second, *_ = fleet.addresses.values()
    planned = [each["differences"][-1] for each in fleet.report("deploy", "--dry")["hosts"]]
    assert planned == [
        f"cluster: none -> {to}" for to in ("first server of a new cluster", "server", "server", "client")
    ]
    limited = fleet.report("deploy", f"--limit={first}")
    assert limited["hosts"][0]["reason"].endswith(f"no cluster is started, because --limit leaves out server {second}")
    assert not fleet.server.file(f"/usr/bin/{NAME}").exists


def test_one_deploy_makes_a_secure_cluster_and_keeps_no_secret(fleet):
    assert deploy(fleet) == [host.name for host in fleet.hosts]
    (client,) = fleet.clients
    assert voters(fleet.server) == SERVERS
    assert sorted(client.output(f"{DIG} consul.service.consul").split()) == sorted(h.address() for h in fleet.servers)
    assert client.output(f"curl -s -X PUT -d 1 {API}/kv/article") == "true"
    # A server answers for a stale snapshot itself. If one is forwarded with TLS, a reset can overtake the refusal.
    for host, path in ((fleet.server, "snapshot?stale"), (client, "acl/tokens"), (client, "operator/keyring")):
        assert host.output(f"curl -s -o /dev/null -w '%{{http_code}}' {API}/{path}") == "403", (host.name, path)
    assert fleet.server.output(f"{NAME} token --list").splitlines()[1:] == []
    kept = {path.name for path in fleet.folder.rglob("*") if path.is_file()}
    assert kept == {".gitignore", "fleet.py", "all.py", "key", "key.pub", "known_hosts"}
    for host in fleet.hosts:
        # sudo logs every command line.
        journal = host.output("journalctl --no-pager --all")
        assert "enter.sh" in journal
        assert not re.search(rf"{TOKEN_BEGINS}\w+-\w", journal)
        assert "BEGIN deploy" not in host.file(SETTINGS_FILE).text


def test_a_second_deploy_changes_nothing(fleet):
    before = [pids(host) for host in fleet.hosts]
    assert changes(fleet, "deploy") == [[]] * 4
    status = fleet.report("deploy.status")
    seen = [(each["role"], each["joined"], each["drift"]) for each in status["hosts"]]
    assert seen == [("server", True, [])] * 3 + [("client", True, [])]
    # pyinfra's own command does not ask the other hosts which cluster they have.
    add_data(fleet, cdh_secure_cluster=True)
    planned = re.findall(r'"hosts_with_change": (\[[^]]*\])', pyinfra(fleet, "--dry", "--json"))
    assert set(planned) == {"[]"}
    assert [pids(host) for host in fleet.hosts] == before


def test_two_operators_do_not_deploy_at_once_and_a_server_holds_the_lock_for_a_client(fleet):
    (client,) = fleet.clients
    # A deploy that has nothing to change takes no lock, so the host must apply its settings again.
    client.run(["rm", APPLIED])
    with ThreadPoolExecutor(max_workers=2) as pool:
        results = list(pool.map(lambda _: fleet.inv("deploy", "--limit=clients"), range(2)))
    assert sorted(result.returncode == 0 for result in results) == [False, True], [each.output for each in results]
    second = next(each for each in results if each.returncode)
    assert re.search(r"another deploy is running: \S+@\S+ since [\d-]+ [\d:]+ UTC \(deploy\)", second.output)
    assert f"consul kv delete {KEY}" in second.output
    assert "No key exists" in as_root(fleet.server, f"consul kv get {KEY}", check=False).output
    header = f"sed 's/^/X-Consul-Token: /' /etc/{NAME}/cluster/management.token"
    assert json.loads(fleet.server.output(f"{header} | curl -sf --header @- {API}/session/list")) == []


def test_a_rotation_stops_for_a_silent_host_and_is_resumed(fleet):
    (client,) = fleet.clients

    def secrets():
        return {host.output(f"cat {DIRECTORY}/gossip.key {DIRECTORY}/agent.token") for host in fleet.hosts}

    before, running = secrets(), [pids(host) for host in fleet.hosts]
    expelled = fleet.inv("deploy.rotate", "--expel=client")
    assert f"remove {client.address()} from the inventory" in expelled.output
    client.run("systemctl stop ssh.socket; systemctl stop ssh", check=False)
    silent = fleet.inv("deploy.rotate")
    client.run("systemctl start ssh")
    assert (silent.returncode, secrets()) == (1, before)
    assert f"{client.address()}: does not answer" in silent.output
    fleet.servers[1].run([NAME, "rotate"], seconds=120)
    result = fleet.inv("deploy.rotate")
    print(result.output)
    assert result.returncode == 0, result.output
    assert "saved and verified" in result.output
    assert not re.search(f"{TOKEN_BEGINS}|without the lock|could not be|unhealthy", result.output), result.output
    assert len(secrets()) == 1
    assert secrets() != before
    assert [pids(host) for host in fleet.hosts] == running
    assert fleet.server.output(f"{NAME} token --list").splitlines()[1:] == []
    assert changes(fleet, "deploy") == [[]] * 4


def downtime(host):
    """Return when the agent last stopped and when it was back; the hosts share a clock."""
    show = "systemctl show consul --value --property"
    return tuple(int(host.output(f"{show} Active{event}TimestampMonotonic")) for event in ("Exit", "Enter"))


def running_program(host):
    """Return the agent's file; in a container, root lacks the capability to read that."""
    return host.run(["readlink", f"/proc/{pids(host)['consul']}/exe"], user="consul").stdout.strip()


def test_a_new_version_of_consul_restarts_one_server_at_a_time_and_then_the_client(fleet, tmp_path):
    version = f"{VERSION}.1"
    package = tmp_path / f"consul_{version}-1_any.deb"
    tree = package_tree(tmp_path / "tree", consul_binary(), version)
    run(["dpkg-deb", "--root-owner-group", "-Znone", "--build", str(tree), str(package)])
    add_data(fleet, cdh_consul=str(package))
    begin = max(downtime(host)[1] for host in fleet.hosts)
    order = deploy(fleet)
    assert (set(order[:3]), order[3:]) == (SERVERS, ["client"])
    times = {host.name: downtime(host) for host in fleet.hosts}
    moments = [begin, *itertools.chain.from_iterable(times[name] for name in order)]
    assert moments == sorted(moments), times
    for host in fleet.hosts:
        assert host.output("dpkg-query -W -f '${Version}' consul") == f"{version}-1"
        assert running_program(host) == "/usr/bin/consul"
    assert voters(fleet.server) == SERVERS


def test_an_agent_whose_program_was_replaced_without_a_restart_is_restarted(fleet):
    host = fleet.servers[1]
    host.run("cp /usr/bin/consul /usr/bin/consul.new && mv /usr/bin/consul.new /usr/bin/consul")
    report = fleet.report("deploy")
    assert report["ok"], trouble(report)
    restart = ["consul needs a restart: its program was replaced"]
    assert [each["differences"] for each in report["hosts"]] == [[], restart, [], []]
    assert running_program(host) == "/usr/bin/consul"


def test_a_reinstalled_first_server_joins(fleet):
    first, second, _ = fleet.servers
    first.run(REINSTALL)
    assert deploy(fleet, f"--limit={first.address()}") == [first.name]
    assert first.file(f"{DIRECTORY}/ca.pem").text == second.file(f"{DIRECTORY}/ca.pem").text
    second.wait_until(lambda: voters(second) == SERVERS, 60, what="every server votes")
    assert first.output(f"curl -sf {API}/kv/article?raw") == "1"


@pytest.mark.long
def test_a_host_with_the_data_of_another_cluster_is_refused_by_its_own_command(fleet):
    (client,) = fleet.clients
    client.run(f"{REINSTALL}\ninstall -d -o consul -g consul /opt/consul/raft")
    (refused,) = fleet.report("deploy", "--limit=clients")["hosts"]
    assert (refused["state"], refused["step"]) == ("failed", "Join the cluster")
    assert "/opt/consul has the data of another cluster, and this host is unchanged" in refused["reason"]
    assert fleet.server.output(f"{NAME} token --list").splitlines()[1:] == []


def test_a_removal_works_under_the_acls(fleet):
    result = fleet.inv("deploy.remove", "--allow=consul:quorum-lost")
    assert result.returncode == 0, result.output
    assert "without the lock" not in result.output
    assert [host.name for host in fleet.hosts if host.file(f"/usr/bin/{NAME}").exists] == []
