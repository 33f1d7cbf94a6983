"""The faults of a cluster: its servers, certificates and backups, and hosts of `init` and `join`."""

import base64
import json
import time

from tests.host.faults import LOOPING, Fault, settings
from tests.host.faults_consul import CLIENT, NO_LEADER
from tests.host.healthy import DATA, units

DAY = 86400
NOW = int(time.time())
LONG_AGO = 1_700_000_000
DIRECTORY = "etc/consul-docker-host/cluster"
AFTER_JOINED = "dns dnsmasq resolver"
ALIVE, LEFT, FAILED = 1, 3, 4
BACKUPS = settings("BACKUP_DIR=/var/backups/consul\n")
BACKUP = ("var/backups/consul-docker-host/a.tar.gz", "")
TOKEN = settings("JOIN_TOKEN_FILE=/root/token\n")
DENYING = ("etc/consul.d/acl.hcl", 'acl {\n  enabled = true\n  default_policy = "deny"\n}\n')
SERVICES = ("etc/consul.d/services.json", '{"services": [{"name": "ssh"}, {"name": "ntp", "token": "b1946ac9"}]}')
IDLE = (("agent.self", CLIENT), *NO_LEADER)


def pem(*, days: float = 0, end: int = 0, lifetime: int = 365) -> str:
    """Return as much of a certificate as has its validity, which ends in some days or at a time."""

    def element(tag: int, content: bytes = b"") -> bytes:
        return bytes((tag, len(content))) + content

    end = end or int(NOW + days * DAY)
    times = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(each)).encode() for each in (end - lifetime * DAY, end))
    validity = element(0x30, b"".join(element(0x18, each) for each in times))
    whole = element(0x30, element(0x30, element(2, b"\1") + element(0x30) * 2 + validity))
    return f"-----BEGIN CERTIFICATE-----\n{base64.b64encode(whole).decode()}\n-----END CERTIFICATE-----\n"


def servers(*states: int, peers: int = 3, expect: str = "") -> tuple[tuple[str, str], ...]:
    """Return the answers of a cluster whose first servers gossip knows in these states."""
    tags = {"role": "consul", "port": "8300", "expect": expect}
    members = [
        {"Name": f"host-{'abcde'[number]}", "Addr": f"10.0.0.{5 + number}", "Status": state, "Tags": tags}
        for number, state in enumerate(states)
    ]
    addresses = [f"10.0.0.{5 + number}:8300" for number in range(peers)]
    return ("agent.members", json.dumps(members)), ("status.peers", json.dumps(addresses))


def membership(role: str, **own: str) -> tuple[tuple[str, str], ...]:
    """Return the files of a member; a keyword replaces NAME.pem."""
    key = "-----BEGIN EC PRIVATE KEY-----\nAAAA\n-----END EC PRIVATE KEY-----\n"
    files = {"member.json": json.dumps({"format": 1, "role": role, "datacenter": "dc1"}), "gossip.key": "A" * 43 + "="}
    files |= {f"{name}.token": "b1946ac9" for name in ("agent", "dns", "services", "registrator", "keys", "management")}
    files |= {"ca.pem": own.get("ca", pem(days=7299.5)), "server.pem": own.get("server", pem(days=364.5)) + key}
    return BACKUP, *((f"{DIRECTORY}/{name}", text) for name, text in files.items())


def with_unit(name: str, state: str, *, age: int = 0) -> tuple[str, str]:
    """Return the usual units and one more of ours, which has been in its state for some seconds."""
    active, sub = state.split()
    since = f"ActiveEnterTimestampMonotonic={max(0, int((time.monotonic() - age) * 1e6))}"
    return (
        "units",
        f"{units()}\nId=consul-docker-host-{name}\nLoadState=loaded\nActiveState={active}\nSubState={sub}\n{since}\n",
    )


def described(**more: object) -> tuple[str, str]:
    """Return the agent's description with more keys."""
    return "agent.self", json.dumps(json.loads(DATA["agent.self"]) | more)


def running(version: str, *, is_server: bool = True) -> tuple[str, str]:
    """Return the description of an agent of some version; a client is host-b."""
    name = "host-a" if is_server else "host-b"
    return described(Config={"Server": is_server, "NodeName": name, "Datacenter": "dc1", "Version": version})


def versions(*numbers: str) -> tuple[str, str]:
    """Return a server and clients with these versions."""
    members = json.loads(servers(*[ALIVE] * len(numbers))[0][1])
    for place, (member, number) in enumerate(zip(members, numbers, strict=True)):
        member["Tags"] |= {"role": "node" if place else "consul", "build": f"{number}:0a1b2c3d"}
    return "agent.members", json.dumps(members)


