"""What a removal leaves: the programs by name, and where they serve the network."""

from pyinfra_deploy.reports.left import describe_left


def test_equal_hosts_share_a_line_and_open_ports_are_named() -> None:
    found = {
        "a": {"consul": "", "dockerd": ""},
        "b": {"dnsmasq": "0.0.0.0:53 [::]:53 "},
        "c": {"consul": "", "dockerd": ""},
    }
    assert list(describe_left(found)) == [
        "a, c: still installed: consul, dockerd",
        "b: still installed: dnsmasq (serves 0.0.0.0:53, [::]:53)",
    ]
