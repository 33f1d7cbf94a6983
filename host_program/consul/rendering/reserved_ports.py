"""Keep the kernel from giving a port of Consul to another program's connection, after which Consul does not start.

That happens only where the administrator has widened the range: https://docs.kernel.org/networking/ip-sysctl.html
"""

from __future__ import annotations

import contextlib

from host_program.settings import Host
from host_program.system.files import read_text

LOCAL_PORTS = "/proc/sys/net/ipv4/ip_local_port_range"
RESERVED_PORTS = "/proc/sys/net/ipv4/ip_local_reserved_ports"


def wanted(host: Host) -> list[str]:
    """Return Consul's ports within the range."""
    built_in, lowest = host.built_in, "".join(read_text(LOCAL_PORTS, 64).split()[:1])
    ours = (*map(int, built_in.cluster_ports.split()), built_in.http_port, built_in.dns_port)
    return [str(port) for port in ours if lowest.isdigit() and port >= int(lowest)]


def reserve(host: Host) -> None:
    """Reserve them; ports that are reserved already stay so."""
    if ports := wanted(host):
        with contextlib.suppress(OSError):
            # The kernel allocates as much as a read asks for.
            with open(RESERVED_PORTS, "rb", buffering=0) as file:
                reserved = file.read(65536).decode().split()
            with open(RESERVED_PORTS, "w", encoding="ascii") as target:
                target.write(",".join((*reserved, *ports)))
