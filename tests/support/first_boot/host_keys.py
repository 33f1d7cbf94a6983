"""Each host setting with a value that user data gives it, and a line of shell that succeeds once that has taken effect.

The keys of one table are set together on one machine. It has a second interface, second0, with 192.0.2.7.
"""

from typing import NamedTuple

from tests.support.packages import ADDRESS, DIG, NAME

# User data writes the files that the keys name into this directory.
FILES = "/etc/site"
TOKENS = {
    name: f"00000000-0000-4000-8000-00000000000{number}"
    for number, name in enumerate(("agent", "dns", "services", "registrator", "management"))
}
SELF = f"curl -fsS http://{ADDRESS}:8500/v1/agent/self"
REGISTRY = "localhost:1"
BACKUP = f"systemctl is-active {NAME}-backup.timer"
JOINED = f"test -d /etc/{NAME}/cluster && systemctl is-active {NAME}-upkeep.timer"


class Effect(NamedTuple):
    """A key's value, and the evidence of its effect."""

    value: str
    probe: str


def agent_has(condition: str) -> str:
    """Return a probe of the configuration with which Consul runs."""
    return f"{SELF} | jq -e '.DebugConfig | {condition}'"


def is_loaded(name: str) -> str:
    """Return a probe of a token, which Consul never shows. One that is too old for the key has the reason logged."""
    is_too_old = f"journalctl -b | grep -q '{name.upper()}_TOKEN_FILE: has no effect'"
    return f"grep -rq {TOKENS[name]} /run/{NAME}/consul.d || {is_too_old}"


def registrar_has(condition: str) -> str:
    """Return a probe of the service that the registrar has made of the container `shop`."""
    services = f"curl -fsS http://{ADDRESS}:8500/v1/agent/services"
    return f"""{services} | jq -e '.[] | select(.Service == "shop") | {condition}'"""


def pulls(unit: str) -> str:
    """Return a probe of the registry from which a unit pulls its image. Nothing listens there."""
    return f"journalctl -b -u {NAME}-{unit} | grep -qF {REGISTRY}/"


SERVER = {
    "ROLE": Effect("server", agent_has(".ServerMode")),
    "BOOTSTRAP_EXPECT": Effect("1", f"curl -fsS http://{ADDRESS}:8500/v1/status/leader | grep -q :8300"),
    "DATACENTER": Effect("east", agent_has('.Datacenter == "east"')),
    "NODE_NAME": Effect("named", agent_has('.NodeName == "named"')),
    "HOST_IP": Effect("192.0.2.7", agent_has('.AdvertiseAddrLAN == "192.0.2.7"')),
    "GOSSIP_KEY_FILE": Effect(f"{FILES}/gossip", f"{SELF} | jq -e '.Stats.serf_lan.encrypted | fromjson'"),
    "CA_FILE": Effect(f"{FILES}/ca.pem", agent_has('.TLS.InternalRPC.CAFile != ""')),
    "CERT_FILE": Effect(f"{FILES}/cert.pem", agent_has('.TLS.InternalRPC.CertFile != ""')),
    "KEY_FILE": Effect(f"{FILES}/key.pem", agent_has(".TLS.InternalRPC.VerifyIncoming")),
    "CONSUL_ACCESS": Effect("full", agent_has(".HTTPBlockEndpoints | length == 0")),
    "BACKUP_DIR": Effect("/srv/backups", f"{BACKUP} && systemctl start {NAME}-backup && ls /srv/backups/*.tar.gz"),
    "BACKUP_KEEP": Effect("1", f"systemctl start {NAME}-backup && [ $(ls /srv/backups | wc -l) = 1 ]"),
    "BACKUP_COMMAND": Effect("touch /srv/copied", "test -e /srv/copied"),
    "METRICS_FILE": Effect("/srv/consul.prom", "test -s /srv/consul.prom"),
    "UPSTREAMS": Effect("192.0.2.7#5353", "pgrep -a dnsmasq | grep -qF 192.0.2.7#5353"),
    "DNS_LISTEN": Effect("192.0.2.7", f"{DIG} named.node.consul @192.0.2.7 | grep -qx 192.0.2.7"),
    "BRIDGES": Effect("uplinked0", "nft list ruleset | grep -q uplinked0"),
    "CLOUD_METADATA": Effect("closed", "nft list chain ip consul_docker_host cloud"),
    # Only an upgraded host has such ports, which tests/install/test_public_cluster.py closes.
    "FORMER_PORTS": Effect("closed", f"grep -qx \"FORMER_PORTS='closed'\" /var/lib/{NAME}/settings.env"),
    "APPLICATIONS": Effect("shop", "curl -fsS http://127.0.0.1/"),
    "REGISTRATOR_OPTIONS": Effect("-tags site", registrar_has('.Tags | index("site")')),
    "TAG_LABELS": Effect("proxy.", registrar_has('.Tags | index("proxy.port=80")')),
    "DRAIN_SECONDS": Effect("0", f"{NAME} drain --yes --json shop-web-1 | jq -e '.waited_seconds == 0'"),
}
CLIENT = {
    "RETRY_JOIN": Effect("192.0.2.9", agent_has('.RetryJoinLAN == ["192.0.2.9"]')),
    "OPEN_GOSSIP": Effect("yes", f"{SELF} | jq -e '.Stats.serf_lan.encrypted == \"false\"'"),
    "HOST_INTERFACE": Effect("second0", agent_has('.AdvertiseAddrLAN == "192.0.2.7"')),
    "DISPOSABLE": Effect("yes", agent_has('.AdvertiseReconnectTimeout != "0s"')),
    "ACL": Effect("allow", agent_has(".ACLsEnabled")),
    **{
        f"{name.upper()}_TOKEN_FILE": Effect(f"{FILES}/{name}", is_loaded(name))
        for name in ("agent", "dns", "services")
    },
    "MANAGEMENT_TOKEN_FILE": Effect(f"{FILES}/management", f"{NAME} env | grep -qF {FILES}/management"),
    "REGISTRATOR_TOKEN_FILE": Effect(f"{FILES}/registrator", f"grep -q {TOKENS['registrator']} /run/{NAME}/*.env"),
    "REGISTRATOR_ENGINE": Effect("image", f"pgrep -f '{NAME}/registrator ru[n]'"),
    "REGISTRATOR_IMAGE": Effect(f"{REGISTRY}/registrator:1", pulls("registrator")),
}
# This one needs a package that runs Consul in a container.
AGENT = {"CONSUL_IMAGE": Effect(f"{REGISTRY}/consul:1.14.11", pulls("agent"))}
BY_FILE = {"JOIN_TOKEN_FILE": Effect(f"{FILES}/join", JOINED)}
BY_COMMAND = {"JOIN_TOKEN_COMMAND": Effect(f"cat {FILES}/join", JOINED)}
TABLES = (SERVER, CLIENT, AGENT, BY_FILE, BY_COMMAND)
