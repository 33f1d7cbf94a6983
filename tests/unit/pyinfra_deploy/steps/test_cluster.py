"""A host's membership as the deploy reads it, and the hosts that it must not change."""

import pytest

from consul_docker_host.core.run import run
from host_program.settings import membership
from pyinfra_deploy.facts import MEMBERSHIP, member_in
from pyinfra_deploy.inventory.data import DECIDED, DEFAULTS
from pyinfra_deploy.steps.cluster import Entry, Member, fault
from pyinfra_deploy.steps.files import with_block
from tests.support.authorities import authorities
from tests.support.observing import reading

CLIENT = Member(cluster="ours", role="client", datacenter="dc1")
OURS = Entry(servers=("a",), cluster="ours")


def test_the_deploy_knows_the_host_s_membership(tmp_path):
    directory = tmp_path / "cluster"
    server = membership.Member("server", "eu")
    assert (membership.DIRECTORY, {*membership.values(server)}) == (
        MEMBERSHIP,
        {"ROLE", "DATACENTER", *DECIDED.values()},
    )

    def read():
        return member_in(run(["sh", "-c", reading("read_member", str(directory))]).stdout)

    assert read() == Member()
    directory.mkdir()
    for name, text in ((membership.CA, "a\n"), (membership.RECORD, server.record), (membership.FORMING, "")):
        (directory / name).write_text(text)
    found = read()
    assert (found.cluster[:8], found.role, found.datacenter, found.is_forming) == ("ca978112", "server", "eu", True)


def test_a_host_stays_in_its_cluster_when_the_ca_is_extended(tmp_path):
    digests = {}
    for name, text in authorities(tmp_path).items():
        (tmp_path / "ca.pem").write_text(text)
        answer = run(["sh", "-c", reading("read_member", str(tmp_path))]).stdout
        digests[name] = member_in(answer).cluster
    assert digests["first"] == digests["extended"] != digests["other"]


@pytest.mark.parametrize(
    ("data", "member", "entry", "lines", "reason"),
    [
        ({}, Member(), OURS, ['DATACENTER="dc1"'], ""),
        ({"cdh_datacenter": "DC1"}, CLIENT, Entry(refusal="no"), ['ROLE="client"'], ""),
        ({}, Member(), Entry(refusal="no"), [], "is not a member yet, and no"),
        (
            {},
            Member(),
            OURS,
            ["GOSSIP_KEY_FILE=/a"],
            "was deployed without cdh_secure_cluster, and an existing cluster",
        ),
        ({}, Member(cluster="theirs"), OURS, [], "is a member of another cluster than a"),
        ({"cdh_role": "server"}, CLIENT, OURS, [], 'has joined with cdh_role "client", not "server"'),
        ({"cdh_datacenter": "eu"}, CLIENT, OURS, [], 'has joined with cdh_datacenter "dc1", not "eu"'),
    ],
)
def test_a_host_that_is_not_as_its_data_say_is_left_alone(data, member, entry, lines, reason):
    found = fault(DEFAULTS | data, member, entry, with_block("", lines))
    assert found.startswith(reason) if reason else not found
