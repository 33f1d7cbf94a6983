"""How long `services --all` takes with 5,000 instances, beside curl with the same calls of Consul's API.

`inv bench.services` runs this file. The instances are of 1,000 services, on 50 nodes that exist only in the catalogue.
"""

import statistics
import uuid

import pytest

from tests.support.figures import counted, tell
from tests.support.packages import ADDRESS, NAME, wait_for_consul

pytestmark = [pytest.mark.family("deb"), pytest.mark.timeout(1200)]
NODES, EACH = 50, 100
API = f"http://{ADDRESS}:8500/v1"
TOKEN_FILE = f"/etc/{NAME}/dns.token"
# Each has a check, of which one in a hundred fails. A transaction has at most 128 steps.
FILL = f"""
import json, urllib.request
def put(path, value):
    urllib.request.urlopen(urllib.request.Request("{API}/" + path, json.dumps(value).encode(), method="PUT")).read()
for node in range({NODES}):
    name, steps = f"node-{{node}}", []
    put("catalog/register", {{"Node": name, "Address": f"10.99.0.{{node + 1}}"}})
    for number in range({EACH}):
        ident, status = f"{{name}}:shop-{{number}}:80", "passing" if number else "critical"
        meta = {{"docker-container": "0" * 12, "docker-project": "shop", "docker-service": "web"}}
        service = dict(ID=ident, Service=f"s-{{(node * {EACH} + number) % 1000}}", Port=32768 + number, Meta=meta)
        check = dict(Node=name, CheckID=ident, Name="http", ServiceID=ident, Status=status, Output=status)
        steps += [{{"Service": {{"Verb": "set", "Node": name, "Service": service}}}}]
        steps += [{{"Check": {{"Verb": "set", "Check": check}}}}]
    for first in range(0, len(steps), 50):
        put("txn", steps[first : first + 50])
"""
TIMED = """
import subprocess, sys, time
begin = time.perf_counter()
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True)
print(time.perf_counter() - begin)
"""
PATHS = ("catalog/nodes", "health/state/critical", "health/state/warning", f"catalog/node/node-[0-{NODES - 1}]")
COMMANDS = {
    "curl": ["curl", "--fail", "--silent", *(f"{API}/{path}?stale" for path in PATHS)],
    "start": [NAME, "--version"],
    "the table": [NAME, "services", "--all"],
    "JSON": [NAME, "services", "--all", "--json"],
}


def test_all_services(rounds, lab, settled, upstream):
    with lab.host(settled, name="server", resolv_conf=upstream.resolv_conf) as host:
        host.run([NAME, "set", "CONSUL_ACCESS=full"], seconds=120)
        wait_for_consul(host)
        host.run(["python3", "-c", FILL], seconds=300)
        # As on a host of `init`, where each request checks who receives the token. This Consul ignores it.
        host.put(TOKEN_FILE, f"{uuid.uuid4()}\n", mode=0o600)
        host.run(f"echo DNS_TOKEN_FILE={TOKEN_FILE} >>/etc/default/{NAME}")
        assert len(host.output(COMMANDS["the table"]).splitlines()) == NODES * EACH + 2
        times = {name: [] for name in COMMANDS}
        for _ in counted(rounds, "commands"):
            for name, command in COMMANDS.items():
                times[name].append(float(host.output(["python3", "-c", TIMED, *command])))
    bare = statistics.median(times.pop("curl"))
    tell("curl, one call after the other", f"{bare * 1000:.0f} ms")
    tell("the start of any command", f"{statistics.median(times.pop('start')) * 1000:.0f} ms")
    for name, seconds in times.items():
        tell(f"`services --all`, {name}, to curl", f"{statistics.median(seconds) / bare:.2f}", "<= 2")
