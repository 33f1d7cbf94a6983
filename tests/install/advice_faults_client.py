"""Faults of a client in a manually configured cluster, each with the remedy that `check` prints.

The test fills in what only the reader knows: ITS_NAME and ITS_ADDRESS of the server, and NOBODY, an unused address.
"""

from contextlib import contextmanager

from tests.install.advice_kit import OWN, SETTINGS, THEN, Fault, wait_until_well
from tests.support.cluster import FOLDER, GOSSIP, configure, give, gossip_key, two_hosts
from tests.support.containers import application
from tests.support.packages import NAME, SERVER_SETTINGS

# A host that has joined once knows its cluster, whatever its settings are.
FORGET = "systemctl stop consul; rm -rf /opt/consul/*; systemctl start consul"
SET = rf"({NAME} set [A-Z_]+=[^ ;]+)"
SERVERS = ("=ADDRESSES", "=ITS_ADDRESS")
# An agent tries to join every 30 s.
SECONDS = 60


def of_joining(text, change, *fill):
    """Return a fault that a setting causes on a host without a memory of its cluster."""
    return Fault(item="joined", text=text, damage=f"{NAME} {change}; {FORGET}", command=SET, fill=fill)


FAULTS = {
    "no server is named": of_joining("no server is configured", "unset RETRY_JOIN", SERVERS),
    "a wrong server": of_joining("not joined: ", "set RETRY_JOIN=NOBODY", SERVERS),
    "another datacenter": of_joining("wrong datacenter", "set DATACENTER=eu-9"),
    "a name that another host has": of_joining("this host's name", "set NODE_NAME=ITS_NAME", ("=NAME", "=another")),
    "no gossip key": of_joining("state is encrypted", "unset GOSSIP_KEY_FILE", ("=FILE", f"={FOLDER}/gossip.key")),
    "a typing mistake": Fault(
        item="settings",
        text='"RETRY-JOINS" is not a known key',
        damage=f"sed -i s/^RETRY_JOIN=/RETRY-JOINS=/ {SETTINGS}",
        by_hand=f"sed -i s/^RETRY-JOINS=/RETRY_JOIN=/ {SETTINGS}",
        command=rf"did you mean RETRY_JOIN\?\), {THEN}",
    ),
    "a wrong file of Consul": Fault(
        item="consul",
        text="cannot start",
        mentions=("/etc/consul.d/web.json", "fix that file"),
        damage="echo '{' >/etc/consul.d/web.json; systemctl restart consul",
        by_hand="rm /etc/consul.d/web.json",
        command="",
    ),
    "a wrong line for dnsmasq": Fault(
        item="dnsmasq",
        text="cannot start",
        mentions=(f"line 2 of {OWN}", "fix or remove that line"),
        damage=f"printf '# own\\nfrobnicate=1\\n' >{OWN}; systemctl restart dnsmasq",
        by_hand=f"sed -i 2d {OWN}",
        command="",
    ),
    "dnsmasq is masked": Fault(item="dnsmasq", text="is masked", damage="systemctl mask --now dnsmasq"),
    "a dead name server": Fault(
        item="upstreams",
        text="outside names are not answered",
        damage=f"{NAME} set UPSTREAMS=NOBODY",
        command=SET,
        fill=(("=ADDRESSES", "=UPSTREAM"),),
    ),
}


@contextmanager
def advised_cluster(lab, upstream, installer):
    """Give a server and a client, which share a gossip key."""
    with two_hosts(lab, application.settled_with(lab, "docker", installer), upstream, "advised") as made:
        key = gossip_key(made)
        roles = (SERVER_SETTINGS, f"RETRY_JOIN={made.server.address()}\nOPEN_GOSSIP=yes\n")
        for host, role in zip(made.hosts, roles, strict=True):
            host.run(f"mkdir -m 0750 {FOLDER} && chgrp consul {FOLDER}")
            host.run("systemctl stop consul && rm -rf /opt/consul/*")
            give(host, "gossip.key", key)
            configure(host, role + GOSSIP)
            host.run("systemctl start consul")
        wait_until_well(made.client, SECONDS)
        yield made


def known_of(server):
    """Return the values of the placeholders."""
    address = server.address()
    return ("ITS_NAME", server.name), ("ITS_ADDRESS", address), ("NOBODY", f"{address.rpartition('.')[0]}.250")
