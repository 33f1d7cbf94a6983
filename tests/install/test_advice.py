"""Scenario: a fault is gone once somebody does what `check`, `plan`, `services` or `join` prints, as written."""

from __future__ import annotations

import time
from dataclasses import dataclass

import pytest

from tests.install.advice_kit import (
    ADD_LINK,
    ADD_PUBLIC,
    AGENT,
    DAEMON,
    FIRST,
    LISTENER,
    NO_LINK,
    OTHER,
    OWN,
    PUBLIC,
    RESTART_DOCKER,
    RUN,
    SECONDS,
    SETTINGS,
    THEN,
    UNBIND,
    UNITS,
    WATCH,
    Fault,
    advised_host,
    command_in,
    consul_with,
    drop_in,
    follow,
    of_dnsmasq,
    restore,
    wait_for,
    without,
)
from tests.support import members
from tests.support.packages import ADDRESS, DIG, NAME, wait_for_consul

pytestmark = pytest.mark.only_on("debian-13")


CHECKS = {
    "a wrong value": Fault(
        item="settings",
        text="DRAIN_SECONDS",
        damage=f"sed -i s/^DRAIN_SECONDS=.*/DRAIN_SECONDS=soon/ {SETTINGS}",
        fill=(("VALUE", "0"),),
    ),
    "a missing file": Fault(
        item="settings",
        text="/etc/own.token",
        damage=f"echo REGISTRATOR_TOKEN_FILE=/etc/own.token >>{SETTINGS}",
        by_hand="echo anonymous | install -m 0640 -g consul /dev/stdin /etc/own.token",
        command=THEN,
        undo=f"{NAME} unset REGISTRATOR_TOKEN_FILE; rm /etc/own.token",
    ),
    "a command for Consul that systemd has not read": Fault(
        item="settings",
        text="does not read it",
        damage=f"{consul_with('override', '/bin/true')}; systemctl daemon-reload; {consul_with('override', AGENT)}",
        undo=restore("consul"),
        is_rare=True,
    ),
    "a command for Consul in a late drop-in, beside another drop-in": Fault(
        item="settings",
        text="does not read it",
        damage=f"{drop_in('consul', 'override', 'Environment=KEPT=1')};"
        f" {consul_with('zzz', AGENT)}; systemctl daemon-reload",
        undo=f"grep -q KEPT {UNITS}/consul.service.d/override.conf; kept=$?; {restore('consul')}; exit $kept",
        is_rare=True,
    ),
    "a flag that overrides a setting": Fault(
        item="settings",
        text="NODE_NAME= has no effect",
        damage=f"{consul_with('override', f'{AGENT} -node=%%H')};"
        f" systemctl daemon-reload; echo NODE_NAME=another >>{SETTINGS}",
        command=OTHER,
        undo=restore("consul"),
        is_rare=True,
    ),
    "the address on a second interface": Fault(
        item="address",
        text="is also on other0",
        damage=f"{ADD_LINK} && ip address add {ADDRESS}/32 dev other0",
        undo=NO_LINK,
    ),
    "the address on another interface alone": Fault(
        item="address",
        text="but on other0",
        damage=f"systemctl stop {WATCH}; ip address flush dev dummy0; {ADD_LINK};"
        f" ip address add {ADDRESS}/32 dev other0",
        by_hand=NO_LINK,
        undo=f"systemctl start {WATCH}",
    ),
    "no nft": Fault(
        item="guard",
        text="nft is not installed",
        damage=f"nft delete table ip consul_docker_host; {without('/usr/sbin/nft')[0]}",
        by_hand=without("/usr/sbin/nft")[1],
        command=THEN,
    ),
    "a guard that has failed": Fault(
        item="guard",
        text="failed",
        damage=f"{drop_in(f'{NAME}-guard', 'own', 'ExecStartPre=/bin/false', 'Restart=no')}; systemctl daemon-reload;"
        f" systemctl restart {NAME}-guard; rm -r {UNITS}/{NAME}-guard.service.d; systemctl daemon-reload",
    ),
    "another port": of_dnsmasq("dnsmasq", "does not answer at port 53", "port=5353"),
    "a cache that keeps stopped services": of_dnsmasq("dnsmasq", "keeps stopped services", "min-cache-ttl=60"),
    "an address for Consul's names": of_dnsmasq("dnsmasq", "in its place", "address=/service.consul/192.0.2.1"),
    "an option in dnsmasq's defaults": Fault(
        item="dnsmasq",
        text="keeps stopped services",
        damage=f"echo DNSMASQ_OPTS=--min-cache-ttl=60 >>/etc/default/dnsmasq; {NAME} apply; systemctl restart dnsmasq",
        by_hand="sed -i /min-cache-ttl/d /etc/default/dnsmasq",
        command=THEN,
        is_rare=True,
    ),
    "a command for dnsmasq": Fault(
        item="dnsmasq",
        text="without our arguments",
        damage=f"{drop_in('dnsmasq', 'zzz', 'ExecStart=', 'ExecStart=/usr/sbin/dnsmasq -x /run/dnsmasq/dnsmasq.pid')};"
        " systemctl daemon-reload; systemctl restart dnsmasq",
        by_hand=f"rm -r {UNITS}/dnsmasq.service.d",
        command=THEN,
    ),
    "a dnsmasq that crashes": Fault(
        item="dnsmasq",
        text="keeps crashing",
        damage=f"echo log-facility=/var/log/absent/dns >{OWN}; systemctl restart dnsmasq",
        by_hand=f"rm {OWN}",
        command="",
        undo=f"rm -f {OWN}",
    ),
    "a process at port 53": Fault(
        item="dnsmasq",
        text="is held by python3",
        damage=f"systemctl stop dnsmasq; systemd-run --scope {LISTENER} >/dev/null 2>&1 &"
        f" until ss -Hlun | grep -qF {ADDRESS}:53; do sleep 0.1; done; systemctl start dnsmasq",
    ),
    "a container at port 53": Fault(
        item="dnsmasq",
        text="docker-proxy",
        damage=f"systemctl stop dnsmasq; {RUN} -e SERVICE_IGNORE=1 -p 53:53 -p 53:53/udp app; systemctl start dnsmasq",
        by_hand=f"docker rm --force web && {RUN} -e SERVICE_IGNORE=1 -p 127.0.0.1:53:53 -p 127.0.0.1:53:53/udp app",
        command=THEN,
        undo=f"docker rm --force web; {NAME} apply",
    ),
    "a container that has had port 53": Fault(
        item="dnsmasq",
        text="in the last ten minutes",
        damage=f"systemctl stop dnsmasq; {RUN} -p 53:53/udp app; systemctl start dnsmasq; docker rm --force web",
        command=r"any more: (.+)",
    ),
    "no server for outside names": of_dnsmasq(
        "upstreams",
        "has no server",
        "no-resolv",
        by_hand="",
        command=FIRST,
        fill=(("ADDRESSES", "UPSTREAM"),),
        undo=f"rm {OWN}; {NAME} unset UPSTREAMS",
    ),
    "a filter of answers": of_dnsmasq("resolver", "bogus-priv", "bogus-priv"),
    "a filter of answers that the host accepts": of_dnsmasq(
        "resolver",
        "bogus-priv",
        "bogus-priv",
        by_hand=f"sed -i '1i nameserver {ADDRESS}' /etc/resolv.conf",
        command="",
        undo=f"sed -i '/^nameserver {ADDRESS}$/d' /etc/resolv.conf; rm {OWN}; {NAME} apply",
    ),
    "a kubelet": Fault(
        item="resolver",
        text="kubelet",
        damage=f"mkdir -p /var/lib/kubelet/pods; systemctl restart dnsmasq; {NAME} apply",
        by_hand="echo resolvConf: PATH >/var/lib/kubelet/config.yaml",
        command=THEN,
        undo="rm -r /var/lib/kubelet",
    ),
    "resolv.conf without our line": Fault(
        item="resolver",
        text="is not found",
        damage=f"systemctl stop {NAME}-resolver.path; sed -i /{ADDRESS}/d /etc/resolv.conf",
    ),
    "a proxy for all programs": Fault(
        item="environment",
        text="/etc/environment sets a proxy",
        damage="echo http_proxy=http://localhost:1 >>/etc/environment",
        undo=f"sed -i /^http_proxy/d /etc/environment; {NAME} apply",
    ),
    "a proxy for services": Fault(
        item="environment",
        text="own.conf sets a proxy",
        damage="mkdir -p /etc/systemd/system.conf.d; cd /etc/systemd/system.conf.d;"
        " printf '[Manager]\\nDefaultEnvironment=http_proxy=http://localhost:1\\n' >own.conf",
        by_hand=f"echo DefaultEnvironment=no_proxy={ADDRESS} >>PATH",
        command=THEN,
        undo="rm /etc/systemd/system.conf.d/own.conf; systemctl daemon-reexec",
        is_rare=True,
    ),
    "a proxy for containers": Fault(
        item="environment",
        text="of new containers",
        damage="""mkdir -p ~/.docker; echo '{"proxies": {"default": {"httpProxy": "x"}}}' >~/.docker/config.json""",
        by_hand=f"""sed -i 's/"x"/&, "noProxy": "{ADDRESS}"/' PATH""",
        command="",
        undo="rm ~/.docker/config.json",
    ),
    "docker-bind at a former address": Fault(
        item="exposure",
        text="Docker publishes ports at 192.0.2.1",
        damage=f'{NAME} docker-bind on; sed -i -E \'s/"10[.][0-9.]+"/"192.0.2.1"/\' {DAEMON}',
        undo=f"{NAME} docker-bind off",
    ),
    "a public port before Docker's restart": Fault(
        item="exposure",
        text=f"web at {PUBLIC} port 8080",
        damage=f"{ADD_PUBLIC}; {RUN} --restart always -p 8080:80 app; {NAME} docker-bind on",
        by_hand="systemctl reset-failed docker",
        command=r": (.+?); then recreate",
        undo=UNBIND,
        is_rare=True,
    ),
    "a public port after a restart with live-restore": Fault(
        item="exposure",
        text=f"web at {PUBLIC} port 8080",
        damage=f"""{ADD_PUBLIC}; echo '{{"live-restore": true}}' >{DAEMON}; systemctl reload docker;"""
        f" {RUN} -p 8080:80 app; {NAME} docker-bind on; {RESTART_DOCKER}",
        command=r"or: (.+?); then recreate",
        undo=f"docker port web | grep -q ' 10[.]'; runs=$?; {UNBIND}; exit $runs",
    ),
    "Consul at a public address": Fault(
        item="exposure",
        text=f"at the public address {PUBLIC}",
        damage=f"{ADD_PUBLIC}; {NAME} set HOST_INTERFACE=other0",
        fill=(("=NAME", "=eth0"),),
        undo=f"{NO_LINK}; {NAME} unset HOST_INTERFACE",
        is_rare=True,
    ),
    "Consul at a public address behind a firewall": Fault(
        item="exposure",
        text=f"at the public address {PUBLIC}",
        damage=f"{ADD_PUBLIC}; {NAME} set HOST_INTERFACE=other0",
        command=r"firewall: (.+)",
        undo=f"{NAME} unset HOST_INTERFACE HOST_IP; {NO_LINK}",
        is_rare=True,
    ),
}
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


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=[pytest.mark.long] * each.is_rare) for name, each in CHECKS.items()]
)
def test_the_remedy_of_check_works(host, upstream, name):
    follow(host, upstream, CHECKS[name])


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


@pytest.mark.long
def test_after_a_rotation_a_new_token_works(site):
    token = members.token(site.server, "--server")
    for name in ("former", "newcomer"):
        members.as_root(site.server, f"consul force-leave -prune {name}", check=False)
    site.server.run([NAME, "rotate"], seconds=members.SECONDS)
    join_with_a_new_token(site, refusal(site.newcomer, token, "by a rotation"), "server")


@pytest.mark.long
def test_a_host_with_the_data_of_another_cluster_joins_after_the_remedy(site):
    host, token = site.newcomer, members.token(site.server)
    host.run(f"{NAME} set ROLE=server BOOTSTRAP_EXPECT=1", seconds=members.SECONDS)
    wait_for_consul(host)
    leave = command_in(refusal(host, token, "has the data of another cluster"), r"up here: (.+)")
    host.run(f"echo yes | script --quiet --return --command '{leave}' /dev/null", seconds=members.SECONDS)
    if (joined := members.join(host, token, check=False)).returncode:
        host.run(command_in(joined.stderr, r"remove it: (.+)"), seconds=members.SECONDS)
        members.join(host, token)
    assert members.findings(host) == []
