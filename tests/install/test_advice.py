"""Scenario: a fault is gone once somebody does what `check`, `plan`, `services` or `join` prints, as written."""

import time
from dataclasses import dataclass

import pytest

from tests.install import advice_faults, advice_faults_client, advice_faults_consul
from tests.install.advice_kit import (
    ADD_LINK,
    DAEMON,
    NO_LINK,
    RESTART_DOCKER,
    RUN,
    SECONDS,
    UNITS,
    advised_host,
    command_in,
    drop_in,
    follow,
    wait_for,
)
from tests.support import members
from tests.support.packages import ADDRESS, DIG, NAME, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13")]
CHECKS = advice_faults.FAULTS | advice_faults_consul.FAULTS
# The options of a container that `services` complains of, its words, and the options that follow them.
CONTAINERS = {
    "no published port": ("--expose 80", "use --publish", "--publish 80"),
    "a port in a network": ("--expose 80", "or set SERVICE_NETWORK", "--expose 80 -e SERVICE_NETWORK=bridge"),
    "the host's network": ("--network host", "set SERVICE_PORTS", "--network host -e SERVICE_PORTS=80"),
    "an ignore that looks false": ("-p 80 -e SERVICE_IGNORE=false", "make it empty", "-p 80 -e SERVICE_IGNORE="),
    "a name that DNS refuses": ("-p 80 -e 'SERVICE_NAME=my web'", "set a SERVICE_NAME", "-p 80"),
    "the name of the servers": ("-p 80 -e SERVICE_NAME=consul", "set another SERVICE_NAME", "-p 80"),
    "a script": ("-p 80 -e SERVICE_CHECK_SCRIPT=true", "use a HEALTHCHECK", "-p 80 --health-cmd 'sleep 0'"),
    "a state without a check": (
        "-p 80 -e SERVICE_CHECK_STARTING=passing",
        "add one",
        "-p 80 -e SERVICE_CHECK_STARTING=passing --health-cmd 'sleep 0'",
    ),
    "a secret": ("-p 80 -e SERVICE_API_KEY=1", "use a label or SERVICE_META_*", "-p 80 -e SERVICE_META_API_KEY=1"),
}


@pytest.fixture(scope="module")
def host(lab, upstream, installer):
    with advised_host(lab, upstream, installer) as made:
        yield made


@pytest.mark.parametrize("name", CHECKS)
def test_the_remedy_of_check_works(host, upstream, name):
    follow(host, upstream, CHECKS[name])


def test_the_remedy_of_services_registers_the_containers_own_address(host):
    host.run(f"{NAME} set REGISTRATOR_OPTIONS=-ip-from-container; {RUN} -e SERVICE_NAME=web -p 80 app")
    host.run([NAME, "set", f"REGISTRATOR_OPTIONS={command_in(host.output([NAME, 'services']), r'; use (.+)')}"])
    address = host.output("docker inspect --format {{.NetworkSettings.IPAddress}} web")
    host.wait_until(f"{NAME} services | grep -F {address}:80 | grep registered", SECONDS)
    host.run(f"docker rm --force web; {NAME} unset REGISTRATOR_OPTIONS")


def test_the_remedy_of_services_registers_a_container_in_anothers_network(host):
    other = "docker run --detach --stop-timeout 0 --name other"
    inner = f"{RUN} --network container:other -e SERVICE_NAME=web app"
    host.run(f"{other} app sleep 600 && {inner}")
    name = command_in(host.output([NAME, "services"]), r"publish the port there, and name it there with (.+)")
    host.run(f"docker rm --force web other && {other} -p 80 -e {name.replace('<port>', '80')}=web app sleep 600")
    host.run(inner)
    host.wait_until("curl -sf web.service.consul:$(docker port other 80 | head -1 | cut -d: -f2) | grep web", SECONDS)
    host.run("docker rm --force web other")


def test_the_remedy_of_plan_lets_a_bridge_in(host):
    wait_for_consul(host)
    host.run(f"ip link add own0 type bridge && {ADD_LINK} && ip link set other0 master own0 && ip link set own0 up")
    host.run("ip netns add inside && ip link set other1 netns inside && ip -n inside link set other1 up")
    host.run("ip address add 10.99.0.1/24 dev own0 && ip -n inside address add 10.99.0.2/24 dev other1")
    host.run("ip -n inside route add default via 10.99.0.1")
    ask = f"ip netns exec inside {DIG} @{ADDRESS} consul.service.consul | grep -Fx {host.address()}"
    try:
        assert host.run(ask, check=False).returncode == 1
        host.run(command_in(host.output([NAME, "plan"]), r"own0 is not let in\n +-> (.+)"))
        host.wait_until(ask, SECONDS)
    finally:
        host.run(f"ip netns delete inside; ip link delete own0; {NO_LINK}; {NAME} unset BRIDGES")


