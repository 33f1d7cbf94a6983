"""HOST_INTERFACE, or a network in HOST_IP, chooses the agent's address; without it, Consul does not start."""

import json

import pytest

from host_program.consul.private_network import NOWHERE
from tests.host.conftest import SCRIPTS, needs_root
from tests.host.consul.test_advertise import OURS, SETTINGS, STATE, interface
from tests.host.inplace import run_in_place

pytestmark = [needs_root, pytest.mark.slow]
UPLINK = f"{interface('up0', '198.51.101.7/24')}; ip route add default via 198.51.101.1"
INNER = interface("docker0", "10.77.9.1/24")
START = f"""
/{SCRIPTS}/render consul >/dev/null && echo '{{"started": true}}' || echo '{{}}'
cat /run/consul-docker-host/consul.d/host.json 2>/dev/null || echo '{{}}'"""


def starts(host, *changes):
    """Return for a start after each change the address that it has, or None if it is refused."""
    host.replace("systemctl", "exit 0")
    script = "\n".join(["set -e", STATE, OURS, UPLINK, INNER, *(f"{change}{START}" for change in changes)])
    result = run_in_place(host, script)
    lines = [json.loads(line) for line in result.stdout.splitlines()]
    pairs = list(zip(lines[::2], lines[1::2], strict=True))
    # A unit of the administrator's starts Consul regardless.
    assert {files.get("bind_addr") for start, files in pairs if not start} <= {NOWHERE}
    return [files.get("bind_addr") if start else None for start, files in pairs], result.stderr


@pytest.mark.parametrize(
    ("lines", "place"),
    [
        ("HOST_INTERFACE=wg0", "on wg0"),
        ("HOST_IP=10.77.0.0/16", "in 10.77.0.0/16"),
        ("HOST_IP=10.77.0.0/24\\nHOST_INTERFACE=wg0", "on wg0 in 10.77.0.0/24"),
    ],
)
def test_an_interface_is_waited_for_and_followed(host, lines, place):
    other = "ip address flush dev wg0; ip address add 10.77.0.9/8 dev wg0"
    changes = (f"printf '{lines}\\n' >{SETTINGS}", interface("wg0", "10.77.0.2/24"), other, "ip link delete wg0")
    addresses, errors = starts(host, *changes)
    assert addresses == [None, "10.77.0.2", "10.77.0.9", None]
    assert f"Consul is not started: this host has no IPv4 address {place} yet" in errors


def test_an_interface_gives_its_private_address_and_one_in_host_ip_overrides(host):
    both = f"ip address add 10.1.1.1/24 dev up0; echo HOST_INTERFACE=up0 >{SETTINGS}"
    assert starts(host, both, f"echo HOST_IP=198.51.101.7 >>{SETTINGS}")[0] == ["10.1.1.1", "198.51.101.7"]


@pytest.mark.parametrize("line", ["HOST_INTERFACE=wg0,wg1", "HOST_INTERFAC=wg0", "HOST_IP=10.77.0.0/33"])
def test_a_mistaken_line_does_not_lead_to_the_public_address(host, line):
    addresses, errors = starts(host, f"echo {line} >{SETTINGS}")
    assert (addresses, f"{SETTINGS}:1" in errors) == ([None], True)
