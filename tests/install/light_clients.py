"""Clients without systemd, of which two cores hold a hundred: each is a container with only Consul's agent."""

import contextlib
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from docker.errors import APIError

from consul_docker_host.testbed.engine import make_labels
from consul_docker_host.testbed.host import Host
from tests.support.packages import NAME

LIBRARY = f"/usr/lib/{NAME}"
# The package's `join`, without the two steps that need systemd.
JOIN = f"""
import sys
sys.path.insert(0, "{LIBRARY}")
from host_program.cluster import activate, enrol, join_token, preconditions
from host_program.settings import load_host
activate.start_consul = preconditions.require_running = lambda host: None
enrol.enrol(load_host(""), join_token.parse(sys.stdin.buffer.read()))
"""
START = f"""
echo CONSUL_ACCESS=open >/etc/default/{NAME}
{LIBRARY}/link up
mkdir -p /run/systemd/generator
/usr/lib/systemd/system-generators/{NAME} /run/systemd/generator /run/systemd/generator /run/systemd/generator
python3 -I -c "$1" </root/token
{LIBRARY}/render consul --render
exec consul agent -config-dir=/run/{NAME}/base.d -config-dir=/etc/consul.d -config-dir=/run/{NAME}/consul.d
"""
# All namespaces share one table of neighbours, and each member talks to every other.
NEIGHBOURS = [Path(f"/proc/sys/net/ipv4/neigh/default/gc_thresh{number}") for number in (3, 2, 1)]


@contextlib.contextmanager
def room_for_neighbours(count):
    """Let the kernel remember the neighbours of so many hosts until the block ends."""
    with contextlib.ExitStack() as stack:
        for limit in NEIGHBOURS:
            before = limit.read_text()
            stack.callback(limit.write_text, before)
            limit.write_text(str(int(before) + count**2))
        yield


@contextlib.contextmanager
def light_clients(lab, image, count, token, command=(START, JOIN)):
    """Give hosts that are not started yet; by default, each joins with the token when its container starts.

    ``command`` is a script, and the program in Python that is its argument.
    """
    hosts = []

    def remove(host):
        with contextlib.suppress(APIError):
            host.container.remove(force=True, v=True)

    try:
        for number in range(count):
            name = f"client-{number}"
            container = lab.client.containers.create(
                image,
                ["sh", "-ec", command[0], "start", command[1]],
                name=f"cdh-{name}-{uuid.uuid4().hex[:8]}",
                hostname=name,
                network=lab.network.name,
                labels=make_labels(),
                cap_add=["NET_ADMIN"],
                tmpfs={"/run": ""},
            )
            hosts.append(Host(container=container, name=name))
            hosts[-1].put("/root/token", token, mode=0o600)
        with room_for_neighbours(count + 10):
            yield hosts
    finally:
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(remove, hosts))
