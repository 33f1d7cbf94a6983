"""A service is in DNS while its container serves, and only then, however a host, Docker, Consul or the registrar stops.

Another host looks up each service five times a second, and sends a request to every instance that it gets.
"""

import json
import time
from contextlib import ExitStack

import pytest

from consul_docker_host.testbed.lab import power_on, shut_down
from consul_docker_host.testbed.speed import scaled
from tests.support import members
from tests.support.containers import application
from tests.support.containers.application import Consumer, reboot
from tests.support.packages import NAME

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(1800)]
ENGINES = {"server": "docker", "client": "docker", "podman": "podman"}
# A restarted Consul would call the check of the second one critical until it has run.
KINDS = {"plain": "", "checked": "--env SERVICE_CHECK_HTTP=/ --env SERVICE_CHECK_INTERVAL=3s"}
REGISTRAR = f"{NAME}-registrator"
# The containers go on; they are given notice; they end without it.
STAY, LEAVE, DIE = "stay", "leave", "die"
# How long gossip may take to notice a dead host, on a busy machine.
NOTICE_SECONDS = 20
# A server's first sync may come before it has applied its log. It then fails, or does not see the former services and
# leaves them to the next regular one, which comes within this time. The manual names that limit.
SYNC_SECONDS = 120
# A Docker that starts closes the ports of running containers while it writes its rules again.
RULES_SECONDS = 1
# An upgrade starts `dns-gate` just before it kills a client's Consul. A slow `ss` keeps it running until then.
KILL_WHILE_AWAY_RUNS = f"""set -e
printf '#!/bin/sh\\nwhile [ -e /run/slow ]; do sleep 0.02; done\\nexec /usr/bin/ss "$@"\\n' >/usr/local/sbin/ss
chmod +x /usr/local/sbin/ss
touch /run/slow
systemctl start {NAME}-away
until pgrep --full '^/bin/sh /usr/local/sbin/ss -Hlun'; do sleep 0.1; done
systemctl kill --kill-whom=main --signal=KILL consul
systemctl --no-block restart consul
rm /run/slow /usr/local/sbin/ss
"""


def services_of(*names):
    return [f"{kind}-{name}" for name in names for kind in KINDS]


@pytest.fixture(scope="module")
def hosts(lab, settled, upstream, installer):
    with ExitStack() as stack:

        def fresh(image, *names):
            return stack.enter_context(members.fresh_hosts(lab, image, upstream, *names))

        *servers, consumer = fresh(settled, "second", "third", "consumer")
        server, client = fresh(application.settled_with(lab, "docker", installer), "server", "client")
        (podman,) = fresh(application.settled_with(lab, "podman", installer), "podman")
        application.set_up_podman(podman)
        members.form([*servers, server], [client, podman, consumer])
        for host in (server, client, podman):
            engine = ENGINES[host.name]
            host.run([NAME, "set", "DRAIN_SECONDS=2"])
            application.load_application(host, engine)
            for kind, options in KINDS.items():
                named = f"--name {kind} --env SERVICE_NAME={kind}-{host.name}"
                host.run(f"{engine} run --detach --restart always --publish 80 {named} {options} app")
        yield {host.name: host for host in (*servers, server, client, podman, consumer)}


@pytest.fixture(scope="module")
def consumer(hosts):
    return Consumer(hosts["consumer"], "5", "3600", *services_of(*ENGINES))


def wait_for(consumer, services, *, is_in_dns=True, seconds=90):
    def holds(seen):
        own = [each for each in seen if each["target"] in services]
        is_right = all(each["answers"] == [each["target"]] * is_in_dns and not each["error"] for each in own)
        return is_right and {each["target"] for each in own} == set(services)

    what = f"{' '.join(services)}: {'in' if is_in_dns else 'not in'} DNS"
    consumer.wait_until(holds, seconds, what)


def command(line):
    return lambda host, _: host.run(line, seconds=120)


def stop_docker(host, wait_until_gone):
    host.run("systemctl stop docker.socket docker")
    wait_until_gone()
    assert [each["name"] for each in members.findings(host)] == []
    host.run("systemctl start docker")


def kill_docker(host, _):
    host.run("systemctl kill --kill-whom=main --signal=KILL docker")
    time.sleep(1)
    host.wait_until("systemctl is-active docker", 60)


def stop_registrar_and_docker(host, wait_until_gone):
    host.run(f"systemctl stop {REGISTRAR}")
    stop_docker(host, wait_until_gone)


def lose_power(host, wait_until_gone):
    host.container.kill()
    wait_until_gone()
    # Without its engine the host would announce whatever it has stored, for good.
    files = ("docker.service", "docker.socket", "podman-restart.service", f"{REGISTRAR}.service")
    for name in files:
        host.put(f"/etc/systemd/system/{name}", "")
    power_on(host)
    host.wait_until(f"{NAME} status | grep '^cluster  *leader'", 90)
    time.sleep(5)
    assert json.loads(host.output("curl -sS 169.254.1.1:8500/v1/agent/services")) == {}
    wait_until_gone()
    host.run(f"cd /etc/systemd/system && rm {' '.join(files)}")
    reboot(host)


