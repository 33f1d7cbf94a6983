"""The faults that keep a working host's services out of DNS, and answers that come late."""

from __future__ import annotations

import json

from tests.host.faults import LOOPING, Fault
from tests.host.faults_cluster import described
from tests.host.healthy import ADDRESS, units

NODE = {"Server": True, "NodeName": "host-a", "NodeID": "0a1b", "Datacenter": "dc1", "Version": "1.22.7"}
COPY = {"machine": "", "name": "", "address": "", "refusal": "this disk is a copy of that of the server a at 10.0.0.4"}


def in_maintenance(ident: str, reason: str) -> tuple[tuple[str, str], ...]:
    return (("agent.checks", json.dumps({ident: {"Status": "critical", "Notes": reason}})),)


FAULTS = {
    "the host is drained": Fault(
        link="maintenance",
        state="warn",
        text="drained, so not in DNS: this host",
        remedy="consul-docker-host undrain",
        answers=in_maintenance("_node_maintenance", "consul-docker-host drain"),
    ),
    "somebody has put a service into maintenance": Fault(
        link="maintenance",
        state="warn",
        text="in maintenance, so not in DNS: h:web:80 (new disk)",
        remedy="consul maint -disable -service=ID",
        answers=in_maintenance("_service_maintenance:h:web:80", "new disk"),
    ),
    "another node has this host's ID": Fault(
        link="joined",
        state="broken",
        text="the node host-c at 10.0.0.7 has this host's node ID",
        remedy="on the copy: rm /opt/consul/node-id && systemctl restart consul.service",
        answers=(
            described(Config=NODE),
            ("catalog.node.0a1b?stale", '{"Node": {"Node": "host-c", "Address": "10.0.0.7"}}'),
        ),
    ),
    "this disk is a copy of a member's": Fault(
        link="consul",
        state="broken",
        text=f"is not started: {COPY['refusal']}",
        remedy="on a server: consul-docker-host leave",
        answers=LOOPING,
        files=(("var/lib/consul-docker-host/identity.json", json.dumps(COPY)),),
        also_not_ok="dns resolver",
    ),
    "a busy Consul answers only at its second address": Fault(
        link="api",
        state="broken",
        text=f"a request to http://{ADDRESS}:8500 timed out",
        remedy="run the check again",
        answers=(
            ("http-at", "127.0.0.1 8500"),
            described(DebugConfig={"HTTPAddrs": [f"tcp://{ADDRESS}:8500", "tcp://127.0.0.1:8500"]}),
        ),
    ),
    "the registrar is being started": Fault(
        link="registrator",
        state="starting",
        text="consul-docker-host-registrator.service is starting",
        remedy="run the check again",
        answers=(("units", units(registrator="loaded activating condition")),),
    ),
}
