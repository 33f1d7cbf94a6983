"""Which bridges are admitted and which are blocked, from the lines of `ip`."""

import pytest

from host_program.firewall import bridges
from host_program.firewall.interfaces import Network, Route, parse_interfaces, parse_routes

LINKS = parse_interfaces(
    [
        r"2: eth0: <UP> mtu 1500 master docker0 state UP\    link/ether 02:00:00:00:00:01 \    bridge_slave state",
        r"3: docker0: <UP> mtu 1500\    link/ether 02:00:00:00:00:02 \    bridge forward_delay 1500",
        r"4: apps: <UP> mtu 1500\    link/ether 02:00:00:00:00:03 \    bridge forward_delay 1500",
        r"5: veth1@if2: <UP> master apps\    link/ether 02:00:00:00:00:04 link-netnsid 0 \    veth \    bridge_slave",
        r"6: cni0: <UP> mtu 1500\    link/ether 02:00:00:00:00:05 \    bridge forward_delay 1500",
    ]
)


@pytest.mark.parametrize(
    ("patterns", "refused", "unknown"),
    [
        ((), ("docker0",), ("apps",)),
        (("docker0",), (), ("apps",)),
        (("app*",), ("docker0",), ()),
        (("app", "docker"), ("docker0",), ("apps",)),
    ],
)
def test_a_bridge_that_the_setting_allows_is_not_blocked(
    patterns: tuple[str, ...], refused: tuple[str, ...], unknown: tuple[str, ...]
) -> None:
    found = bridges.classify(Network(LINKS), bridges.Names(), own="dummy0", patterns=patterns)
    assert (found.refused, found.unknown, found.admitted) == (refused, unknown, ("cni0",))


@pytest.mark.parametrize(
    ("other", "has_shortcut"),
    [("10.0.0.0/8", True), ("10.5.1.0/24", True), ("10.5.0.128/25", False), ("10.5.0.9", False)],
)
def test_a_network_of_which_a_part_is_elsewhere_has_no_shortcut(other: str, *, has_shortcut: bool) -> None:
    routes = parse_routes(["10.5.0.0/24 dev cni0 proto kernel", f"{other} via 192.0.2.1 dev eth1 table 7"])
    found = bridges.classify(Network(LINKS, routes), bridges.Names(), own="dummy0", patterns=())
    assert found.networks == ((("cni0", "10.5.0.0/24"),) if has_shortcut else ())


def test_a_route_with_several_gateways_counts_for_each_interface() -> None:
    line = r"default \	nexthop via 10.0.0.1 dev a weight 1 \	nexthop via 10.1.0.1 dev b weight 1"
    assert parse_routes([line]) == (Route("default", "a", has_gateway=True), Route("default", "b", has_gateway=True))
