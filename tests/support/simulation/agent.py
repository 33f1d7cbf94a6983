"""The answers of host_program/cli/deploy.py on a fake host."""

from dataclasses import dataclass
from http import HTTPStatus

from tests.support.simulation.cluster import Cluster
from tests.support.simulation.host import Host

SESSION = "00000000-0000-4000-8000-000000000000"
NO_LEADER = {"state": "refused", "text": "No cluster leader 500"}


@dataclass
class Agent:
    """Each method is an action."""

    host: Host
    cluster: Cluster

    @property
    def has_leader(self) -> bool:
        return bool(self.host.role and self.cluster.leader)

    def api(self, path):
        status, body = self.cluster.get(self.host, path)
        return {"value": body} if status in {HTTPStatus.OK, HTTPStatus.TOO_MANY_REQUESTS} else {}

    def itself(self):
        host = self.host
        identity = {"node": host.name, "address": host.address, "datacenter": "dc1", "role": host.role or "client"}
        return {"value": {**identity, "consul": host.consul.partition("-")[0], "joined": self.has_leader}}

    def gossip_look(self, _key_file):
        """Answer for an inventory without a key; `init` and `join` encrypt the gossip."""
        return {"state": "closed"} if self.host.role else {}

    def membership(self):
        return {"state": "member" if self.host.role else "alone"}

    def seen(self, _seconds, *nodes):
        states = {host.name: "alive" if host.is_up else "has failed" for host in self.cluster.members}
        names = [node.partition("@")[0] for node in nodes if self.has_leader]
        return {"value": {name: states.get(name, "is not a member") for name in names}}

    def lock(self, _key, _name, _seconds, who):
        if not self.has_leader:
            return {}
        if self.cluster.lock:
            return {"state": "taken", "text": self.cluster.lock}
        self.cluster.lock = who
        return {"state": "held", "text": SESSION}

    def renew(self, _key, _name, _seconds, _who, session):
        return {"state": "held", "text": session} if self.has_leader else NO_LEADER

    def destroy(self, _session):
        if not self.has_leader:
            return {"value": 500}
        self.cluster.lock = ""
        return {"value": 200}

    def hand_over(self):
        self.cluster.elect(resigning=self.host)
        return {}

    def revoke(self):
        return {"state": "revoked"} if self.has_leader else NO_LEADER

    def outdated(self):
        return {"value": []}
