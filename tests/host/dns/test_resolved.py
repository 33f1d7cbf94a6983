"""systemd-resolved asks dnsmasq for Consul's names, and dnsmasq learns the domains of resolved's interfaces."""

from typing import NamedTuple

import pytest

from tests.host.conftest import FakeHost
from tests.host.dns.kit import RUNNING, SOCKETS, apply, update
from tests.host.dns.test_resolver import LISTENING, LOOP, RESOLVED

pytestmark = pytest.mark.usefixtures("booted")
GLOBAL, DELEGATE = "resolved.conf.d/consul-docker-host.conf", "dns-delegate.d/consul-docker-host.dns-delegate"
LINK = ["dns dummy0 169.254.1.1", "domain dummy0 ~consul", "default-route dummy0 no"]
OURS = "Link 4 (dummy0):"
NEW, OLD = "262 (262-1)", "252 (252.39-1~deb12u1)"
RESTART, RELOAD = "--no-block try-restart", "--no-block reload"
USUAL = {
    "srv/version": OLD,
    "srv/dns": "Global: 10.0.0.1 169.254.1.1\n",
    "srv/domain": f"{OURS} ~consul\n",
    "srv/dnssec": f"Global: no\n{OURS} no\n",
    "srv/dnsovertls": f"Global: no\n{OURS} no\n",
    SOCKETS: LISTENING.format("127.0.0.53%lo", RESOLVED),
    RUNNING: RESOLVED,
    "run/systemd/resolve/stub-resolv.conf": "nameserver 127.0.0.53\n",
}
UNNAMED = {"srv/domain": f"{OURS}\n"}
DELEGATED = UNNAMED | {"srv/version": NEW, "srv/dns": "Delegate consul-docker-host: 169.254.1.1\n"}
NO_PORT = {"etc/dnsmasq.d/pxe.conf": "port=0\n"}
BIND = {SOCKETS: LISTENING.format("169.254.1.1", "named.service")}


class Outcome(NamedTuple):
    """The commands for resolved's unit, the settings of our interface, and which of our files are hidden."""

    commands: list[str]
    told: list[str]
    hidden: list[str]


def applied_twice(host: FakeHost, files: dict[str, str]) -> Outcome:
    for path, text in (USUAL | files).items():
        host.write(path, text)
    (host.root / "etc/resolv.conf").symlink_to("../run/systemd/resolve/stub-resolv.conf")
    resolvectl = host.fake("resolvectl", f"[ $# -gt 1 ] || cat {host.root}/srv/$1")
    update(host)
    apply(host)
    apply(host)
    calls = (host.fakes / "systemctl.calls").read_text().splitlines()
    told = resolvectl.read_text().splitlines() if resolvectl.exists() else []
    hidden = [host.root / "run/systemd" / name for name in (GLOBAL, DELEGATE)]
    assert all(not path.is_symlink() and path.read_text() == "" for path in hidden if path.exists())
    return Outcome(
        [call.removesuffix(f" {RESOLVED}") for call in calls if call.endswith(RESOLVED) and "is-active" not in call],
        list(dict.fromkeys(call for call in told if len(call.split()) > 2)),
        [name for name, path in zip((GLOBAL, DELEGATE), hidden, strict=True) if path.exists()],
    )


