"""A port enters DNS when its container listens, as another host sees it."""

import json
import time

import pytest

from tests.support import members
from tests.support.containers import application
from tests.support.containers.application import Consumer, reboot
from tests.support.packages import DIG, NAME

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(1200)]
RUN = "docker run --detach --restart always --name {0} --env SERVICE_NAME={0} --publish {1}:80 app"
SLOW = f"{RUN.format('slow', 8081)} sh /bin/ordinary 4"
# It listens only when DNS has two instances of its service.
PEER = """sh -c 'find() { busybox nslookup -type=a peer.service.consul. 169.254.1.1; }
until [ "$(find | busybox grep -c "^Address: ")" = 2 ]
do sleep 1; done; exec sh /bin/ordinary 0'"""


@pytest.fixture(scope="module")
def hosts(lab, upstream, installer):
    with members.fresh_hosts(lab, application.settled_with(lab, "docker", installer), upstream, "one", "two") as both:
        members.form(both[:1], both[1:])
        both[1].run([NAME, "set", "DRAIN_SECONDS=2"])
        for host in both:
            application.load_application(host)
            host.run(SLOW)
        wait_for_both(both, "slow", 8081)
        yield both


def wait_for_both(hosts, service, port):
    for host in hosts:
        hosts[0].wait_until(f"curl -fsS --max-time 1 {host.address()}:{port}", 90)
        hosts[0].wait_until(f"{DIG} {service}.service.consul | grep -Fx {host.address()}", 60)


def lost_during(hosts, event):
    """Return the failed requests of the first host, which uses the first address, while the second one has an event."""
    consumer = Consumer(hosts[0], "10", "300", "slow=slow@slow.service.consul:8081:first")
    time.sleep(1)
    begin = time.monotonic()
    event(hosts[1])
    wait_for_both(hosts, "slow", 8081)
    time.sleep(1)
    seen = consumer.since(begin)
    hosts[0].run("systemctl stop consumer")
    assert len(seen) > 40
    return [each for each in seen if each["answers"] != ["slow"]]


def update(host):
    host.run(f"{NAME} drain slow && docker stop slow && docker rm slow && {SLOW}", seconds=120)


@pytest.mark.parametrize(
    "event",
    [reboot, lambda host: host.run("systemctl restart docker", seconds=120), update],
    ids=["reboot", "restart of Docker", "drain and update"],
)
def test_a_program_that_starts_slowly_loses_no_request(hosts, event):
    assert lost_during(hosts, event) == []


def test_services_says_what_waits_until_it_listens(hosts):
    one, two = hosts
    two.run(f"{RUN.format('slow', 8082).replace('--name slow', '--name inward')} sh /bin/ordinary 0 -p 127.0.0.1:80")
    two.wait_until(f"{NAME} services | grep '^inward: slow waits: .* only on its loopback address 127.0.0.1'", 30)
    assert members.findings(two) == []
    assert " 8082 " not in one.output(f"{DIG} slow.service.consul SRV")
    two.run("docker exec --detach inward sh -c 'httpd -f -h /www -p $(busybox hostname -i):80'")
    one.wait_until(f"{DIG} slow.service.consul SRV | grep ' 8082 '", 30)
    assert json.loads(two.output(f"{NAME} services --json"))["not_published"] == []
    two.run("docker rm --force inward")


def test_peers_that_wait_for_each_other_in_dns_start(hosts):
    one, two = hosts
    one.run(f"{RUN.format('peer', 8083)} {PEER}")
    two.wait_until(f"{DIG} peer.service.consul | grep -Fx {one.address()}", 5)
    two.run(f"{RUN.format('peer', 8083)} {PEER}")
    wait_for_both(hosts, "peer", 8083)
    one.wait_until("! curl -fsS 169.254.1.1:8500/v1/catalog/service/peer | grep docker-port-closed", 30)


def test_without_the_wait_requests_are_lost(hosts):
    hosts[1].run([NAME, "set", "REGISTRATOR_OPTIONS=-wait-for-port=false"], seconds=120)
    assert len(lost_during(hosts, update)) > 5
