"""Scenario: a hundred clients (--hosts) wait for their certificates, and their return costs the servers no election.

The clients have no systemd (light_clients.py). They run the package's own search for a leader, and restart their agents
without validating and rendering, so that the restarts come no later than on whole hosts.
The agents fill two cores, so tests/support/schedule.py runs no other test beside this one.
"""

import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.install.light_clients import LIBRARY, light_clients
from tests.install.runbook_kit import API
from tests.support.members import DIRECTORY, form, fresh_hosts
from tests.support.packages import NAME

pytestmark = [
    pytest.mark.long,
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-13"),
    pytest.mark.timeout(1800),
]

# After that, Consul's pauses between requests for a certificate are longer than the grace before a restart.
OUTAGE_SECONDS = 40
FILES = "ca.pem gossip.key agent.token dns.token services.token registrator.token open.token keys.token read.token"
CLOSE = """nft 'table inet closed {{ chain in {{
    type filter hook input priority -10; ip saddr != {{ {} }} tcp dport 8300 reject with tcp reset; }}; }}'"""
START = f"""
: >/etc/default/{NAME}
{LIBRARY}/link up
mkdir -p /run/systemd/generator {DIRECTORY}
/usr/lib/systemd/system-generators/{NAME} /run/systemd/generator /run/systemd/generator /run/systemd/generator
tar -xf /root/token -C {DIRECTORY}
{LIBRARY}/render consul --render
exec python3 -I -c "$1"
"""
SUPERVISE = f"""
import signal, subprocess, sys, time
sys.path.insert(0, "{LIBRARY}")
from host_program import state
from host_program.cluster import reconnect
from host_program.consul.outage import cache
from host_program.consul.restarting import restart_checks
from host_program.settings import load_host
from host_program.system import process, systemd

def start():
    global agent, since
    folders = (state.CONSUL_BELOW, "/etc/consul.d", state.CONSUL_ABOVE)
    agent = subprocess.Popen(["consul", "agent", *(f"-config-dir={{each}}" for each in folders)])
    since = int(time.monotonic() * 1e6)

def restart(name):
    agent.send_signal(signal.SIGINT)
    agent.wait()
    start()
    return process.Done(0, "", "")

systemd.show = lambda name: {{name: systemd.Unit(name, "loaded", "active", "running", since)}}
systemd.request_restart, systemd.has_job = restart, lambda name: False
restart_checks.require_safe = lambda *_: None
cache.reload = lambda host: agent.send_signal(signal.SIGHUP)
start()
open(state.CONSUL_OUTAGE, "w").close()
reconnect.run(load_host(""))
agent.wait()
"""


def ask(server, path):
    header = f"X-Consul-Token: $(cat {DIRECTORY}/management.token)"
    return json.loads(server.output(f'echo "{header}" | curl -sf -H @- {API}/{path}'))


def terms(servers):
    return [ask(server, "agent/self")["Stats"]["raft"]["term"] for server in servers]


def membership(servers):
    """Return the files of a client as an archive: to let each one join would take minutes."""
    first = servers[0]
    first.put("/root/member.json", json.dumps({"format": 1, "role": "client", "datacenter": "dc1"}))
    first.put("/root/servers", "".join(f"{each.address()}\n" for each in servers))
    return first.output_bytes(f"tar -c -C /root member.json servers -C {DIRECTORY} {FILES}")


def boot(client):
    client.container.start()
    # On hosts of their own, the clients would not take the servers' CPU time.
    client.container.update(cpu_shares=2)


def test_the_return_of_all_clients_costs_the_servers_no_election(request, lab, settled, upstream):
    count = request.config.getoption("hosts")
    with fresh_hosts(lab, settled, upstream, "one", "two", "three") as servers:
        form(servers)
        for server in servers:
            server.run(CLOSE.format(", ".join(each.address() for each in servers)))
        with (
            light_clients(lab, settled, count, membership(servers), command=(START, SUPERVISE)) as clients,
            ThreadPoolExecutor(4) as pool,
        ):
            list(pool.map(boot, clients))
            clients[-1].wait_until(lambda: b"AutoEncrypt.Sign RPC failed" in clients[-1].container.logs(), 120)
            time.sleep(OUTAGE_SECONDS)
            before = terms(servers)
            list(pool.map(lambda server: server.run("nft delete table inet closed"), servers))

            def have_returned():
                alive = ask(servers[0], "health/state/passing?stale")
                return sum(check["Node"].startswith("client-") for check in alive) == count

            took = servers[0].wait_until(have_returned, 150, what="all clients are back")
            after = terms(servers)
            restarts = list(pool.map(lambda each: each.container.logs().count(b"is being restarted"), clients))
    print(f"{count} clients are back after {took:.0f} s, {sum(restarts)} by a restart; terms {before}, then {after}")
    assert after == before
    assert max(restarts) == 1
