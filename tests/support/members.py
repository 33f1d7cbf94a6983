"""Hosts that are in no cluster yet, and clusters that `init` and `join` make of them."""

import json
from contextlib import ExitStack, contextmanager

from tests.support.packages import NAME

DIRECTORY = f"/etc/{NAME}/cluster"
SECONDS = 240
# The settled image is a cluster of one. This leaves what a new installation has: an idle client.
MAKE_FRESH = f"""
systemctl kill --signal=KILL consul; systemctl stop consul; rm -rf /opt/consul/*
{NAME} unset ROLE BOOTSTRAP_EXPECT OPEN_GOSSIP
"""


@contextmanager
def fresh_hosts(lab, settled, upstream, *names):
    """Give a host with the package for each name."""
    with ExitStack() as stack:
        hosts = [stack.enter_context(lab.host(settled, name=name, resolv_conf=upstream.resolv_conf)) for name in names]
        for host in hosts:
            host.run(MAKE_FRESH, seconds=SECONDS)
        yield hosts


def init(host):
    return host.run([NAME, "init"], seconds=SECONDS)


def token(server, *options):
    return server.run([NAME, "token", *options]).stdout


def join(host, text, *, check=True):
    """Give the token to `join` on its standard input."""
    host.put("/root/join.token", text, mode=0o600)
    return host.run(f"{NAME} join - </root/join.token", check=check, seconds=SECONDS)


def form(servers, clients=()):
    """Make a cluster of the hosts, and wait until every server votes."""
    first, *others = servers
    init(first)
    for host in others:
        join(host, token(first, "--server"))
    for host in clients:
        join(host, token(first))
    first.wait_until(lambda: len(voters(first)) == len(servers), 60, what="every server votes")


def as_root(host, command, *, check=True):
    """Run a line in root's login shell."""
    return host.run(["bash", "-lc", command], check=check)


def voters(server):
    lines = as_root(server, "consul operator raft list-peers", check=False).stdout.splitlines()[1:]
    return {line.split()[0] for line in lines if line.split()[4] == "true"}


def findings(host):
    """Return the lines of `check` that are not ok, but that of the missing Docker."""
    report = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)
    return [item for item in report["links"] if item["state"] != "ok" and item["name"] != "docker"]
