"""The faults that keep a working host's services out of DNS, and answers that come late."""

import json

from tests.host.faults import LOOPING, Fault, settings
from tests.host.faults_cluster import described
from tests.host.healthy import ADDRESS, units

NODE = {"Server": True, "NodeName": "host-a", "NodeID": "0a1b", "Datacenter": "dc1", "Version": "1.22.7"}
COPY = {"machine": "", "name": "", "address": "", "refusal": "this disk is a copy of that of the server a at 10.0.0.4"}


def in_maintenance(ident: str, reason: str) -> tuple[tuple[str, str], ...]:
    return (("agent.checks", json.dumps({ident: {"Status": "critical", "Notes": reason}})),)


PUBLIC = (
    "addresses",
    "2: eth0    inet 198.51.101.7/24 scope global eth0\n3: eth1    inet 10.0.0.5/24 scope global eth1\n",
)
FAULTS = {
    "Consul listens at a public address": Fault(
        item="exposure",
        state="warn",
        text="Consul listens for other hosts at the public address 198.51.101.7",
        remedy="consul-docker-host set HOST_INTERFACE=NAME",
        answers=(PUBLIC, described(DebugConfig={"BindAddr": "0.0.0.0"})),  # noqa: S104 - nothing is bound
    ),
    "Docker publishes at a former address": Fault(
        item="exposure",
        state="warn",
        text="Docker publishes ports at 10.0.0.4, but this host advertises 10.0.0.5",
        remedy="consul-docker-host docker-bind on",
        files=(
            ("etc/docker/daemon.json", '{"ip": "10.0.0.4"}'),
            ("etc/sysctl.d/60-consul-docker-host-docker-bind.conf", ""),
        ),
    ),
    "the private network is not up": Fault(
        item="consul",
        state="broken",
        text="waits: this host has no IPv4 address on wg0 yet",
        remedy="bring that interface up",
        answers=(*LOOPING[:2], ("units", units(consul="loaded deactivating stop-post")), PUBLIC),
        files=settings("HOST_INTERFACE=wg0\n"),
        also_not_ok="dns resolver",
    ),
    "the host is drained": Fault(
        item="maintenance",
        state="warn",
        text="drained, so not in DNS: this host",
        remedy="consul-docker-host undrain",
        answers=in_maintenance("_node_maintenance", "consul-docker-host drain"),
    ),
    "somebody has put a service into maintenance": Fault(
        item="maintenance",
        state="warn",
        text="in maintenance, so not in DNS: h:web:80 (new disk)",
        remedy="consul maint -disable -service=ID",
        answers=in_maintenance("_service_maintenance:h:web:80", "new disk"),
    ),
    "another node has this host's ID": Fault(
        item="joined",
        state="broken",
        text="the node host-c at 10.0.0.7 has this host's node ID",
        remedy="on the copy: rm /opt/consul/node-id && systemctl restart consul.service",
        answers=(
            described(Config=NODE),
            ("catalog.node.0a1b?stale", '{"Node": {"Node": "host-c", "Address": "10.0.0.7"}}'),
        ),
    ),
    "this disk is a copy of a member's": Fault(
        item="consul",
        state="broken",
        text=f"is not started: {COPY['refusal']}",
        remedy="on a server: consul-docker-host leave",
        answers=LOOPING,
        files=(("var/lib/consul-docker-host/identity.json", json.dumps(COPY)),),
        also_not_ok="dns resolver",
    ),
    "a busy Consul answers only at its second address": Fault(
        item="api",
        state="broken",
        text=f"a request to http://{ADDRESS}:8500 timed out",
        remedy="run the check again",
        answers=(
            ("http-at", "127.0.0.1 8500"),
            described(DebugConfig={"HTTPAddrs": [f"tcp://{ADDRESS}:8500", "tcp://127.0.0.1:8500"]}),
        ),
    ),
    "the registrar is being started": Fault(
        item="registrator",
        state="starting",
        text="consul-docker-host-registrator.service is starting",
        remedy="run the check again",
        answers=(("units", units(registrator="loaded activating condition")),),
    ),
}