def change_setting(host, _):
    before = host.output("systemctl show --property=MainPID consul")
    host.run(
        f'echo \'{{"node_meta": {{"at": "{time.time()}"}}}}\' >/etc/consul.d/meta.json && {NAME} apply', seconds=180
    )
    assert host.output("systemctl show --property=MainPID consul") != before


def with_live_restore(event):
    def run(host, wait_until_gone):
        host.run("""echo '{"live-restore": true}' >/etc/docker/daemon.json && systemctl reload docker""")
        host.wait_until("docker info | grep 'Live Restore Enabled: true'", 20)
        event(host, wait_until_gone)
        host.run("""echo '{"live-restore": false}' >/etc/docker/daemon.json && systemctl reload docker""")
        host.wait_until("docker info | grep 'Live Restore Enabled: false'", 20)

    return run


ALL, DOCKER = tuple(ENGINES), ("server", "client")
EVENTS = {
    "restart of Consul": (command("systemctl restart consul"), STAY, ALL),
    "apply": (change_setting, STAY, DOCKER),
    "restart of the registrar": (command(f"systemctl restart {REGISTRAR}"), STAY, ALL),
    "crash of the registrar": (command(f"systemctl kill --signal=KILL {REGISTRAR}"), STAY, ("client",)),
    "restart of Podman's API": (command("systemctl restart podman"), STAY, ("podman",)),
    "restart of Docker": (command("systemctl restart docker"), LEAVE, DOCKER),
    "stop of Docker": (stop_docker, LEAVE, ("server",)),
    "stop of the registrar and Docker": (stop_registrar_and_docker, LEAVE, ("client",)),
    "crash of Docker": (kill_docker, DIE, ("client",)),
    "restart with live-restore": (with_live_restore(command("systemctl restart docker")), STAY, DOCKER),
    "crash with live-restore": (with_live_restore(kill_docker), STAY, ("client",)),
    "reboot with live-restore": (with_live_restore(lambda host, _: reboot(host)), LEAVE, ("client",)),
    "reboot": (lambda host, _: reboot(host), LEAVE, ALL),
    "loss of power": (lose_power, DIE, ALL),
}


@pytest.mark.parametrize(("event", "name"), [(event, name) for event, (*_, names) in EVENTS.items() for name in names])
def test_dns_has_the_containers_that_serve(hosts, consumer, event, name):
    happen, fate, _ = EVENTS[event]
    own = services_of(name)
    wait_for(consumer, services_of(*ENGINES))
    # Docker's unit allows three starts a minute, and a fast machine makes more.
    hosts[name].run("systemctl reset-failed docker", check=name in DOCKER)
    begin = time.monotonic()
    is_late = (event, name) == ("loss of power", "server")
    seconds = NOTICE_SECONDS + SYNC_SECONDS if is_late else 90
    happen(hosts[name], lambda: wait_for(consumer, own, is_in_dns=False, seconds=seconds))
    wait_for(consumer, own)
    seen = [{**each, "at": round(each["at"] - begin, 1)} for each in consumer.since(begin)]
    assert [each for each in seen if each["error"] or set(each["answers"]) - {each["target"], ""}] == []
    assert [each for each in seen if not each["answers"] and (fate == STAY or each["target"] not in own)] == []
    dead = [each for each in seen if "" in each["answers"]]
    if fate == STAY and "live-restore" in event:
        dead = [
            each for each in dead if each["target"] not in own or each["at"] > dead[0]["at"] + scaled(RULES_SECONDS)
        ]
    limit = scaled(NOTICE_SECONDS) + SYNC_SECONDS * is_late
    assert [each for each in dead if fate != DIE or each["at"] > limit] == []


@pytest.mark.parametrize(
    ("name", "restart"),
    [
        ("consumer", "systemctl restart consul"),
        ("consumer", KILL_WHILE_AWAY_RUNS),
        ("server", "systemctl restart consul"),
        ("consumer", f"echo no-negcache >/etc/dnsmasq.d/own.conf && {NAME} apply | grep 'dnsmasq is being restarted'"),
    ],
    ids=["a client's Consul", "a client's Consul in an upgrade", "a server's Consul", "dnsmasq"],
)
def test_look_ups_wait_for_a_restart_on_their_own_host(hosts, consumer, name, restart):
    services = services_of("client")
    wait_for(consumer, services)
    own = consumer if name == "consumer" else Consumer(hosts[name], "10", "120", *services)
    wait_for(own, services)
    begin = time.monotonic()
    hosts[name].run(restart)
    wait_for(own, services)
    time.sleep(3)
    wrong = [each for each in own.since(begin) if each["answers"] != [each["target"]]]
    assert wrong == [], "\n".join(f"after {each['at'] - begin:.1f} s: {each}" for each in wrong)


