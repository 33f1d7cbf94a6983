"""Consul's own command: what administrators and their scripts run."""

from dataclasses import replace

from consul_docker_host.testbed.consul_binary import VERSION
from tests.clients.steps import Client, Step


def allowed(name, arguments="", *, shows, **more):
    return Step(name=name, command=f"consul {name} {arguments}", shows=shows, **more)


def blocked(name, arguments="", *, shows, **more):
    return allowed(name, arguments, shows=shows, is_blocked=True, **more)


def privileged(*steps):
    return tuple(replace(step, needs_token=True) for step in steps)


SERVICES = "consul catalog services"
# The server's name is that of its host, which starts with "clients-".
STEPS = (
    allowed("members", shows=r"^clients-\w+ +\S+:8301 +alive +server"),
    allowed("info", shows=r"state = Leader"),
    allowed("catalog datacenters", shows=r"\Adc1$"),
    allowed("catalog nodes", shows=r"^clients-\w+ .* dc1$"),
    allowed("catalog services", shows=r"^web$"),
    allowed("kv put", "cli/colour blue-$LOCATION", shows=r"^Success! Data written to: cli/colour$"),
    allowed("kv export", "cli/ >export.json && jq -r '.[].key' export.json", shows=r"\Acli/colour$"),
    allowed("kv delete", "cli/colour && ! consul kv get cli/colour", shows=r"No key exists at: cli/colour"),
    allowed("kv import", "@export.json", shows=r"^Imported: cli/colour$"),
    allowed("kv get", "cli/colour | grep -x blue-$LOCATION", shows=r"\Ablue-"),
    allowed("lock", "locks/cli 'echo held=$CONSUL_LOCK_HELD'", shows=r"^held=true$"),
    allowed("event", "-name=deploy", shows=r"^Event ID: [0-9a-f-]{36}$"),
    allowed("watch", "-type=service -service=web", shows=r'"Port": 8080'),
    allowed("services register", f"-name=cli -port=81 && {SERVICES}", shows=r"^cli$"),
    allowed("services deregister", f"-id=cli && ! {SERVICES} | grep -x cli", shows=r"^Deregistered service: cli$"),
    *privileged(
        allowed("maint -enable", "-reason=repair && consul maint", shows=r"Reason: +repair$"),
        allowed("maint -disable", '&& [ -z "$(consul maint)" ]', shows=r"^Node maintenance is now disabled$"),
        allowed("reload", shows=r"^Configuration reload triggered$"),
        allowed("operator raft list-peers", shows=r"^clients-\w+ .* leader +true"),
        allowed("operator autopilot state", shows=r"^Healthy: +true$", wait=20),
        allowed("peering list", "-format=json | jq -r type", shows=r"\Aarray$"),
    ),
    # An agent sends its first coordinate up to 35 seconds after its start.
    allowed("rtt", '"$(hostname)"', shows=r"^Estimated clients-\w+ <-> clients-\w+ rtt: ", wait=45),
    *privileged(
        blocked("join", "$HOST_ADDRESS", shows=r"^Successfully joined cluster by contacting 1 nodes"),
        blocked("snapshot save", "backup.snap", shows=r"^Saved and verified snapshot to index [1-9]"),
        blocked("keyring -list", shows=r"^ +[\w+/]{43}= \[1/1\]$"),
        blocked("operator autopilot set-config", "-max-trailing-logs=251", shows=r"^Configuration updated!$"),
        blocked("operator autopilot get-config", shows=r"^MaxTrailingLogs = 251$"),
    ),
    blocked("config write", "defaults.hcl", shows=r"^Config entry written: service-defaults/db$"),
    blocked("config list", "-kind=service-defaults", shows=r"\Adb$"),
    blocked("config read", "-kind=service-defaults -name=db", shows=r'"Protocol": "tcp"'),
    blocked("intention create", "app-$LOCATION db", shows=r"^Created: app-\w+ => db \(allow\)$", needs_token=True),
    blocked("intention list", shows=r"app-\w+ +allow +db"),
    blocked("intention check", "app-$LOCATION db", shows=r"\AAllowed$"),
    *privileged(
        blocked("connect ca get-config", shows=r'"Provider": "consul"'),
        blocked(
            "peering generate-token", "-name=peer-$LOCATION | base64 -d", shows=r'"ServerAddresses":\["[\d.]+:8503"'
        ),
    ),
    # A proxy whose certificate comes very fast never logs that it is ready: it waits on a nil channel of ReadyWait().
    Step(
        name="connect proxy",
        daemon="consul connect proxy -service=app -upstream=db:9191",
        command="curl -s http://$API/v1/agent/connect/ca/leaf/app | grep -o 'spiffe://[^\"]*'; cat daemon.log",
        shows=r"(?s)^spiffe://\S+/svc/app$(?!.*\[ERROR\]).*Starting listener: listener=127.0.0.1:9191",
        wait=30,
        is_blocked=True,
    ),
    Step(
        name="monitor",
        daemon="consul monitor -log-level=debug",
        command="curl -s http://$API/v1/status/peers; cat daemon.log",
        shows=r"Request finished: method=GET url=/v1/status/peers",
        wait=30,
        is_blocked=True,
    ),
    # Ten seconds is the least that it accepts.
    blocked(
        "debug",
        "-duration=10s -interval=5s -output=debug && tar -tf debug.tar.gz",
        shows=r"/consul\.log$",
        needs_token=True,
    ),
)

CLI = Client(
    name="Consul CLI",
    version=VERSION,
    files={"defaults.hcl": 'Kind = "service-defaults"\nName = "db"\nProtocol = "tcp"\n'},
    steps=STEPS,
)
# The oldest supported Consul lacks this subcommand.
USAGE = replace(
    CLI, steps=privileged(allowed("operator usage instances", shows=r"^Billable Service Instances Total: [1-9]"))
)