@pytest.fixture
def docker_host(host):
    """Give the host, and remove the test's container afterwards."""
    wait_for_consul(host)
    yield host
    host.run("docker rm --force web")
    host.wait_until(f"! {NAME} services | grep -q web", SECONDS)


def services(host):
    return host.run([NAME, "services"], check=False).output


def wait_until_published(host, complaint):
    wait_for(host, services, lambda text: " registered " in text and complaint not in text)
    host.wait_until(f"{DIG} web.service.consul | grep -q '^[0-9]'", SECONDS)


@pytest.mark.parametrize("name", CONTAINERS)
def test_the_remedy_of_services_publishes_a_container(docker_host, name):
    wrong, remedy, right = CONTAINERS[name]
    docker_host.run(f"{RUN} -e SERVICE_NAME=web {wrong} app")
    assert remedy in services(docker_host)
    docker_host.run(f"docker rm --force web && {RUN} -e SERVICE_NAME=web --health-interval 1s {right} app")
    wait_until_published(docker_host, remedy)


def test_the_remedies_of_services_pass_labels_to_traefik(docker_host):
    run = f"docker rm --force web; {RUN} -e SERVICE_NAME=web -l traefik.http.routers.web.entrypoints=web"
    docker_host.run(f"{run} app")
    docker_host.run(command_in(services(docker_host), r"on any host: (.+)"))
    options = command_in(services(docker_host), r"or (--publish \S+)", ("PORT", "80"))
    docker_host.run(f"{run} {options} app")
    docker_host.run(f"{run} {options} -l {command_in(services(docker_host), r'add the label (.+)')} app")
    wait_until_published(docker_host, "web: ")
    docker_host.wait_until(f"curl -s {ADDRESS}:8500/v1/catalog/service/web | grep -qF routers.web.entrypoints", SECONDS)
    docker_host.run([NAME, "unset", "TAG_LABELS"])


def test_the_remedy_of_services_brings_back_a_container_that_has_ignored_a_stop(docker_host):
    docker_host.run(f"{RUN} -e SERVICE_NAME=web -p 80 app httpd -f")
    wait_until_published(docker_host, "web: ")
    docker_host.run("docker kill --signal TERM web")
    docker_host.wait_until(f"! {DIG} web.service.consul | grep -q .", SECONDS)
    assert "restart it" in services(docker_host)
    docker_host.run("docker restart web")
    wait_until_published(docker_host, "web: ")


def test_docker_bind_names_the_restart_that_works_with_live_restore(docker_host):
    docker_host.run(f"""echo '{{"live-restore": true}}' >{DAEMON}; systemctl reload docker; {RUN} -p 8080:80 app""")
    for action, address in (("on", docker_host.address()), ("off", "0.0.0.0")):  # noqa: S104 - nothing is bound
        printed = docker_host.output(f"systemctl reset-failed docker; {NAME} docker-bind {action}")
        docker_host.run(command_in(printed, r": ([^:]+)$"), seconds=120)
        assert docker_host.output("docker port web 80").splitlines()[0] == f"{address}:8080"
    docker_host.run(f"rm {DAEMON}; {RESTART_DOCKER}")


@pytest.mark.parametrize(("timeout", "drain"), [(5, 8), (60, 1)])
def test_the_drain_extends_dockers_timeout_and_never_shortens_it(docker_host, timeout, drain):
    """With the longer timeout, a command of the administrator's takes more time than the drain has asked for."""
    slow = ["ExecStop=", f'ExecStop=/bin/sh -c "/usr/lib/{NAME}/before-stop docker; sleep 13"'] * (timeout > drain)
    docker_host.run(f"{drop_in('docker', '60-own', f'TimeoutStopSec={timeout}', *slow)}; systemctl daemon-reload")
    docker_host.run(
        f"{NAME} set DRAIN_SECONDS={drain}; systemctl reset-failed docker; {RUN} -e SERVICE_NAME=web -p 80 app"
    )
    wait_until_published(docker_host, "web: ")
    begin = time.monotonic()
    result = docker_host.output("systemctl stop docker.socket docker; systemctl show --property=Result --value docker")
    seconds = time.monotonic() - begin
    docker_host.run(f"rm {UNITS}/docker.service.d/60-own.conf; systemctl daemon-reload; systemctl start docker")
    docker_host.run([NAME, "set", "DRAIN_SECONDS=0"])
    assert (result, seconds > drain) == ("success", True)


