"""The item "services" in the cases that tests/install/test_hardened_network.py has no hosts for."""

import json

import pytest

from host_program.firewall.port_facts import PortFacts
from host_program.health.checks import exposure, worst
from host_program.health.examination import examine
from host_program.health.probes.published import Published
from host_program.settings import load_host
from tests.host.faults_docker import table
from tests.host.healthy import DATA, in_process

ADDRESSES = """\
2: eth0    inet 10.0.0.5/24 scope global eth0
2: eth0    inet6 fd00::5/64 scope global
4: docker0    inet 172.17.0.1/16 scope global docker0
"""
DNAT = "-A PREROUTING ! -i docker0 -p tcp -m tcp --dport 32768 -j DNAT --to-destination 172.17.0.2:80"
PUBLISHED = f"*nat\n:PREROUTING ACCEPT [0:0]\n{DNAT}\nCOMMIT\n"
LISTENING = "sl\n0: 00000000:8000 00000000:0000 0A 0 0 0 0 0 1\n"
ESTABLISHED = "-A INPUT -m state --state ESTABLISHED -j ACCEPT"
OPEN = "iptables -I INPUT -s 10.0.0.0/24 -p tcp --dport 32768 -j ACCEPT; and the same in"
WEB = "web at 10.0.0.5:32768"


@pytest.fixture
def services(healthy, monkeypatch, capsys):
    """Give what returns the item's lines, for a host with a service, these other members, and these rules."""
    healthy.set_answer("addresses", ADDRESSES)
    healthy.host.write("proc/net/tcp", LISTENING)
    in_process(healthy, monkeypatch, capsys)

    def lines(rules, *, state, members=("10.0.0.6", "10.0.0.7"), **service):
        others = [{"Name": each, "Addr": each, "Status": 1} for each in members]
        healthy.set_answer("agent.members", json.dumps(json.loads(DATA["agent.members"])[:1] + others))
        web = {"ID": "web", "Service": "web", "Port": 32768} | service
        healthy.set_answer("agent.services", json.dumps({"web": web}))
        healthy.set_answer("iptables", rules)
        _, found = examine(load_host(str(healthy.host.root)))
        own = [line for line in found if line.item == "services"]
        assert worst(own) == state
        return [line.finding[:3] for line in own]

    return lines


def test_a_rule_that_stops_every_member_breaks_the_item(services):
    ((_, text, remedy),) = services(table("DROP", ESTABLISHED), state="broken")
    assert text == f"other hosts cannot reach {WEB}: packets are dropped by chain INPUT of iptables (policy DROP)"
    assert remedy.startswith(OPEN)


def test_a_rule_that_stops_some_members_is_a_warning_with_their_addresses(services):
    ((_, text, _),) = services(table("DROP", "-A INPUT -s 10.0.0.6/32 -j ACCEPT"), state="warn")
    assert text.startswith(f"10.0.0.7 cannot reach {WEB}")


def test_a_host_without_a_cluster_only_warns(services):
    ((_, _, remedy),) = services(table("DROP"), state="warn", members=())
    assert remedy.startswith(OPEN)


def test_consuls_ports_count_on_a_lone_server_only_while_it_waits_for_others(services, healthy):
    itself = json.loads(DATA["agent.self"])
    itself["Member"] |= {"Port": 8301, "Tags": {"port": "8300"}}
    healthy.set_answer("agent.self", json.dumps(itself))
    assert services(table("DROP"), state="ok", members=(), Port=0) == []
    healthy.set_answer("status.leader", '""')
    ((_, text, _),) = services(table("DROP"), state="warn", members=(), Port=0)
    assert "Consul's gossip at 10.0.0.5:8301, consul at 10.0.0.5:8300" in text


def test_a_public_network_is_opened_only_to_the_members(services, healthy):
    healthy.set_answer("addresses", f"{ADDRESSES}3: eth1    inet 198.51.101.7/24 scope global eth1\n")
    ((_, _, remedy),) = services(table("DROP"), state="broken", members=["198.51.101.8"], Address="198.51.101.7")
    assert remedy.startswith("iptables -I INPUT -s 198.51.101.8 -p tcp --dport 32768 -j ACCEPT;")
    assert services(table("DROP"), state="ok", members=(), Address="198.51.101.7") == []