def test_a_client_that_shuts_down_leaves_its_cluster(hosts):
    shut_down(hosts["client"])
    assert " left " in hosts["second"].output("consul members | grep ^client")
    power_on(hosts["client"])


def result(host, line):
    return json.loads(host.output(f"{NAME} {line} --json", seconds=120))


def test_a_drained_host_stays_out_of_dns_over_a_reboot(hosts, consumer):
    server, own = hosts["server"], services_of("server")
    wait_for(consumer, services_of(*ENGINES))
    refused = server.run([NAME, "drain"], check=False)
    assert (refused.returncode, "checked-server plain-server" in refused.stderr, "--yes" in refused.stderr) == (1, 1, 1)
    drained = result(server, "drain --yes")
    begin = time.monotonic()
    assert (drained["last_instances"], drained["waited_seconds"]) == (sorted(own), 2)
    assert drained["server"]["quorum_survives_reboot"]
    reboot(server)
    server.wait_until(f"{NAME} services | grep -c 'not in DNS' | grep -x 2", 90)
    server.wait_until(lambda: [each["name"] for each in members.findings(server)] == ["maintenance"], 90)
    assert "drained, so not in DNS: this host" in server.output([NAME, "status"])
    assert "consul_docker_host_drained 1" in server.output(f"{NAME} check --prometheus /run/m; cat /run/m")
    assert [each for each in consumer.since(begin) if each["target"] in own and each["answers"]] == []
    assert result(server, "undrain") == {"version": 1, "host": True, "services": [], "maintenance": []}
    wait_for(consumer, own)


@pytest.mark.parametrize("level", ["dns", "read", "keys", "open"])
def test_a_container_is_drained_at_every_level_of_access(hosts, consumer, level):
    client = hosts["client"]
    client.run([NAME, "set", f"CONSUL_ACCESS={level}"], seconds=120)
    wait_for(consumer, services_of("client"))
    assert result(client, "drain --yes plain")["services"] == ["client:plain:80"]
    wait_for(consumer, ["plain-client"], is_in_dns=False)
    wait_for(consumer, ["checked-client"])
    assert client.output([NAME, "undrain", "plain"]) == "Undrained: client:plain:80"
    wait_for(consumer, ["plain-client"])


def test_the_maintenance_of_others_is_shown_and_left_alone(hosts, consumer):
    client = hosts["client"]
    client.run("consul maint -enable -service client:plain:80 -reason 'new disk'")
    assert "client:plain:80 is in another maintenance: new disk" in client.output(f"{NAME} drain --yes plain checked")
    (left,) = result(client, "undrain")["maintenance"]
    assert left == {"service": "client:plain:80", "reason": "new disk", "is_drain": False}
    assert [each["text"] for each in members.findings(client)] == [
        "in maintenance, so not in DNS: client:plain:80 (new disk)"
    ]
    wait_for(consumer, ["checked-client"])
    wait_for(consumer, ["plain-client"], is_in_dns=False)
    client.run("consul maint -disable -service client:plain:80")


def test_the_remedy_for_a_maintenance_of_the_node_works_on_a_client(hosts, consumer):
    client = hosts["client"]
    client.run(f"{NAME} consul maint -enable -reason 'new disk'")
    (finding,) = members.findings(client)
    members.as_root(client, finding["remedy"].partition("to end it: ")[2])
    assert members.findings(client) == []
    wait_for(consumer, services_of("client"))


def test_queries_wait_once_for_a_restart_and_are_not_left_waiting(hosts):
    client, away, table = hosts["client"], f"{NAME}-away", "nft list table ip consul_docker_host_away"
    has_ended = f"systemctl show --property=ActiveState {away} | grep -E '=(inactive|failed)'"
    client.run("systemctl restart consul")
    client.wait_until(f"sleep 1; {has_ended}", 30)
    changes = client.output(f"timeout 3 stdbuf -oL nft monitor & sleep 1; systemctl start {NAME}.target; wait")
    assert "consul_docker_host_away" not in changes
    client.run("systemctl stop consul")
    client.wait_until(table, 10)
    client.run(f"systemctl kill --signal=KILL {away}")
    client.wait_until(f"{has_ended} && ! {table}", 10)
    client.run(f"systemctl reset-failed {away}; systemctl start consul")
    client.wait_until(lambda: members.findings(client) == [], 90)


def test_a_consul_that_hangs_delays_no_stop_of_docker_beyond_the_bound(hosts):
    client = hosts["client"]
    client.run("systemctl kill --signal=STOP consul")
    client.run("systemctl stop docker.socket docker", seconds=2 + 20 + 10)
    client.run("systemctl kill --signal=CONT consul")
    client.wait_until(f"{NAME} check | grep 'still in DNS: client:checked:80 client:plain:80'", 60)
    client.run([NAME, "forget"])
    assert "still in DNS" not in client.run([NAME, "check"], check=False).stdout
