"""What the forwarder does beside keeping the order: caches, floods, loops, and the time after an outage."""

import re
import socket
import time
from pathlib import Path

import dns.edns
import dns.message
import dns.query
import dns.rcode
import pytest

from host_program.dns import failover
from tests.host.dns.site_kit import running_site
from tests.host.dns_cluster import BARE_DNSMASQ, FORWARDER, OURS, PORT_53, wait_until
from tests.support.programs.site_servers import INTERNAL, TTL
from tests.support.sites import Site

NAME = f"db.{INTERNAL}"


@pytest.mark.parametrize(("servers", "ttl"), [("answers answers", TTL), ("fails answers", 0), ("fails denies", 0)])
def test_only_the_first_servers_answers_may_be_cached(tmp_path, servers, ttl):
    with running_site(tmp_path, Site(servers)) as (cluster, _):
        answer = cluster.ask(FORWARDER, NAME, size=1232)
    assert ([each.ttl for each in answer.answer + answer.authority], answer.payload) == ([ttl], 1232)


def test_a_later_server_learns_no_name_while_the_first_one_answers(tmp_path):
    with (
        running_site(tmp_path, Site("slow stopped")) as (cluster, trial),
        cluster.inside(lambda: socket.socket(type=socket.SOCK_DGRAM)) as second,
    ):
        second.bind((trial.stages[0].addresses[1], 53))
        assert cluster.addresses(PORT_53, NAME) == ["10.7.7.1"]
        second.sendto(b"end", second.getsockname())
        assert not any(b"corp" in each for each in iter(lambda: second.recv(512), b"end"))


def test_a_silent_server_is_waited_for_in_full_only_once(tmp_path):
    with running_site(tmp_path, Site("silent answers")) as (cluster, _):
        assert cluster.addresses(PORT_53, f"first.{NAME}", seconds=6) == ["10.7.7.2"]
        query = dns.message.make_query(f"second.{NAME}", "A")
        assert cluster.inside(lambda: dns.query.udp(query, OURS, 3)).answer[0][0].address == "10.7.7.2"


def test_a_late_refusal_reaches_each_client(tmp_path):
    """After 50 queries dnsmasq sends one to all its servers, and counts the replies to its repetitions."""
    with (
        running_site(tmp_path, Site("silent refuses", "impatient")) as (cluster, _),
        cluster.inside(lambda: socket.socket(type=socket.SOCK_DGRAM)) as link,
    ):
        link.settimeout(5)
        for number in range(60):
            link.sendto(dns.message.make_query(f"{number}.{NAME}", "A").to_wire(), PORT_53)
        assert [dns.message.from_wire(link.recv(512)).rcode() for _ in range(60)] == [dns.rcode.REFUSED] * 60


def test_a_flood_of_unanswered_names_takes_neither_the_memory_nor_the_next_answer(tmp_path):
    with running_site(tmp_path, Site("stopped stopped")) as (cluster, trial):
        process = Path(f"/proc/{cluster.processes['forwarder'].pid}")
        # It answers the company's names, and passes all others to a socket that nobody reads.
        first, second = trial.stages[0].addresses
        place = (f"--listen-address={first}", "--bind-interfaces", "--no-resolv", "--dns-forward-max=20000")
        # With a random port for each query, it would poll thousands of sockets, fall behind, and drop queries.
        names = (f"--address=/{INTERNAL}/10.7.7.1", f"--server={second}", "--query-port=5300")
        cluster.start("first", *BARE_DNSMASQ, *place, *names)
        with cluster.inside(lambda: socket.socket(type=socket.SOCK_DGRAM)) as link:
            link.bind((second, 53))
            wait_until(lambda: cluster.addresses(FORWARDER, NAME), "the first server")
            opened = []
            for number in range(4000):
                link.sendto(dns.message.make_query(f"{number}.example", "A", id=number).to_wire(), FORWARDER)
                if number % 200 == 199:
                    assert cluster.addresses(FORWARDER, NAME, seconds=10) == ["10.7.7.1"]
                    opened.append(len(list((process / "fd").iterdir())))
            # On a busy machine, the first queries time out before the last are sent.
            assert 100 < max(opened) < 2100
        assert int(re.search(r"VmHWM:\s*(\d+)", (process / "status").read_text())[1]) < 60_000
    assert (tmp_path / "forwarder.log").read_text() == ""


def test_a_server_that_leads_back_to_dnsmasq_is_left_out(tmp_path):
    with running_site(tmp_path, Site("stopped answers")) as (cluster, trial):
        place = (f"--listen-address={trial.stages[0].addresses[0]}", "--bind-interfaces", "--no-resolv")
        cluster.start("loop", *BARE_DNSMASQ, *place, f"--server={OURS}")
        wait_until(lambda: cluster.ask((trial.stages[0].addresses[0], 53), "version.bind", "TXT", rdclass="CH"), "it")
        cluster.processes["dnsmasq"].send_signal(1)
        time.sleep(0.3)
        answer = cluster.ask(PORT_53, NAME, seconds=6).answer[0]
    # After a wait for the first server, the TTL would be 0.
    assert (answer[0].address, answer.ttl) == ("10.7.7.2", TTL)


def test_dnsmasq_asks_the_servers_itself_while_the_forwarder_cannot_run(tmp_path):
    with running_site(tmp_path, Site("answers refuses")) as (cluster, _):
        cluster.stop("forwarder")
        cluster.host.script("dnsmasq", "--bypass")
        wait_until(lambda: cluster.addresses(PORT_53, NAME, seconds=0.5) == ["10.7.7.1"], "the name")
        cluster.host.script("dnsmasq", "--no-bypass")
        with pytest.raises(dns.exception.Timeout):
            cluster.ask(PORT_53, NAME, seconds=0.3)


def test_lines_that_name_no_address_are_passed_over(tmp_path):
    with running_site(tmp_path, Site("answers denies")) as (cluster, trial):
        cluster.host.write("etc/resolv.conf", f"nameserver 10.0..1\nnameserver ns.example\n{trial.stages[0].lines}")
        cluster.host.script("resolver", "apply")
        for is_tcp in (False, True):
            assert cluster.addresses(FORWARDER, NAME, is_tcp=is_tcp) == ["10.7.7.1"]


def test_only_the_cookie_is_removed_from_a_query():
    subnet = dns.edns.ECSOption("192.0.2.0", 24)
    query = dns.message.make_query(NAME, "A", options=[dns.edns.CookieOption(b"12345678", b""), subnet])
    assert list(dns.message.from_wire(failover.remove_cookie(query.to_wire())).options) == [subnet]


def test_a_truncated_reply_keeps_its_bytes():
    reply = dns.message.make_response(dns.message.make_query(NAME, "A"))
    reply.answer.append(dns.rrset.from_text(f"{NAME}.", 60, "IN", "A", "10.7.7.1"))
    whole = reply.to_wire()
    for size in range(12, len(whole) - 4):
        assert failover.forbid_caching(whole[:size]) == whole[:size]


@pytest.mark.parametrize(
    ("code", "flags", "is_error"),
    [("NOERROR", "RA", False), ("NOERROR", "AA", False), ("NOERROR", "", True), ("NOTIMP", "RA", True)],
)
def test_a_server_that_does_not_recurse_is_passed_over_as_by_glibc(code, flags, is_error):
    reply = dns.message.make_response(dns.message.make_query(NAME, "A"))
    reply.flags |= dns.flags.from_text(flags)
    reply.set_rcode(dns.rcode.from_text(code))
    assert failover.is_error(reply.to_wire()) is is_error
