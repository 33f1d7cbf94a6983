"""How soon after a host's power-on another host reaches its container, beside the article's set-up.

`inv bench.boot` runs this file. The container has a random port, so the other host needs its SRV record.
"""

import time
from contextlib import contextmanager
from functools import partial

import pytest

from consul_docker_host.testbed.lab import shut_down
from tests.install import article
from tests.install.article import PEER
from tests.install.traffic_kit import image_with_docker
from tests.support import members
from tests.support.containers import application
from tests.support.containers.application import Consumer, load_application
from tests.support.figures import OWN, compare, in_turn, tell

pytestmark = pytest.mark.timeout(3600)
RATE = "20"


@contextmanager
def own_hosts(lab, upstream, settled, installer):
    with (
        members.fresh_hosts(lab, settled, upstream, "server") as (server,),
        members.fresh_hosts(lab, application.settled_with(lab, "docker", installer), upstream, "client") as (client,),
    ):
        members.form([server], [client])
        yield server, client


@contextmanager
def peer_hosts(lab, ready, installer, registrator):
    with (
        lab.host(ready, name="server", resolv_conf=article.RESOLV_CONF) as server,
        lab.host(image_with_docker(lab, installer), name="client", resolv_conf=article.RESOLV_CONF) as client,
    ):
        for host in (server, client):
            article.set_up(host, [server])
        article.start_registrator(client, registrator)
        yield server, client


def seconds_until_served(server, client):
    """Reboot the client, and return the time from its power-on to the end of the first request that it answers."""
    consumer = Consumer(server, RATE, "300", "web")
    consumer.wait_until(lambda seen: all(each["answers"] == ["web"] for each in seen), 120, "web answers")
    shut_down(client)
    begin = time.monotonic()
    client.container.start()
    # Each question to the consumer takes CPU time from the boot.
    time.sleep(6)
    consumer.wait_until(lambda seen: all(each["answers"] == ["web"] for each in seen), 120, "web answers again")
    ends = [each["at"] + each["seconds"] for each in consumer.since(begin) if each["answers"] == ["web"]]
    server.run("systemctl stop consumer")
    return min(ends) - begin


def test_from_power_on_to_the_first_answer(request, rounds, lab, installer):
    fixture = request.getfixturevalue
    with (
        own_hosts(lab, fixture("upstream"), fixture("settled"), installer) as own,
        peer_hosts(lab, fixture("ready"), installer, fixture("registrator")) as peer,
    ):
        for _, client in (own, peer):
            load_application(client)
            client.run("docker run --detach --restart always --publish 80 --env SERVICE_NAME=web app")
        jobs = {OWN: partial(seconds_until_served, *own), PEER: partial(seconds_until_served, *peer)}
        seconds = in_turn(rounds, "boots", jobs)
    compare("Seconds from power-on until another host reaches a container", seconds)
    tell(f"{OWN} / {PEER}", f"{seconds[OWN] / seconds[PEER]:.2f}", "<= 1.0")
