"""Find the reasons why the host itself should not use dnsmasq. Each start of dnsmasq records them, by these kinds.

off       it was switched off before this package came, and would serve DHCP
port      it does not answer at port 53
held      another program answers at our address
command   a drop-in starts it without our arguments
servers   it asks no server for outside names
loop      it asks systemd-resolved for all names, which must not ask dnsmasq for them
filter    it removes answers that the servers of the network give
pods      pods would ask it as well
lan       containers that do not reach it would ask it as well
firewall  its rules drop the packets of containers, or of this host (firewall/firewall_block.py)
"""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from host_program import state
from host_program.dns.dnsmasq_conf import Config, last
from host_program.dns.port53 import EVERY, STUBS, Port53
from host_program.settings import Host
from host_program.system import systemd
from host_program.system.files import matching, read_bytes, read_text

FILTERS = ("bogus-priv", "domain-needed", "filter-A", "filter-AAAA", "filter-rr", "filterwin2k", "stop-dns-rebind")
SWITCHED_OFF = "it was switched off, and would serve DHCP"
PODS = "/var/lib/kubelet/pods"
KUBELET_FILES = (
    "/var/lib/kubelet/config.yaml",
    "/etc/rancher/*/config.yaml",
    "/etc/systemd/system/k3s*.env",
    "/etc/default/kubelet",
    "/etc/sysconfig/kubelet",
)
DOCKER_NETWORKS = (
    "/var/lib/docker/network/files/local-kv.db",
    "/var/snap/docker/common/var-lib-docker/network/files/local-kv.db",
)
DAEMON_JSON = "/etc/docker/daemon.json"


class Blocker(NamedTuple):
    """One reason: its kind, and what causes it, with the file and line."""

    kind: str
    text: str


def observe(host: Host, config: Config, port: Port53, override: str) -> list[Blocker]:
    """Return the blockers of dnsmasq's next start; ``override`` is the drop-in that replaces our command."""
    dhcp, number = last(config.options, "dhcp-range"), last(config.options, "port")
    address = host.built_in.address
    # Consul itself knows its names.
    is_consul = host.built_in.consul_unit in {port.others.get(address), port.others.get(EVERY)}
    found = (
        ("off", dhcp and _is_left_off(host) and f"{SWITCHED_OFF} ({dhcp.place})"),
        ("port", number and number.value not in {"", "53"} and str(number)),
        ("held", port.holder(address) and not is_consul and f"{port.holder(address)} listens there"),
        ("command", override and f"{override} starts dnsmasq without our arguments"),
        *_of_answers(config, has_upstreams=bool(host.values["UPSTREAMS"])),
        ("pods", _has_pods(host) and PODS),
        ("lan", next(_files_of_lan_containers(host), "")),
        ("firewall", state.FIREWALL_BLOCK.read(host).partition("\n")[0].strip()),
    )
    return [Blocker(kind, str(text)) for kind, text in found if text]


def render(blockers: Iterable[Blocker]) -> str:
    """Return the text of their state file."""
    return "".join(f"{kind} {text}\n" for kind, text in blockers)


def recorded(host: Host) -> list[Blocker]:
    """Return the blockers of the dnsmasq that runs."""
    if not state.DNSMASQ_BLOCKERS.exists(host) and state.DNSMASQ_OFF.exists(host):
        # Nothing was applied yet.
        return [Blocker("off", SWITCHED_OFF)]
    return [Blocker(*line.partition(" ")[::2]) for line in state.DNSMASQ_BLOCKERS.read(host).splitlines() if line]


def by_kind(blockers: Iterable[Blocker]) -> dict[str, str]:
    """Return the text of the first blocker of each kind."""
    return dict(reversed(list(blockers)))


def _of_answers(config: Config, *, has_upstreams: bool) -> Iterator[tuple[str, str]]:
    """Yield the options by which dnsmasq answers less than the servers of the network."""
    outside = [each for each in config.options if each.key == "server" and each.value and each.domains in ([], ["#"])]
    no_resolv = last(config.options, "no-resolv")
    # Servers that come by a file or by D-Bus are not seen here.
    if no_resolv and not (has_upstreams or outside or config.has("servers-file", "enable-dbus")):
        yield "servers", str(no_resolv)
    if loops := [each for each in outside if each.server in [(stub, "53") for stub in STUBS]]:
        yield "loop", f"server=127.0.0.53 in {loops[-1].place}"
    for key in FILTERS:
        if option := last(config.options, key):
            yield "filter", f"{key} in {option.place}"
    # A captive portal gives every name one address.
    if portals := [each for each in config.options if each.key == "address" and each.value.startswith("/#/")]:
        yield "filter", f"address=/#/ in {portals[0].place.rsplit(':', 1)[0]}"


def _is_left_off(host: Host) -> bool:
    if not state.DNSMASQ_OFF.exists(host):
        return False
    return not systemd.is_booted(host) or not (systemd.is_up(systemd.DNSMASQ) or systemd.is_enabled(systemd.DNSMASQ))


def _has_pods(host: Host) -> bool:
    """Return whether this is a node of Kubernetes whose pods get the host's resolv.conf, and not our copy of it.

    Many pods do not reach our address. k3s and RKE2 accept no link-local server there, and let all pods ask 8.8.8.8
    (https://github.com/k3s-io/k3s/issues/12702).
    """
    if not os.path.isdir(host.path(PODS)):
        return False
    return not any(b"consul-docker-host/resolv.conf" in content for _, content in _read(host, *KUBELET_FILES))


def _files_of_lan_containers(host: Host) -> Iterator[str]:
    """Yield the files of containers with an interface of their own in the network.

    They get the servers of the host's resolv.conf, do not reach our address, and would wait for it with each name.
    """
    for path, content in _read(host, *DOCKER_NETWORKS):
        if b'networkType":"macvlan' in content or b'networkType":"ipvlan' in content:
            yield path
    for path, content in _read(host, "/etc/containers/networks/*.json"):
        if re.search(rb'"driver":\s*"(mac|ip)vlan', content):
            yield path
    for path, content in _read(host, "/etc/pve/lxc/*.conf"):
        if b"\nnameserver:" not in b"\n" + content:
            yield path
    daemon = read_text(host.path(DAEMON_JSON))
    if '"bridge"' in daemon and (bridge := re.search(r'"bridge"\s*:\s*"([^"]+)"', daemon)):
        for port in matching(host, f"/sys/class/net/{glob.escape(bridge[1])}/brif/*"):
            # A network card has a device; a bond or VLAN has other interfaces below it.
            interface = f"/sys/class/net/{glob.escape(os.path.basename(port))}"
            if matching(host, f"{interface}/device", f"{interface}/lower_*"):
                yield DAEMON_JSON


def _read(host: Host, *patterns: str) -> Iterator[tuple[str, bytes]]:
    contents = ((path, read_bytes(host.path(path))) for path in matching(host, *patterns))
    return ((path, content) for path, content in contents if content is not None)
