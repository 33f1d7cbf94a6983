"""How long `init` and `join` take, against bare Consul agents with the same gossip key, TLS and ACLs.

`inv bench.cluster` runs this file. Each round has three new hosts. After the commands, each host's agent is replaced by
a bare one without data, which gets the files that were rendered for it, and so has its secrets for free. It is ready
when the catalogue has its node.
"""

import json
import statistics
import time

import pytest

from consul_docker_host.core.report import say
from tests.support.figures import compare, tell
from tests.support.members import DIRECTORY, SECONDS, fresh_hosts, token
from tests.support.packages import NAME

pytestmark = [pytest.mark.family("deb"), pytest.mark.timeout(3600)]
COMMANDS = {"first": "init", "client": "join of a client", "second": "join of a server"}
ROLES = ("first server", "client", "second server")
STOP = f"""
cp -r /run/{NAME}/base.d /run/{NAME}/consul.d /root/
systemctl kill --signal=KILL consul; systemctl stop consul {NAME}.target
"""
BARE = """
systemd-run --unit=bare consul agent -config-dir=/root/base.d -config-dir=/root/consul.d -data-dir=/root/data \
    -config-file=/root/bare.json
until curl -sf -H @/root/header http://127.0.0.1:8500/v1/catalog/node/$(uname -n) | grep -q '"ID"'; do sleep 0.1; done
"""


def seconds_of(host, command):
    begin = time.monotonic()
    host.run(command, seconds=SECONDS)
    return time.monotonic() - begin


def with_commands(first, client, second):
    taken = [seconds_of(first, [NAME, "init"])]
    for host, options in ((client, ()), (second, ("--server",))):
        host.put("/root/token", token(first, *options), mode=0o600)
        taken.append(seconds_of(host, [NAME, "join", "/root/token"]))
    return taken


def with_bare_agents(*hosts):
    first = hosts[0]
    secret = first.file(f"{DIRECTORY}/management.token").text.strip()
    for host in hosts:
        host.run(STOP)
        # The new cluster has no other token.
        own = {"acl": {"tokens": {"agent": secret}}, "bootstrap": host is first}
        host.put("/root/bare.json", json.dumps(own), mode=0o600)
        host.put("/root/header", f"X-Consul-Token: {secret}\n", mode=0o600)
    return [seconds_of(host, BARE) for host in hosts]


def test_init_and_join(lab, settled, upstream, rounds):
    ours, bare = [], []
    for number in range(1, rounds + 1):
        say(f"\nround {number} of {rounds}: booting three hosts")
        with fresh_hosts(lab, settled, upstream, *COMMANDS) as hosts:
            for name, measure, taken in (
                ("the commands", with_commands, ours),
                ("bare agents", with_bare_agents, bare),
            ):
                taken.append(measure(*hosts))
                say(f"  {name}: {', '.join(f'{each:.1f} s' for each in taken[-1])}")
    medians = {}
    for at, name in enumerate(COMMANDS.values()):
        medians[name], peer = (statistics.median(each[at] for each in taken) for taken in (ours, bare))
        medians[f"bare agent, {ROLES[at]}"] = peer
    compare("Seconds until a host is ready", medians, own=COMMANDS.values())
    tell("the slowest of the three commands", f"{max(medians[name] for name in COMMANDS.values()):.1f} s", "<= 15 s")
