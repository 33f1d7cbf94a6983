"""Where a firewall drops the questions of containers, no file that they copy names our dnsmasq."""

import pytest

from host_program.firewall.trace.iptables_rules import matches
from host_program.firewall.trace.packet import Packet
from tests.host.conftest import COMMAND, FakeHost

FILE = "etc/resolv.conf"
MARK = "var/lib/consul-docker-host/cut-off"
TEXT = "nameserver 10.0.0.1\n"
RULES = "*filter\n:INPUT {} [0:0]\n:FORWARD ACCEPT [0:0]\n:OUTPUT ACCEPT [0:0]\n-A INPUT -i lo -j ACCEPT\n{}COMMIT\n"
REFUSAL = 'iifname != "lo" ip daddr 169.254.1.1 udp dport 53 reject with icmp port-unreachable'
ALLOWED = "-A INPUT -d 169.254.1.1/32 -j ACCEPT\n"


def set_rules(host: FakeHost, policy: str, rule: str = "") -> None:
    host.write("srv/rules", RULES.format(policy, rule))
    host.fake("iptables-save", f"cat {host.root}/srv/rules")


def apply(host: FakeHost) -> None:
    """Do what `apply` does on a running system."""
    host.call(COMMAND, "apply")
    host.script("resolver", "apply")


@pytest.mark.slow
def test_the_host_keeps_its_servers_until_the_firewall_lets_containers_in(host: FakeHost) -> None:
    host.fake("dockerd")
    host.write(FILE, TEXT)
    set_rules(host, "DROP")
    output = host.call(COMMAND, "cut-off", "--first").stdout
    assert "to go on: iptables -I INPUT -d 169.254.1.1 -j ACCEPT" in output
    apply(host)
    assert host.read(FILE) == TEXT
    way = host.script("resolver", "path").stdout
    assert "each name would wait for dnsmasq (packets are dropped by chain INPUT of iptables" in way
    assert "-> iptables -I INPUT -d 169.254.1.1 -j ACCEPT" in host.call(COMMAND, "plan").stdout

    set_rules(host, "DROP", ALLOWED)
    apply(host)

    assert host.read(FILE).startswith("nameserver 169.254.1.1 ")
    assert not (host.root / MARK).exists()


@pytest.mark.parametrize(
    ("policy", "rule"), [("ACCEPT", ""), ("DROP", ALLOWED), ("ACCEPT", "-A INPUT -j REJECT\n")], ids=str
)
def test_a_firewall_that_answers_or_accepts_changes_nothing(host: FakeHost, policy: str, rule: str) -> None:
    host.fake("dockerd")
    set_rules(host, policy, rule)
    host.call(COMMAND, "cut-off", "--first")
    assert not (host.root / MARK).exists()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("resolv_conf", "rule"),
    [
        # Hardened hosts keep their programs from the cloud's metadata service.
        (TEXT, "-A OUTPUT -d 169.254.0.0/16 -j DROP\n"),
        # Ours would be the only server.
        (f"options timeout:1 rotate\n{TEXT}", "-A OUTPUT -d 169.254.0.0/16 -j REJECT\n"),
    ],
    ids=["drop", "reject"],
)
def test_a_host_whose_own_queries_are_dropped_keeps_its_servers(host: FakeHost, resolv_conf: str, rule: str) -> None:
    host.write(FILE, resolv_conf)
    set_rules(host, "ACCEPT", rule)
    output = host.call(COMMAND, "cut-off", "--first").stdout
    assert "to go on: iptables -I OUTPUT -d 169.254.1.1 -j ACCEPT" in output
    apply(host)
    assert host.read(FILE) == resolv_conf


@pytest.mark.parametrize("rule", ["", "-A OUTPUT -d 169.254.0.0/16 -j DROP\n"], ids=["containers", "host"])
def test_a_host_that_uses_dnsmasq_already_goes_on_and_is_warned(host: FakeHost, rule: str) -> None:
    """Its administrator may have enabled the firewall since, and its programs may need Consul's names."""
    host.fake("dockerd")
    host.write(FILE, f"nameserver 169.254.1.1 # consul-docker-host\n{TEXT}")
    set_rules(host, "DROP", rule)
    output = host.call(COMMAND, "cut-off").stderr
    assert ("each name waits" if rule else "containers do not find Consul's names") in output
    assert f"to go on: iptables -I {'OUTPUT' if rule else 'INPUT'} -d 169.254.1.1 -j ACCEPT" in output
    assert not (host.root / MARK).exists()
    assert (REFUSAL in host.script("guard", "rules").stdout) is (not rule)


def test_the_guard_refuses_what_containers_ask_until_the_firewall_lets_them_in(host: FakeHost) -> None:
    """Docker may be installed after the package, and its containers copy the host's name servers."""
    host.write(FILE, f"nameserver 169.254.1.1 # consul-docker-host\n{TEXT}")
    set_rules(host, "DROP")
    assert REFUSAL not in host.script("guard", "rules").stdout
    host.fake("dockerd")
    host.call(COMMAND, "cut-off")
    assert REFUSAL in host.script("guard", "rules").stdout
    set_rules(host, "DROP", ALLOWED)
    host.call(COMMAND, "cut-off")
    assert REFUSAL not in host.script("guard", "rules").stdout


def test_a_firewall_that_came_before_our_line_is_found_by_an_apply(host: FakeHost) -> None:
    """An image has no firewall at work while the package is installed."""
    host.fake("dockerd")
    host.write(FILE, TEXT)
    set_rules(host, "DROP")
    host.call(COMMAND, "cut-off")
    apply(host)
    assert host.read(FILE) == TEXT
    assert (host.root / MARK).exists()


@pytest.mark.parametrize("condition", ["-m recent --rsource", "-m socket --transparent", "-m mark --mark 1"])
def test_an_unknown_condition_does_not_hide_the_target_of_a_rule(condition):
    packet = Packet("input", "docker0", "172.17.0.2", "169.254.1.1", "udp", 53)
    assert matches((*condition.split(), "-j", "DROP"), packet) == (None, "DROP", False)
