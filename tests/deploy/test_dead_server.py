"""Scenario: one of three servers is dead. The tests run in this order.

The newer package of Consul has the tests' one program, and restarts the agent as HashiCorp's package does.
"""

import shlex

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed.consul import package_tree
from consul_docker_host.testbed.consul_binary import VERSION, consul_binary
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.lab import power_on, shut_down
from consul_docker_host.testbed.speed import scaled
from tests.deploy.kit import fleet_of, pids, waves
from tests.install import compose_kit
from tests.support.containers.application import load_application, ready_with_ssh
from tests.support.inventory import write_group_data
from tests.support.observing import agent_value
from tests.support.packages import NAME, Installer, built_package

pytestmark = [pytest.mark.long, pytest.mark.sequence, pytest.mark.timeout(1200)]

LIVING = "server-a,server-b"
SHOP = "services: {web: {image: app, ports: ['8000:80'], environment: {SERVICE_NAME: shop, RELEASE: '%s'}}}"
NO_QUORUM = "would cost the cluster its quorum: only 2 of 3 servers are healthy voters"


@pytest.fixture(scope="module")
def fleet(lab, tmp_path_factory):
    image = ready_with_ssh(lab, Installer(package=built_package(Family.DEB), family=Family.DEB))
    with fleet_of(lab, tmp_path_factory.mktemp("dead"), *((f"server-{each}", image) for each in "abc")) as running:
        for host in running.hosts:
            load_application(host)
        build(running, "1.0.0")
        write(running, running.hosts)
        task(running, "deploy")
        lose_last_server(running)
        yield running


@pytest.fixture(scope="module")
def newer_consul(fleet):
    tree = package_tree(fleet.folder / "consul", consul_binary(), f"{VERSION}.1")
    postinst = tree / "DEBIAN/postinst"
    postinst.write_text(postinst.read_text().replace("exit 0", "systemctl try-restart consul"))
    package = fleet.folder / f"consul_{VERSION}.1_all.deb"
    run(["dpkg-deb", "--root-owner-group", "-Znone", "--build", str(tree), str(package)])
    return str(package)


def build(fleet, version):
    compose_kit.write_files(fleet.folder, {"shop/compose.yaml": SHOP % version})
    compose_kit.build(fleet.folder, version, ["shop"])


def write(fleet, hosts, **data):
    data |= {"ssh_user": "root", "ssh_key": str(fleet.folder / "key"), "ssh_strict_host_key_checking": "accept-new"}
    data |= {"ssh_known_hosts_file": str(fleet.folder / "known_hosts"), "cdh_patience": round(scaled(90))}
    write_group_data(fleet.folder, {"cdh_role": "server", "cdh_secure_cluster": True, "cdh_protect": True, **data})
    servers = [(host.name, {"ssh_hostname": fleet.addresses[host.name]}) for host in hosts]
    (fleet.folder / "fleet.py").write_text(f"servers = {servers!r}\n")


def task(fleet, *words, code=0):
    done = fleet.inv(*words)
    print(f"$ cdh {shlex.join(words)}\n{done.output}")
    assert done.returncode == code, done.output
    return done


def follow(fleet, result):
    """Run the command with which a task has ended."""
    _program, name, _option, _inventory, *options = shlex.split(result.stdout.rpartition("run: ")[2])
    return task(fleet, name, *options)


def autopilot(fleet, report):
    return agent_value(fleet.server.output, "api", f"operator/autopilot/{report}") or {}


def lose_last_server(fleet):
    shut_down(fleet.hosts[2])
    fleet.server.wait_until(lambda: autopilot(fleet, "state").get("Healthy") is False, 90, what="a server is missed")


def consuls(fleet):
    return [(pids(host)["consul"], host.output("dpkg-query --show consul")) for host in fleet.hosts[:2]]


def releases(fleet):
    return [host.output(["docker", "exec", "shop-web-1", "sh", "-c", "echo $RELEASE"]) for host in fleet.hosts[:2]]


@pytest.mark.parametrize(("listed", "options"), [(3, ["--limit", LIVING]), (2, ["--dry"])])
def test_a_new_consul_is_refused_whatever_leaves_the_dead_server_out(fleet, newer_consul, listed, options):
    assert autopilot(fleet, "health")["Healthy"] is False
    before = consuls(fleet)
    write(fleet, fleet.hosts[:listed], cdh_consul=newer_consul)
    refused = task(fleet, "deploy", *options, code=1)
    assert f"{NO_QUORUM} (missing: {fleet.addresses['server-c']}:8300)" in refused.stdout
    assert (waves(refused), consuls(fleet)) == ([], before)


@pytest.mark.parametrize(("name", "release"), [("deploy", "1.1.0"), ("deploy.rollback", "1.0.0")])
def test_a_release_and_its_rollback_stop_with_a_true_plan_and_a_command_that_works(fleet, name, release):
    before = consuls(fleet)
    write(fleet, fleet.hosts)
    build(fleet, "1.1.0")
    refused = task(fleet, name, code=1)
    assert [text for text in ("to form a cluster", "last serving", "client") if text in refused.stdout] == []
    assert refused.stdout.endswith(f" --limit {LIVING}\n")
    done = follow(fleet, refused)
    assert "--limit has left out server-c" in done.stdout
    assert (releases(fleet), consuls(fleet)) == ([release] * 2, before)


def test_consul_is_upgraded_once_the_server_is_back(fleet, newer_consul):
    power_on(fleet.hosts[2])
    # A warning exits with 1, and these hosts have no upstream DNS server.
    fleet.hosts[2].wait_until(f"{NAME} check; [ $? -le 1 ]", 180)
    before = dict(consuls(fleet))
    build(fleet, "1.2.0")
    write(fleet, fleet.hosts, cdh_consul=newer_consul)
    assert sorted(waves(task(fleet, "deploy"))) == [host.name for host in fleet.hosts]
    assert [(pid in before, f"{VERSION}.1" in version) for pid, version in consuls(fleet)] == [(False, True)] * 2


def test_a_new_setting_of_consul_is_refused_once_the_server_is_dead_again(fleet):
    lose_last_server(fleet)
    write(fleet, fleet.hosts[:2], cdh_consul_access="read")
    assert NO_QUORUM in task(fleet, "deploy", code=1).stdout
