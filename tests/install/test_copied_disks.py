"""Copies of a template get their own identities, and a copy of a member never harms the original."""

import json
import time
from contextlib import ExitStack, contextmanager

import pytest

from consul_docker_host.testbed.lab import reboot
from tests.support import members
from tests.support.packages import DIG, NAME

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(900)]
NODE_ID = "/opt/consul/node-id"


@pytest.fixture(scope="module")
def cluster(lab, settled, upstream):
    with members.fresh_hosts(lab, settled, upstream, "server", "original", "template") as hosts:
        members.form(hosts[:1], hosts[1:2])
        hosts[1].run(f"consul services register -token-file {members.DIRECTORY}/open.token -name shop -port 80")
        hosts[0].wait_until(f"{DIG} shop.service.consul | grep .", 30)
        yield hosts


@pytest.fixture
def copies(lab, upstream):
    @contextmanager
    def copies(host, *names):
        """Boot copies of the disk of a running host, with its machine ID."""
        image = host.container.commit()
        with ExitStack() as stack:
            stack.callback(lab.client.images.remove, image.id, force=True)
            yield [
                stack.enter_context(lab.host(image.id, name=name, resolv_conf=upstream.resolv_conf)) for name in names
            ]

    return copies


def nodes(server):
    return {
        each["Node"]: each["ID"] for each in json.loads(server.output("curl -sS 169.254.1.1:8500/v1/catalog/nodes"))
    }


def assert_unharmed(server, original):
    for _ in range(20):
        assert server.output(f"{DIG} shop.service.consul") == original.address()
        time.sleep(0.25)
    assert nodes(server)["original"] == original.file(NODE_ID).text


def withdraw_service(copy, server, original):
    """Deregister the service that a copy has inherited; it would resolve until gossip declares the copy dead."""
    server.wait_until(f"{DIG} shop.service.consul | grep -Fx {copy.address()}", 30)
    copy.run("consul services deregister -id shop")
    server.wait_until(f'[ "$({DIG} shop.service.consul)" = {original.address()} ]', 30)


def test_each_copy_of_a_running_template_joins(cluster, copies):
    server, _, template = cluster
    template.wait_until("grep alive /opt/consul/serf/local.snapshot", 30)
    with copies(template, "one", "two") as hosts:
        for host in hosts:
            members.join(host, members.token(server))
        assert len({nodes(server)[host.name] for host in hosts} - {template.file(NODE_ID).text}) == 2


def test_a_copy_of_a_client_with_another_name_gets_its_own_id(cluster, copies):
    server, original, _ = cluster
    with copies(original, "copy") as (copy,):
        server.wait_until(lambda: "copy" in nodes(server), 60)
        assert copy.file(NODE_ID).text != original.file(NODE_ID).text
        withdraw_service(copy, server, original)
        assert_unharmed(server, original)


def refusal(copy):
    copy.wait_until(f"{NAME} check | grep 'is a copy'", 60)
    (line,) = (each for each in members.findings(copy) if each["name"] == "consul")
    return line["state"], line["text"]


def test_a_copy_with_the_same_name_stays_out_until_it_has_another(cluster, copies):
    server, original, _ = cluster
    with copies(original, "original") as (copy,):
        reason = f"is not started: this disk is a copy of that of the client original at {original.address()}"
        assert refusal(copy) == ("broken", reason)
        assert_unharmed(server, original)
        copy.run([NAME, "set", "NODE_NAME=renamed"], seconds=120)
        server.wait_until(lambda: "renamed" in nodes(server), 60)
        withdraw_service(copy, server, original)


def test_a_copy_of_a_server_stays_out_until_it_has_left(cluster, copies):
    server, original, _ = cluster
    with copies(server, "twin") as (copy,):
        assert f"a copy of that of the server server at {server.address()}" in refusal(copy)[1]
        copy.run([NAME, "leave", "--yes"], seconds=members.SECONDS)
        members.join(copy, members.token(server))
        assert members.voters(server) == {"server"}
        assert_unharmed(server, original)


def test_check_names_a_conflict_that_was_not_prevented(cluster, copies):
    _, original, _ = cluster
    original.run(f"mv /var/lib/{NAME}/identity.json /root/")
    with copies(original, "unknown") as (copy,):
        copy.wait_until(f'{NAME} check | grep "the node original.* has this host\'s node ID"', 120)
    original.run(f"mv /root/identity.json /var/lib/{NAME}/")


def test_a_host_keeps_its_id_when_it_reboots_and_is_renamed(cluster):
    _, original, _ = cluster
    before = original.file(NODE_ID).text
    reboot(original)
    original.wait_until("consul members", 60)
    original.run([NAME, "set", "NODE_NAME=other"], seconds=120)
    assert original.file(NODE_ID).text == before
