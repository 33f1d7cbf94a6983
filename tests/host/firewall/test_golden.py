"""The rules that the guard loads on a dozen kinds of hosts are those of golden/; --rewrite-golden writes them."""

from pathlib import Path
from typing import NamedTuple

import pytest

from tests.host.conftest import SCRIPTS, FakeHost, needs_root
from tests.host.firewall.common import LISTENER
from tests.host.wires import ip, make_network

GOLDEN = Path(__file__).with_name("golden")
SETTINGS = "etc/default/consul-docker-host"
STATE = "var/lib/consul-docker-host"


class Case(NamedTuple):
    """A host: its files, its bridges that have a container, further words for `ip`, and what its nft refuses."""

    files: dict[str, str]
    bridges: tuple[str, ...] = ("docker0",)
    commands: tuple[str, ...] = ()
    refused: str = "nothing"


CASES = {
    "default": Case({}),
    "no-container": Case({}, (), ("link add docker0 up type bridge", "address add 172.17.0.1/16 dev docker0")),
    "access-full": Case({SETTINGS: "CONSUL_ACCESS=full\n"}),
    "access-read": Case({SETTINGS: "CONSUL_ACCESS=read\n"}),
    "access-dns": Case({SETTINGS: "CONSUL_ACCESS=dns\n"}),
    "existing-consul": Case({f"{STATE}/living-consul": "", f"{STATE}/closed-before": ""}),
    "bridges-setting": Case({SETTINGS: "BRIDGES='app* tun0'\n"}, ("docker0", "apps")),
    "engines": Case({"etc/cni/net.d/a.conf": '{"bridge": "apps"}'}, ("br-0123456789ab", "cni0", "podman1", "apps")),
    "blocked-bridges": Case({}, ("docker0", "vz-apps"), ("route add default via 172.30.0.2",)),
    "published-port": Case({"proc/net/tcp": LISTENER}),
    "local-networks-only": Case({"run/consul-docker-host/local-names": ""}),
    "refused-containers": Case({f"{STATE}/refused-containers": ""}),
    "old-kernel": Case(
        {"proc/sys/kernel/osrelease": "5.10.0\n", "proc/sys/net/mptcp/enabled": "1\n"}, refused="ct count|arp saddr"
    ),
    "cloud": Case({SETTINGS: "RETRY_JOIN='provider=aws'\n", "proc/sys/net/ipv4/conf/all/accept_source_route": "0\n"}),
    "private-ports": Case(
        {
            SETTINGS: "HOST_INTERFACE=uplink\n",
            f"{STATE}/shop.ports": '[["db", "udp", "7000-7009", "7000-7009"], ["web", "tcp", "", "80"]]',
            f"{STATE}/shop.restricted": '[["db", "udp", "7005-7009", "7005-7009"]]',
            f"{STATE}/members.json": '{"203.0.113.7": 0, "2001:db8::7": 0}',
            f"{STATE}/ports.seen": '["", [["ip", "tcp", "32768"]], [["br-0123456789ab", "tcp", "80"]]]',
        },
        commands=("route add default via 10.99.0.2",),
    ),
    "join-token-command": Case(
        {SETTINGS: "JOIN_TOKEN_COMMAND=true\n", f"{STATE}/former-choices/CLOUD_METADATA": '{"bridge": "docker0"}'}
    ),
    "container-host": Case({"run/systemd/container": "lxc\n"}),
}


@needs_root
@pytest.mark.parametrize("name", CASES)
def test_the_loaded_rules_are_the_golden_ones(host: FakeHost, pytestconfig: pytest.Config, name: str) -> None:
    case = CASES[name]
    for path, text in {"etc/passwd": "consul:x:990:990::/:/bin/false\n", **case.files}.items():
        host.write(path, text)
    host.replace("systemctl", "exit 1")
    refuse = f"""rules=$(cat); ! echo "$rules" | grep -Eq '{case.refused}' || exit 1"""
    host.replace("nft", f'case $1 in -c) {refuse} ;; -f) {refuse}; echo "$rules" >>loaded ;; *) exit 1 ;; esac')
    with make_network() as network:
        for number, bridge in enumerate(case.bridges):
            for words in (
                f"link add {bridge} up type bridge",
                f"address add 172.30.{number}.1/24 dev {bridge}",
                f"link add veth{number} up master {bridge} type veth peer name eth{number} netns {network.container}",
            ):
                ip(*words.split(), netns=network.host)
        for words in case.commands:
            ip(*words.split(), netns=network.host)
        # IPv6 gives an interface its route a moment after it is up.
        ip("route", "replace", "fe80::/64", "dev", "uplink", netns=network.host)
        host.call(f"{SCRIPTS}/guard", "up", netns=network.host)

    loaded = "".join(f"{line.rstrip()}\n" for line in host.read("loaded").splitlines())
    if pytestconfig.getoption("rewrite_golden"):
        (GOLDEN / f"{name}.nft").write_text(loaded)
    assert loaded == (GOLDEN / f"{name}.nft").read_text()
