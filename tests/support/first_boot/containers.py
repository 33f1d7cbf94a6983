"""A cloud's fresh machine as a container: cloud-init, and no Docker, Consul or dnsmasq.

That of Debian and Ubuntu has networkd and resolved. The simulated rpm system has a plain resolv.conf.
"""

import contextlib
import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from docker.models.containers import Container

from consul_docker_host.core.run import network_environment
from consul_docker_host.testbed.bases import Bases, with_engine
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import derived_image, prepare
from consul_docker_host.testbed.lab import Lab
from tests.support.containers.upstream import Upstream
from tests.support.first_boot.archives import Archives
from tests.support.first_boot.seed import seed, trusting
from tests.support.packages import ADDRESS

DEBIANS_PROGRAMS = """
apt-get --quiet update
DEBIAN_FRONTEND=noninteractive apt-get install --quiet --yes --no-install-recommends cloud-init docker.io gpg
apt-get clean
"""
UPLINK = "[Match]\nName=eth0\n[Network]\nKeepConfiguration=yes\nLinkLocalAddressing=no\nDNS={}\n"


def cloud_image(bases: Bases) -> str:
    """Return the image of the machine."""

    def after(base: str, name: str, *scripts: str) -> str:
        def change(container: Container) -> None:
            for text in scripts:
                prepare(container, text, seconds=900)

        network = network_environment()
        return derived_image(
            bases.client, base, name, key=scripts, change=change, network_mode="host", environment=network
        )

    if bases.distribution.family is Family.DEB:
        names = ("container.sh", "local_archive.sh", "cloud_image.sh")
        image = after(bases.host("cloud-init"), "fresh", *map(script, names))
    else:
        image = after(after(bases.host(), "cloud", DEBIANS_PROGRAMS), "fresh", script("fedora.sh"))
    return with_engine(bases.client, image)


def script(name: str) -> str:
    return Path(__file__).with_name(name).read_text()


def bridges_for_dummies(user_data: str) -> dict[str, bytes]:
    """Return drop-ins that turn the .netdev files of the user data into bridges.

    A container has this machine's kernel, which may lack dummy interfaces. The guests of tests/vm have them.
    """
    names = re.findall(r"path: \S*/(\S+\.netdev)\b", user_data)
    return {f"/etc/systemd/network/{name}.d/bridge.conf": b"[NetDev]\nKind=bridge\n" for name in names}


@dataclass(frozen=True, slots=True, kw_only=True)
class Cloud:
    """Starts machines; ``neighbour`` is another one in their network."""

    lab: Lab
    image: str
    upstream: Upstream
    archives: Archives
    neighbour: Host

    @contextlib.contextmanager
    def machine(self, name: str, user_data: str) -> Iterator[Host]:
        """Give a machine whose first boot has ended."""
        files = {
            **seed(name, user_data),
            **trusting(self.archives.certificate),
            **bridges_for_dummies(user_data),
            "/etc/systemd/network/10-uplink.network": UPLINK.format(self.upstream.address).encode(),
        }
        resolv_conf = self.upstream.resolv_conf
        with self.lab.host(self.image, name=name, resolv_conf=resolv_conf, files=files, seconds=240) as host:
            yield host

    def answers(self, host: Host, target: str) -> set[str]:
        """Return the ports of ``target`` that accept a connection which the neighbour routes through the host."""
        self.neighbour.run(f"ip route replace {ADDRESS} via {host.address()}")
        ask = f"{{ timeout 2 bash -c ': </dev/tcp/{target}/'$port && echo tcp $port; }} &"
        query = f"dig +time=2 +tries=1 consul.service.consul @{target} >/dev/null && echo udp 53"
        lines = self.neighbour.output(f"for port in 53 8080 8500 8600; do {ask} done; {query}; wait")
        return set(lines.splitlines())