@pytest.fixture(scope="module")
def cluster(lab, upstream, installer):
    with advice_faults_client.advised_cluster(lab, upstream, installer) as made:
        yield made


@pytest.mark.parametrize("name", advice_faults_client.FAULTS)
def test_the_remedy_of_check_repairs_a_client(cluster, upstream, name):
    fault = advice_faults_client.FAULTS[name]
    known = advice_faults_client.known_of(cluster.server)
    follow(cluster.client, upstream, fault, known=known, seconds=advice_faults_client.SECONDS)


@dataclass
class Site:
    """The server of a cluster, a host that has been its first one, and a client's token from that time."""

    server: object
    newcomer: object
    outdated: str


@pytest.fixture(scope="module")
def replaced(lab, settled, upstream):
    with members.fresh_hosts(lab, settled, upstream, "former", "heir") as (former, heir):
        members.init(former)
        outdated = members.token(former)
        members.form([former, heir])
        former.run([NAME, "leave", "--yes"], seconds=members.SECONDS)
        yield Site(heir, former, outdated)


@pytest.fixture
def site(replaced):
    """Give the site, and take the newcomer out of the cluster afterwards."""
    yield replaced
    if replaced.newcomer.file(f"{members.DIRECTORY}/management.token").exists:
        replaced.server.wait_until(lambda: len(members.voters(replaced.server)) == 2, 60, what="the newcomer votes")
    replaced.newcomer.run(f"[ ! -d {members.DIRECTORY} ] || {NAME} leave --yes", seconds=members.SECONDS)
    replaced.newcomer.run([NAME, "unset", "RETRY_JOIN", "NODE_NAME"], seconds=members.SECONDS)


def refusal(host, token, text):
    refused = members.join(host, token, check=False)
    assert (refused.returncode, text in refused.stderr) == (1, True), refused.output
    return refused.stderr


def join_with_a_new_token(site, message, role):
    token = site.server.run(command_in(message, r"on a server: ([^;\n]+)")).stdout
    assert f"This host is a {role} of the cluster" in members.join(site.newcomer, token).stdout


def test_after_the_servers_were_replaced_a_new_token_works(site):
    join_with_a_new_token(site, refusal(site.newcomer, site.outdated, "no server answers"), "client")


def test_each_remedy_of_join_takes_an_outdated_token_one_step_further(site):
    host = site.newcomer
    host.run(f"{NAME} set DATACENTER=east NODE_NAME=heir", seconds=members.SECONDS)
    for text, pattern, fill in (
        ("the cluster decides this", r"remove it: (.+)", ()),
        ("no server answers", r"repeat: (.+)", [("ADDRESSES", site.server.address())]),
        ("has this host's name", r"choose one: (.+)", [("=NAME", "=newcomer")]),
    ):
        host.run(command_in(refusal(host, site.outdated, text), pattern, *fill), seconds=members.SECONDS)
    members.join(host, site.outdated)
    server_token = members.token(site.server, "--server")
    leave = command_in(refusal(host, server_token, "the token is for a server"), r"leave first: (.+)")
    host.run(f"echo yes | script --quiet --return --command '{leave}' /dev/null", seconds=members.SECONDS)
    assert "This host is a server" in members.join(host, server_token).stdout


def test_the_new_token_for_a_revoked_one_has_its_role(site):
    token = members.token(site.server, "--server")
    members.token(site.server, "--revoke", members.token(site.server, "--list").splitlines()[-1].split()[0])
    join_with_a_new_token(site, refusal(site.newcomer, token, "was revoked"), "server")


def test_after_a_rotation_a_new_token_works(site):
    token = members.token(site.server, "--server")
    for name in ("former", "newcomer"):
        members.as_root(site.server, f"consul force-leave -prune {name}", check=False)
    site.server.run([NAME, "rotate"], seconds=members.SECONDS)
    join_with_a_new_token(site, refusal(site.newcomer, token, "by a rotation"), "server")


def test_a_host_with_the_data_of_another_cluster_joins_after_the_remedy(site):
    host, token = site.newcomer, members.token(site.server)
    host.run(f"{NAME} set ROLE=server BOOTSTRAP_EXPECT=1 OPEN_GOSSIP=yes", seconds=members.SECONDS)
    wait_for_consul(host)
    leave = command_in(refusal(host, token, "has the data of another cluster"), r"up here: (.+)")
    host.run(f"echo yes | script --quiet --return --command '{leave}' /dev/null", seconds=members.SECONDS)
    if (joined := members.join(host, token, check=False)).returncode:
        host.run(command_in(joined.stderr, r"remove it: (.+)"), seconds=members.SECONDS)
        members.join(host, token)
    assert members.findings(host) == []
