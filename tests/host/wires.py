"""A host with our address, a neighbour and room for containers: network namespaces of this machine, joined by wires."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass


def ip(*arguments: str, netns: str = "") -> None:
    subprocess.run(["ip", *(["-n", netns] if netns else []), *arguments], check=True, capture_output=True)


@dataclass(frozen=True)
class Network:
    """A host's namespace with an uplink to a neighbour and room for bridges with containers."""

    # The process's number keeps parallel workers apart.
    host: str = f"cdh-host-{os.getpid()}"
    neighbour: str = f"cdh-neighbour-{os.getpid()}"
    container: str = f"cdh-container-{os.getpid()}"

    def reaches(self, netns: str, address: str = "169.254.1.1", port: int = 8500) -> bool:
        """Tell whether an address answers the namespace; with nobody listening the answer is a refusal."""
        argv = ["ip", "netns", "exec", netns, "timeout", "1", "bash", "-c", f"exec 3<>/dev/tcp/{address}/{port}"]
        done = subprocess.run(argv, check=False, capture_output=True, text=True)
        return "refused" in done.stderr

    def connect(self, netns: str, port: str, *, master: str = "", subnet: str) -> None:
        """Join a namespace to the host by a veth pair, and route the address through the host."""
        ip("link", "add", port, "type", "veth", "peer", "name", "up0", "netns", netns, netns=self.host)
        if master:
            ip("link", "add", master, "type", "bridge", netns=self.host)
            ip("link", "set", port, "master", master, netns=self.host)
            ip("link", "set", master, "up", netns=self.host)
        ip("address", "add", f"{subnet}.1/24", "dev", master or port, netns=self.host)
        ip("link", "set", port, "up", netns=self.host)
        ip("address", "add", f"{subnet}.2/24", "dev", "up0", netns=netns)
        ip("link", "set", "up0", "up", netns=netns)
        ip("route", "add", "169.254.1.1/32", "via", f"{subnet}.1", netns=netns)


@contextmanager
def make_network(suffix: str = "") -> Iterator[Network]:
    """Give the namespaces until the block ends; a suffix keeps several networks apart."""
    plain = Network()
    made = Network(*(f"{netns}{suffix}" for netns in (plain.host, plain.neighbour, plain.container)))
    names = (made.host, made.neighbour, made.container)
    for name in names:
        subprocess.run(["ip", "netns", "delete", name], check=False, capture_output=True)
        ip("netns", "add", name)
    ip("link", "set", "lo", "up", netns=made.host)
    # A bridge stands in where the kernel has no dummy type; the rules go by the name.
    ip("link", "add", "dummy0", "type", "bridge", netns=made.host)
    ip("link", "set", "dummy0", "up", netns=made.host)
    ip("address", "add", "169.254.1.1/32", "dev", "dummy0", netns=made.host)
    made.connect(made.neighbour, "uplink", subnet="10.99.0")
    # As behind each uplink, there is more than one host. The pair would otherwise be a container's.
    ip("route", "add", "10.97.0.0/16", "via", "10.99.0.2", netns=made.host)
    try:
        yield made
    finally:
        for name in names:
            ip("netns", "delete", name)