@pytest.mark.parametrize("cluster", ["10.0.0.5", "198.51.101.7"])
def test_a_private_port_is_not_exposed_at_a_public_address(services, healthy, cluster):
    def exposed():
        facts, _ = examine(load_host(str(healthy.host.root)))
        guard = facts.guard._replace(ports=ports, is_current=True)
        facts = facts._replace(guard=guard, published=Published(ports=frozenset({32768})))
        return [each.text for each in exposure.check(facts) if "services are open" in each.text]

    healthy.set_answer("addresses", f"{ADDRESSES}3: eth1    inet 198.51.101.7/24 scope global eth1\n")
    healthy.set_answer("ps", "db\tbridge\t0.0.0.0:32768->80/tcp\n")
    services(table("ACCEPT"), state="ok")
    ports = PortFacts(private=(("ip", "udp", "32768"), ("ip6", "tcp", "32768")))
    assert len(exposed()) == 1
    ports = PortFacts(private=(("ip", "tcp", "32760-32769"),), entrances=(("eth0", cluster),))
    assert exposed() == []


def test_an_unknown_condition_is_not_reported_as_a_fact(services):
    ((_, text, _),) = services(table("DROP", "-A INPUT -m set --match-set friends src -j ACCEPT"), state="warn")
    assert text.startswith(f"other hosts may not reach {WEB}")
    assert services(table("ACCEPT", "-A INPUT -m set --match-set banned src -j DROP"), state="ok") == []


@pytest.mark.parametrize("service", [{"Tags": ["firewalled"]}, {"Address": "10.0.0.9"}, {"Port": 81}])
def test_a_service_that_is_restricted_elsewhere_or_not_listening_is_left_out(services, service):
    assert services(table("DROP"), state="ok", **service) == []


def test_the_rules_of_ipv6_count_for_an_ipv6_address(services, healthy):
    healthy.set_answer("ip6tables", table("DROP"))
    (healthy.host.fakes / "ip6tables-save").write_text('#!/bin/sh\ncat "$D/ip6tables"\n')
    (healthy.host.fakes / "ip6tables-save").chmod(0o755)
    ((_, _, remedy),) = services(table("ACCEPT"), state="warn", Address="fd00::5")
    assert remedy.startswith("ip6tables -I INPUT -s fd00::/64 -p tcp --dport 32768 -j ACCEPT")


def test_disabled_ipv6_is_named_for_a_service_that_has_lost_its_address(services, healthy):
    healthy.host.write("proc/sys/net/ipv6/conf/all/disable_ipv6", "1\n")
    healthy.host.write("etc/sysctl.conf", "net.ipv6.conf.all.disable_ipv6=1\n")
    ((_, text, _),) = services(table("ACCEPT"), state="warn", Address="fd01::5")
    assert text.endswith("net.ipv6.conf.all.disable_ipv6 is 1, as set in /etc/sysctl.conf:1")


def test_the_remedy_for_forwarding_edits_each_file_that_counts(services, healthy):
    host, off = healthy.host, "net.ipv4.ip_forward = 0\n"
    for key in ("ip_forward", "conf/eth0/forwarding"):
        host.write(f"proc/sys/net/ipv4/{key}", "0\n")
    host.write("etc/sysctl.conf", f"#{off}-net.ipv4.conf.*.forwarding=0\nnet.ipv6.conf.all.forwarding = 0\n{off}")
    host.write("etc/sysctl.d/10-overriding.conf", "")
    (host.root / "etc/sysctl.d/99-sysctl.conf").symlink_to("../sysctl.conf")
    host.write("usr/lib/sysctl.d/10-overriding.conf", off)
    host.write("usr/lib/sysctl.d/20-vendor.conf", off)
    ((_, text, remedy),) = services(PUBLISHED, state="broken")
    assert "net.ipv4.ip_forward is 0, as set in /etc/sysctl.conf:2 and /etc/sysctl.conf:4 and /usr/lib" in text
    assert remedy.split(" && ") == [
        "sed -i '2s/=.*/= 1/;4s/=.*/= 1/' /etc/sysctl.conf",
        "sed '1s/=.*/= 1/' /usr/lib/sysctl.d/20-vendor.conf >/etc/sysctl.d/20-vendor.conf",
        "echo 1 >/proc/sys/net/ipv4/ip_forward",
    ]
    assert services(table("ACCEPT"), state="ok") == []