CASES = {
    "it works": ({}, Outcome([], [], [])),
    "its stub has no interface": ({SOCKETS: LISTENING.format("127.0.0.53", RESOLVED)}, Outcome([], [], [])),
    "dnsmasq has the port of its stub": ({SOCKETS: LISTENING.format("*", "dnsmasq.service")}, Outcome([], [], [])),
    "it gave up its stub": ({SOCKETS: ""}, Outcome([RESTART], [], [])),
    "it started before our file came": ({"srv/dns": "Global:\n"}, Outcome([RESTART], [], [])),
    "our interface has no server": (UNNAMED, Outcome([], LINK, [])),
    "the last version without delegates": (UNNAMED | {"srv/version": "257.9 (257.9-1)"}, Outcome([], LINK, [])),
    "an unknown version": (UNNAMED | {"srv/version": ""}, Outcome([], LINK, [])),
    "it demands signatures and encryption": (
        dict.fromkeys(("srv/dnssec", "srv/dnsovertls"), f"Global: yes\n{OURS} yes\n"),
        Outcome([], ["dnssec dummy0 no", "dnsovertls dummy0 no"], []),
    ),
    "a delegate": (DELEGATED, Outcome([RELOAD], [], [GLOBAL])),
    "a delegate cannot be excepted": (
        DELEGATED | {"srv/dnssec": f"Global: yes\n{OURS} no\n"},
        Outcome([RELOAD], LINK, [GLOBAL, DELEGATE]),
    ),
    "dnsmasq has no port": (NO_PORT, Outcome([RESTART], [], [GLOBAL, DELEGATE])),
    "the same with delegates": (DELEGATED | NO_PORT, Outcome([RELOAD], [], [GLOBAL, DELEGATE])),
    "BIND has our address": (BIND, Outcome([RESTART], [], [GLOBAL, DELEGATE])),
    "BIND, with delegates": (DELEGATED | BIND, Outcome([RELOAD], [], [GLOBAL, DELEGATE])),
    # A server of resolved.conf is asked for all names, and is in the file that containers get.
    "dnsmasq asks it": (UNNAMED | dict([LOOP]), Outcome(["try-restart"], LINK, [GLOBAL])),
    "pods": (UNNAMED | {"var/lib/kubelet/pods/web": ""}, Outcome(["try-restart"], LINK, [GLOBAL])),
    "dnsmasq asks it, and no interface can have a server": (
        dict([LOOP]) | {"var/lib/consul-docker-host/on-loopback": ""},
        Outcome([RESTART], [], [GLOBAL, DELEGATE]),
    ),
}


@pytest.mark.parametrize(("files", "outcome"), CASES.values(), ids=CASES.keys())
def test_resolved_gets_only_what_it_lacks(host: FakeHost, files: dict[str, str], outcome: Outcome) -> None:
    assert applied_twice(host, files) == outcome


DOMAINS = {
    "a VPN beside the network": (
        f"Global: 169.254.1.1\nLink 2 (eth0): 10.0.0.1\nLink 3 (wg0): 10.8.0.1 fd00::1#dns.corp\n{OURS} 169.254.1.1\n",
        f"Global: ~consul\nLink 2 (eth0): lan\nLink 3 (wg0): ~corp.example ~.\n{OURS} ~consul\n",
        "corp.example/10.8.0.1 corp.example/fd00::1 lan/10.0.0.1",
    ),
    "a VPN beside servers of resolved.conf, with a continued line": (
        "Global: 10.0.0.1 169.254.1.1\nLink 2 (eth0):\nLink 3 (wg0): 10.8.0.1\n",
        "Global: ~consul\nLink 2 (eth0):\nLink 3 (wg0): ~corp.example\n        ~lab\n",
        "corp.example/10.8.0.1 lab/10.8.0.1",
    ),
    "a single interface": ("Global: 169.254.1.1\nLink 2 (eth0): 10.0.0.1\n", "Link 2 (eth0): lan\n", ""),
    "another delegate": (
        "Link 2 (eth0): 10.0.0.1\nDelegate corp: 10.8.0.1\nDelegate consul-docker-host: 169.254.1.1\n",
        "Delegate corp: ~corp.example\nDelegate consul-docker-host: ~consul\n",
        "corp.example/10.8.0.1",
    ),
    # A DHCP server or VPN chooses them, and of two domains dnsmasq follows the longer one.
    "domains within Consul's": (
        "Global: 10.0.0.1\nLink 3 (wg0): 10.8.0.1\n",
        "Link 3 (wg0): ~consul ~Service.Consul ~site.example ~dc1.site.example ~myconsul ~consul.example ~example\n",
        "consul.example/10.8.0.1 example/10.8.0.1 myconsul/10.8.0.1",
    ),
}


@pytest.mark.parametrize(("servers", "domains", "lines"), DOMAINS.values(), ids=DOMAINS.keys())
def test_containers_get_a_domain_from_its_own_servers(host: FakeHost, servers: str, domains: str, lines: str) -> None:
    consul = "server=/site.example/169.254.1.1#8600\n"
    applied_twice(host, {"srv/dns": servers, "srv/domain": domains, "run/consul-docker-host/consul.servers": consul})
    assert host.read("run/consul-docker-host/servers") == "".join(f"server=/{x}\n" for x in lines.split()) + consul
