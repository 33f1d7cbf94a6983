"""What several test files of the guard use."""

import subprocess

from tests.host.wires import Network, ip

GUARD = "usr/lib/consul-docker-host/guard"
# /proc/net/tcp of a host on which root listens at port 8300.
LISTENER = "sl local remote st\n0: 00000000:206C 00000000:0000 0A 00000000:00000000 00:00000000 00000000 0 0 1 1\n"
BRIDGE = "br-0123456789ab"


NAMING = {
    "etc/docker/daemon.json": '{"bridge": "apps"}',
    "var/snap/docker/current/config/daemon.json": '{\n  "dns": ["192.0.2.1"],\n  "bridge" :"apps"\n}',
    "etc/cni/net.d/87-apps.conflist": '{"plugins": [{"type": "bridge", "bridge": "apps", "isGateway": true}]}',
    "opt/cni/config/apps.conflist": '{"plugins": [{"type": "bridge", "bridge": "apps"}]}',
    "etc/containers/networks/apps.json": '{"driver": "bridge", "network_interface": "apps"}',
    "etc/nomad.d/nomad.hcl": 'client {\n  enabled = true\n  bridge_network_name = "apps" # ours\n}\n',
    "etc/default/lxc-net": 'USE_LXC_BRIDGE="true"\nLXC_BRIDGE="apps"\n',
    "var/lib/incus/networks/apps/dnsmasq.leases": "",
    "var/snap/lxd/common/lxd/networks/apps/dnsmasq.leases": "",
}


def sysctl(netns: str, *settings: str) -> None:
    subprocess.run(["ip", "netns", "exec", netns, "sysctl", "-q", "-w", *settings], check=True)


def attach(network: Network, bridge: str) -> None:
    """Connect the container to a bridge, through which it reaches all networks."""
    network.connect(network.container, "veth1", master=bridge, subnet="172.30.0")
    ip("route", "add", "default", "via", "172.30.0.1", netns=network.container)


NOBODY = "65534"
PASSWD = f"consul:x:{NOBODY}:{NOBODY}::/:/bin/false\n"
