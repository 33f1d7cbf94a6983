"""The commands that admit callers to a published port are those of the program that owns the rules."""

import json
import subprocess
from pathlib import Path

import pytest

from host_program.firewall.trace import crossing, drops, iptables_rules, nft_rules
from host_program.firewall.trace.openings import Openings
from host_program.firewall.trace.tracked import Connection
from host_program.settings import load_host
from tests.host.conftest import FakeHost
from tests.support.needs import need

CONNECTION = Connection("10.0.0.6", "10.0.0.5", "tcp", 8080)
CONTAINER = crossing.End("172.17.0.2", 80, "docker0")


def strict_nftables() -> drops.Rules:
    """Return the rules of StrictForwardPorts=yes as the kernel lists them."""
    need("root", "nftables")
    table = """table inet firewalld {
        chain filter_FORWARD_dnat { reject with icmpx admin-prohibited; }
        chain filter_FORWARD {
            type filter hook forward priority 10; ct state established,related accept
            ct status dnat jump filter_FORWARD_dnat
        }
    }"""
    argv = ["unshare", "--net", "sh", "-c", "nft -f - && nft -j list ruleset"]
    listed = subprocess.run(argv, input=table, capture_output=True, text=True, check=True)
    return drops.Rules({}, nft_rules.parse(json.loads(listed.stdout)))


def strict_iptables() -> drops.Rules:
    """Return the same rules with FirewallBackend=iptables."""
    saved = (
        "*filter\n:FORWARD ACCEPT [0:0]\n:FORWARD_dnat - [0:0]\n"
        "-A FORWARD -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT\n"
        "-A FORWARD -m conntrack --ctstate DNAT -j FORWARD_dnat\n-A FORWARD_dnat -j REJECT\nCOMMIT\n"
    )
    return drops.Rules({"iptables": iptables_rules.parse(saved)}, nft_rules.parse({}))


@pytest.mark.parametrize("make_rules", [strict_nftables, strict_iptables])
def test_strict_forward_ports_is_named_and_changed_in_firewalld(host: FakeHost, tmp_path: Path, make_rules) -> None:
    """From version 2.2 on, firewalld owns its table, and the kernel refuses a change by nft."""
    rules = make_rules()
    (drop,) = crossing.find_drops_to_container(rules, CONNECTION, "eth0", CONTAINER)
    assert "StrictForwardPorts=yes" in drops.describe_drop(drop)
    opening = Openings(load_host(str(host.root)), rules).for_callers(drop, CONNECTION, "eth0")
    edit, reload = opening.commands
    assert (reload, opening.saved) == ("firewall-cmd --reload", "")
    # Fedora's file is a symlink to that of its edition.
    (tmp_path / "server.conf").write_text("# StrictForwardPorts\nStrictForwardPorts=yes\n")
    (tmp_path / "firewalld.conf").symlink_to("server.conf")
    subprocess.run(["sh", "-c", edit.replace("/etc/firewalld", str(tmp_path))], check=True)
    assert (tmp_path / "server.conf").read_text() == "# StrictForwardPorts\nStrictForwardPorts=no\n"