def unsigned(reason: str, text: str, remedy: str) -> Fault:
    """Return the fault of a client that has logged a reason for one server, and that another one is down."""
    line = '[ERROR] agent.auto_config: AutoEncrypt.Sign RPC failed: addr=10.0.0.%d:8300 error="%s"\n'
    refused = "rpcinsecure: error establishing connection: dial tcp <nil>->10.0.0.7:8300: connect: connection refused"
    return Fault(
        item="consul",
        state="broken",
        text=f"has no API or DNS until a server signs its certificate{text}",
        remedy=remedy,
        answers=(*LOOPING[:2], ("journal", line % (6, reason) + line % (7, refused))),
        files=(*membership("client"), ("etc/consul.d/tls.hcl", "auto_encrypt { tls = true }\n")),
        also_not_ok="dns resolver",
    )


def own_certificate(text: str) -> tuple[tuple[str, str], ...]:
    return ("etc/consul.d/tls.hcl", 'tls { defaults { cert_file = "/etc/ssl/consul.pem" } }\n'), (
        "etc/ssl/consul.pem",
        text,
    )


FAULTS = {
    "the host's address has changed": Fault(
        item="consul",
        state="broken",
        text="advertises 10.0.0.5, which this host no longer has",
        remedy="consul-docker-host apply",
        answers=(described(DebugConfig={"BindAddr": "10.0.0.5"}), ("addresses", "1: lo    inet 127.0.0.1/8\n")),
    ),
    "a client of init reaches no server at its start": unsigned(
        "dial tcp 10.0.0.6:8300: i/o timeout", ", and no server is reachable: 10.0.0.6:8300", "start the servers"
    ),
    "a client of init starts while there is no leader": unsigned(
        "rpcinsecure: error making call: No cluster leader", ", and the servers have no leader", "check on a server"
    ),
    "a client of init refuses the server's certificate": unsigned(
        "x509: certificate has expired or is not yet valid", ": 10.0.0.6:8300: x509: ", "compare the clocks"
    ),
    "a cluster that had three servers has two": Fault(
        item="servers",
        state="warn",
        text="the cluster had three servers and has 2",
        remedy="to accept fewer: consul-docker-host consul kv delete consul-docker-host/three-servers",
        answers=(*servers(ALIVE, ALIVE, peers=2), ("kv.consul-docker-host.three-servers?stale", "[]")),
        files=membership("server"),
    ),
    "a client has a newer Consul than its servers": Fault(
        item="servers",
        state="warn",
        text="the client host-b (2.0.3) has a newer Consul than the server host-a (1.22.7)",
        remedy="upgrade Consul on the servers, one at a time; or install Consul 1.22 on the client",
        answers=(running("2.0.3", is_server=False), versions("1.22.7", "2.0.3", "2.1.0")),
    ),
    "a server has an older Consul than clients": Fault(
        item="servers",
        state="warn",
        text="the clients host-c (2.1.0), host-b (2.0.3) have a newer Consul than the server host-a (1.22.7)",
        remedy="upgrade Consul on the servers",
        answers=(versions("1.22.7", "2.0.3", "2.1.0"),),
    ),
    "a client of Consul 2.1 has an agent token without operator:read": Fault(
        item="consul",
        state="warn",
        text="cannot read the feature gates, and logs that every 5 s: its token lacks operator:read",
        remedy="give the policy consul-docker-host-agent the rules of /usr/share/consul-docker-host/policies/agent.hcl",
        answers=(running("2.1.0", is_server=False), ("http_code", "403")),
        files=membership("client"),
    ),
    "Consul 1.14 has a service in a file, and the default token may not register it": Fault(
        item="consul",
        state="warn",
        text="cannot register ssh: this Consul registers the services of files with the default token",
        remedy="upgrade to Consul 1.15 or later",
        answers=(running("1.14.11"),),
        files=(*membership("server"), *settings("CONSUL_ACCESS=read\n"), DENYING, SERVICES),
    ),
    "two of three servers are down": Fault(
        item="joined",
        state="broken",
        text="no quorum: a leader needs 2 servers; 1 of 3 alive; down: host-b host-c",
        remedy="consul-docker-host recover",
        answers=(*NO_LEADER, *servers(ALIVE, FAILED, FAILED)),
        also_not_ok=AFTER_JOINED,
    ),
    "the servers have no leader, and so cannot verify tokens": Fault(
        item="joined",
        state="broken",
        text="no quorum: the 3 servers have no leader",
        remedy="consul-docker-host recover",
        answers=(*NO_LEADER, *servers(), ("agent.self", ""), ("http_code", "403")),
        files=membership("server"),
        also_not_ok=f"api {AFTER_JOINED} registrator",
    ),
    "the servers are alive, but have no leader": Fault(
        item="joined",
        state="warn",
        text="the servers are electing one; 3 of 3 alive",
        remedy="open TCP port 8300",
        answers=(*NO_LEADER, *servers(ALIVE, ALIVE, ALIVE)),
        also_not_ok=AFTER_JOINED,
    ),
    "init or restore was interrupted": Fault(
        item="joined",
        state="broken",
        text="has not finished",
        remedy="consul-docker-host init, or consul-docker-host restore FILE",
        files=(*membership("server"), (f"{DIRECTORY}/forming", "")),
    ),
    "an unattended join makes its first attempt": Fault(
        item="joined",
        state="starting",
        text="is joining with its token",
        remedy="again",
        answers=(*IDLE, with_unit("join.service", "active running")),
        files=TOKEN,
        also_not_ok=AFTER_JOINED,
    ),
    "a host of another cluster has a join token": Fault(
        item="joined", state="warn", text="in another cluster", remedy="set JOIN_TOKEN_FILE=", files=TOKEN
    ),
    "an unattended join fails": Fault(
        item="joined",
        state="broken",
        text="not joined with the configured join token: the token has expired",
        remedy="the host keeps trying",
        answers=(
            *IDLE,
            with_unit("join.service", "active running"),
            ("journal", "consul-docker-host: no\nconsul-docker-host: the token has expired\ntrying again\n"),
        ),
        files=TOKEN,
        also_not_ok=AFTER_JOINED,
    ),
    "one of three servers is down": Fault(
        item="servers",
        state="warn",
        text="2 of 3 alive; down: host-c",
        remedy="force-leave -prune NODE",
        answers=(*servers(ALIVE, ALIVE, FAILED), ("agent.self", CLIENT)),
    ),
    "autopilot has removed one of three servers": Fault(
        item="servers",
        state="warn",
        text="only 2 of the 3 servers",
        remedy="set BOOTSTRAP_EXPECT=2",
        answers=servers(ALIVE, ALIVE, LEFT, peers=2, expect="3"),
    ),
    "a certificate in Consul's own configuration expires soon": Fault(
        item="certificates",
        state="warn",
        text="/etc/ssl/consul.pem (tls.defaults.cert_file) expires in 29 days",
        remedy="systemctl reload consul.service",
        files=own_certificate(pem(days=29.5)),
    ),
    "CERT_FILE has expired": Fault(
        item="certificates",
        state="broken",
        text="/etc/ssl/consul.pem (CERT_FILE) expired on 2023-11-14 22:13 UTC",
        remedy="consul-docker-host apply",
        files=(
            *membership("server"),
            *settings("CERT_FILE=/etc/ssl/consul.pem\n"),
            ("etc/ssl/consul.pem", pem(end=LONG_AGO)),
        ),
    ),
    "the certificate of a server of init was not renewed": Fault(
        item="certificates",
        state="warn",
        text="server.pem (CERT_FILE) expires in 20 days",
        remedy="systemctl start consul-docker-host-upkeep.service",
        files=membership("server", server=pem(days=20.5)),
    ),
    "the CA of init expires soon": Fault(
        item="certificates",
        state="warn",
        text="ca.pem (CA_FILE) expires in 20 days",
        remedy="openssl x509",
        files=membership("client", ca=pem(days=20.5)),
    ),
    "the Connect root expires soon": Fault(
        item="certificates",
        state="warn",
        text="the Connect root CA expires in 20 days",
        remedy="connect ca set-config",
        answers=(
            described(DebugConfig={"ConnectEnabled": True}),
            (
                "connect.ca.roots",
                json.dumps({"Roots": [{"RootCert": pem(end=LONG_AGO)}, {"RootCert": pem(days=20.5), "Active": True}]}),
            ),
        ),
    ),
    "the last backup has failed": Fault(
        item="backup",
        state="warn",
        text="the last backup failed: BACKUP_COMMAND: exited with 7",
        remedy="systemctl start consul-docker-host-backup.service",
        answers=(
            with_unit("backup.service", "failed failed"),
            ("journal", "consul-docker-host: BACKUP_COMMAND: exited with 7\nFailed to start the backup.\n"),
        ),
        files=(*BACKUPS, ("var/backups/consul/a.tar.gz", "")),
    ),
}
