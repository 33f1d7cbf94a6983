"""The faults of hosts whose administrator configured Consul: their own files, keys and arguments are named."""

from tests.host.faults import AFTER_CONSUL, LOOPING, SILENT, Fault, settings
from tests.host.faults_consul import CLIENT
from tests.host.healthy import ADDRESS, DATA, EMPTY, UNKNOWN, units
from tests.host.layouts import UNIT, unit

ADDITION = f"{{{{ GetAllInterfaces | include `network` `{ADDRESS}/32` | join `address` ` ` }}}}"
LAYERS = (
    "-config-dir=/run/consul-docker-host/base.d -config-dir=/etc/consul.d -config-dir=/run/consul-docker-host/consul.d"
)
SITE = "etc/consul.d/site.hcl"
AT_SOCKET = (
    'set addresses.http = "unix:///opt/consul/http.sock", unix_sockets.mode = "600" and ports.http = 8500 in '
    "/etc/consul.d/site.hcl:1, then: systemctl restart consul.service"
)
NOT_JOINED = (("agent.self", CLIENT), ("status.leader", ""), ("dns-8600-name", EMPTY), ("dns-53-name", EMPTY))
AFTER_JOINED = "dns dnsmasq resolver"
ACL = f'client_addr = "{ADDRESS}"\nacl {{\n  default_policy = "deny"\n  enabled = true\n}}\n'
NO_RIGHTS = (("dns-8600-name", UNKNOWN), ("dns-53-name", UNKNOWN))
AGENT = (
    ("proc/71/comm", "consul\n"),
    ("proc/71/cmdline", "/usr/bin/consul\0agent\0-config-dir=/etc/consul\0"),
    ("proc/71/cgroup", "0::/system.slice/consul-server.service\n"),
)
WAITS = (
    "consul waits to be restarted: another server of the cluster is being restarted; "
    "wait, or restart it regardless of the cluster: systemctl restart consul.service\n"
)
CONFLICT = (
    "[ERROR] agent.client.serf.lan: serf: Node name conflicts with another node at 10.0.0.11:8301. Names must be\n"
    "[WARN]  agent: (LAN) couldn't join: number_of_nodes=0 error=\"Serf can't Join after Leave or Shutdown\"\n"
)
PROVIDER = (
    '[ERROR] agent: Cannot discover address: cluster=LAN address="provider=foo secret_key=abc" '
    'error="discover: unknown provider foo"\n[WARN]  agent: Join cluster failed, will retry: error="No servers"\n'
)
# With systemd.imds.network=locked: https://www.freedesktop.org/software/systemd/man/latest/systemd-imdsd@.service.html
LOCKED = (
    '[ERROR] agent: Cannot discover address: cluster=LAN address="provider=aws tag_key=consul tag_value=server" '
    'error="discover-aws: GetMetadata failed: dial tcp 169.254.169.254:80: connect: permission denied"\n'
)
HEAD = "[WARN]  agent: (LAN) couldn't join: number_of_nodes=0\n  error=\n  | 1 error occurred:\n"


def existing(text: str, command: str = f"/usr/bin/consul agent {LAYERS}") -> tuple[tuple[str, str], ...]:
    # The second file replaces the drop-in with which the package starts Consul on a host without a unit of its own.
    drop_in = "etc/systemd/system/consul.service.d/50-consul-docker-host.conf"
    return ((UNIT, unit(command)), (drop_in, "[Service]\n"), (SITE, text))


def failed(reason: str) -> tuple[tuple[str, str], ...]:
    return (*NOT_JOINED, ("journal", f"{HEAD}  | \\t* {reason}\n  | \n"))


def not_joined(reason: str, text: str, remedy: str, *, own: str = "RETRY_JOIN=10.0.0.9\n", site: str = "") -> Fault:
    return Fault(
        item="joined",
        state="broken",
        text=f"not joined: {text}",
        remedy=remedy,
        answers=failed(reason),
        files=(*settings(f"{own}OPEN_GOSSIP=yes\n"), *(existing(site) if site else ())),
        also_not_ok=AFTER_JOINED,
    )


FAULTS = {
    "HTTPS does not answer": Fault(
        item="api",
        state="broken",
        text="no answer to HTTPS at 127.0.0.1:8501",
        remedy="systemctl restart consul.service",
        files=existing("ports {\n  https = 8501\n  http = -1\n}\n"),
        answers=(("agent.self", ""),),
    ),
    "HTTPS requires a client certificate, and the agent has none": Fault(
        item="api",
        state="broken",
        text="HTTPS at 127.0.0.1:8501 requires a client certificate (verify_incoming)",
        remedy=AT_SOCKET,
        files=existing("ports { https = 8501, http = -1 }\nverify_incoming = true\nauto_encrypt { tls = true }\n"),
        answers=(("agent.self", ""),),
    ),
    "HTTP is off, and Consul still starts": Fault(
        item="api",
        state="broken",
        text="HTTP is off: ports.http = 0 in /etc/consul.d/site.hcl:1",
        remedy=AT_SOCKET,
        files=existing("ports { http = 0 }\n"),
        answers=(("agent.self", ""), ("units", units(consul="loaded activating start"))),
    ),
    "a private API has a plain HTTP port until Consul restarts": Fault(
        item="api",
        state="warn",
        text=f"still serves plain HTTP at {ADDRESS}:8500",
        remedy="older settings: systemctl restart consul.service",
        files=existing('addresses { http = "unix:///opt/consul/http.sock" }\n'),
        answers=(
            ("agent.self", DATA["agent.self"][:-1] + f', "DebugConfig": {{"HTTPAddrs": ["tcp://{ADDRESS}:8500"]}}}}'),
        ),
    ),
    "the API has another port than Registrator's image uses": Fault(
        item="api",
        state="warn",
        text=f"answers at http://{ADDRESS}:8555, where Registrator's image does not find it",
        remedy="consul-docker-host set REGISTRATOR_ENGINE=native",
        files=(
            *existing(f'client_addr = "{ADDRESS}"\n', f"/usr/bin/consul agent {LAYERS} -http-port=8555"),
            *settings("REGISTRATOR_ENGINE=image\n"),
        ),
        answers=(("http-at", f"{ADDRESS} 8555"),),
    ),
    "the API has moved since CONSUL_HTTP_ADDR was set": Fault(
        item="environment",
        state="warn",
        text="CONSUL_HTTP_ADDR in /etc/environment is from before Consul's API moved",
        remedy="consul-docker-host apply",
        files=(
            *existing(f'client_addr = "{ADDRESS}"\nports {{ http = 8555 }}\n'),
            ("run/consul-docker-host/api-moved", "Consul serves its API at port 8555\n"),
        ),
        answers=(("http-at", f"{ADDRESS} 8555"),),
    ),
    "the API has another port and address": Fault(
        item="api",
        state="broken",
        text="but at http://127.0.0.1:8555: client_addr",
        remedy=f"add {ADDITION} to client_addr, then: systemctl restart consul.service",
        files=existing('client_addr = "127.0.0.1"\nports { http = 8555 }\n'),
        answers=(("http-at", "127.0.0.1 8555"),),
    ),
    "ACLs, with the agent's token in a file of /etc/consul.d": Fault(
        item="api",
        state="warn",
        text=f"answers at http://{ADDRESS}:8500, but describes itself only to those who have a token",
        remedy="consul-docker-host set AGENT_TOKEN_FILE=FILE (the token of acl.tokens.agent "
        "in /etc/consul.d/site.hcl:5",
        files=existing(ACL.replace("}", 'tokens { agent = "b" }\n}')),
        answers=(("agent.self", ""), ("http_code", "403")),
        also_not_ok="registrator",
    ),
    "the API has another address": Fault(
        item="api",
        state="broken",
        text='but at http://127.0.0.1:8500: addresses.http = "127.0.0.1" in /etc/consul.d/site.hcl:1',
        remedy=f"add {ADDITION} to addresses.http, then: systemctl restart consul.service",
        files=existing('addresses { http = "127.0.0.1" }\n'),
        answers=(("http-at", "127.0.0.1 8500"),),
    ),
    "the API has another address until Consul restarts": Fault(
        item="api",
        state="broken",
        text="but at http://127.0.0.1:8500",
        remedy="older settings: systemctl restart consul.service",
        files=(
            *existing('client_addr = "127.0.0.1"\n'),
            ("run/consul-docker-host/consul.d/listeners.json", f'{{"client_addr": "127.0.0.1 {ADDRESS}"}}'),
        ),
        answers=(("http-at", "127.0.0.1 8500"),),
    ),
    "DNS is off": Fault(
        item="dns",
        state="broken",
        text="it is off: ports.dns = 0 in /etc/consul.d/site.hcl:1",
        remedy="make it 8600",
        files=existing(f'ports {{ dns = 0 }}\nclient_addr = "{ADDRESS}"\n'),
        answers=(("dns-8600-name", SILENT),),
        also_not_ok="resolver",
    ),
    "DNS has another address": Fault(
        item="dns",
        state="broken",
        text='it listens at 127.0.0.1:8600: addresses.dns = "127.0.0.1" in /etc/consul.d/site.hcl:1',
        remedy=f"add {ADDITION} to addresses.dns",
        files=existing(f'addresses {{ dns = "127.0.0.1" }}\nclient_addr = "{ADDRESS}"\n'),
        answers=(("dns-8600-name", SILENT),),
        also_not_ok="resolver",
    ),
    "ACLs, without a token for DNS": Fault(
        item="dns",
        state="warn",
        text="Consul's DNS answers at port 8600, but does not know consul.service.consul",
        remedy="consul-docker-host set DNS_TOKEN_FILE=FILE (DNS needs a token with "
        'acl.default_policy = "deny" in /etc/consul.d/site.hcl:3',
        files=existing(ACL),
        answers=NO_RIGHTS,
        also_not_ok="dnsmasq resolver",
    ),
    "ACLs, and a Consul before 1.17 without a default token": Fault(
        item="dns",
        state="warn",
        text="does not know consul.service.consul",
        remedy="this Consul answers DNS queries with the default token: upgrade to Consul 1.17 or later",
        files=existing(ACL),
        answers=(*NO_RIGHTS, ("agent.self", DATA["agent.self"].replace("1.22.7", "1.16.7"))),
        also_not_ok="dnsmasq resolver",
    ),
    "ACLs, with a token for DNS that has no rights": Fault(
        item="dnsmasq",
        state="warn",
        text="does not know consul.service.consul",
        remedy="give the token of acl.tokens.dns in /etc/consul.d/site.hcl:5 the rules of "
        "/usr/share/consul-docker-host/policies/dns.hcl",
        files=existing(ACL.replace("}", 'tokens { dns = "b" }\n}')),
        answers=NO_RIGHTS,
        also_not_ok="dns resolver",
    ),
    "ACLs, with a token in DNS_TOKEN_FILE that has no rights": Fault(
        item="dns",
        state="warn",
        text="does not know consul.service.consul",
        remedy="give the token of DNS_TOKEN_FILE= in /etc/default/consul-docker-host the rules of ",
        files=(
            *existing(ACL),
            *settings("DNS_TOKEN_FILE=/etc/dns-token\n"),
            ("etc/dns-token", "4f5b9a0e-1d1c-4c55-9d3e-5f2a8f0c7b11\n"),
        ),
        answers=NO_RIGHTS,
        also_not_ok="dnsmasq resolver settings",
    ),
    "Consul leaves its cluster": Fault(
        item="consul",
        state="stopping",
        text="is leaving its cluster",
        remedy="systemctl start consul.service",
        answers=(("agent.self", DATA["agent.self"].replace('"10.0.0.5"}', '"10.0.0.5", "Status": 2}')),),
    ),
    "Consul is being stopped": Fault(
        item="consul",
        state="stopping",
        text="is leaving its cluster",
        remedy="systemctl start consul.service",
        answers=(*LOOPING[:2], ("units", units(consul="loaded deactivating stop-sigterm"))),
        also_not_ok=AFTER_CONSUL,
    ),
    "Consul waits for its restart": Fault(
        item="consul",
        state="warn",
        text="consul waits to be restarted: another server of the cluster is being restarted",
        remedy="systemctl restart consul.service",
        files=(
            (
                "run/consul-docker-host/consul-restart",
                WAITS,
            ),
        ),
    ),
    "Consul is not restarted, and its API has older settings": Fault(
        item="api",
        state="broken",
        text="but at http://127.0.0.1:8500",
        remedy='fix "consul" first',
        files=(
            *existing('client_addr = "127.0.0.1"\n'),
            ("run/consul-docker-host/consul.d/listeners.json", f'{{"client_addr": "127.0.0.1 {ADDRESS}"}}'),
            ("run/consul-docker-host/consul-restart", "consul is not restarted: it would not return; set it right\n"),
        ),
        answers=(("http-at", "127.0.0.1 8500"),),
        also_not_ok="consul",
    ),
    "Consul is not restarted, and its DNS has older settings": Fault(
        item="dns",
        state="broken",
        text=f"Consul's DNS does not answer at {ADDRESS}:8600",
        remedy='fix "consul" first',
        files=(("run/consul-docker-host/consul-restart", "consul is not restarted: it would not; set it right\n"),),
        answers=(("dns-8600-name", SILENT), ("dns-53-name", UNKNOWN)),
        also_not_ok="consul resolver",
    ),
    "another unit runs Consul": Fault(
        item="api",
        state="broken",
        text=f"no answer at http://{ADDRESS}:8500, but at http://127.0.0.1:8500",
        remedy='fix "consul" first',
        files=AGENT,
        answers=(("units", units(consul="not-found inactive dead")), ("http-at", "127.0.0.1 8500")),
        also_not_ok="consul",
    ),
    "a script starts Consul": Fault(
        item="settings",
        state="warn",
        text="DATACENTER= NODE_NAME= have no effect on Consul: "
        f"/{UNIT}:4 runs /opt/start-consul, not consul agent itself",
        remedy="set the same in Consul's own configuration, then: consul-docker-host unset DATACENTER NODE_NAME",
        files=(*existing("", "/opt/start-consul"), *settings("DATACENTER=eu-1\nNODE_NAME=a\n")),
    ),
    "a flag of Consul's unit overrides the file": Fault(
        item="settings",
        state="warn",
        text='DATACENTER= has no effect on Consul: -datacenter "eu-1" in consul.service overrides it',
        remedy=f"remove -datacenter from the command in /{UNIT}:4, then: systemctl daemon-reload && "
        "systemctl restart consul.service; or: consul-docker-host unset DATACENTER",
        files=(
            *existing("", f"/usr/bin/consul agent -datacenter=eu-1 -node=a -server -retry-join=10.0.0.8 {LAYERS}"),
            *settings("DATACENTER=eu-2\nNODE_NAME=a\nROLE=server\nRETRY_JOIN=10.0.0.9\n"),
            ("run/consul-docker-host/consul.d/host.json", '{"datacenter": "eu-2", "node_name": "a", "server": true}'),
            ("run/consul-docker-host/consul.d/join.json", '{"retry_join": ["10.0.0.9"]}'),
        ),
    ),
    "containers can read the gossip key": Fault(
        item="api",
        state="warn",
        text="containers can read the gossip key",
        remedy="consul-docker-host set CONSUL_ACCESS=dns",
        files=existing("", "/usr/bin/docker run --net=host consul agent -client=0.0.0.0"),
        answers=(("agent.self", DATA["agent.self"][:-1] + ', "DebugConfig": {"HTTPBlockEndpoints": []}}'),),
    ),
    "a drop-in replaces the command of Consul's unit": Fault(
        item="settings",
        state="warn",
        text="has no effect on Consul: the command in /etc/systemd/system/consul.service.d/zz-own.conf:3 does not read",
        remedy="mv /etc/systemd/system/consul.service.d/zz-own.conf /etc/systemd/system/consul.service.d/"
        "z-zz-own.conf && systemctl daemon-reload && systemctl restart consul.service",
        files=(
            *existing(""),
            (
                "etc/systemd/system/consul.service.d/zz-own.conf",
                "[Service]\nExecStart=\nExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d\n",
            ),
        ),
    ),
    "a value is missing in a file of /etc/consul.d, while Consul runs": Fault(
        item="consul",
        state="warn",
        text="would fail to restart: /etc/consul.d/site.hcl:3: expected a value",
        remedy="fix that file",
        files=existing(f'client_addr = "{ADDRESS}"\nnode_name =\n'),
    ),
    "no server answers that a file of /etc/consul.d names": not_joined(
        "nothing\n[INFO]  agent: (LAN) joined: number_of_nodes=1",
        "no answer from 10.0.0.7",
        "correct retry_join in /etc/consul.d/site.hcl:1",
        own="",
        site='retry_join = ["10.0.0.7"]\n',
    ),
    "the reason of a failed join is unknown": not_joined(
        "the moon is down", "Consul's log: the reason has a form that this package", "see journalctl -u consul"
    ),
    "a server is down": not_joined(
        "Failed to join 10.0.0.9:8301: dial tcp 10.0.0.9:8301: connect: connection refused",
        "10.0.0.9:8301: connection refused",
        "no Consul listens there: start it on that host, or correct RETRY_JOIN: consul-docker-host set RETRY_JOIN=",
    ),
    "a wrong address": not_joined(
        "Failed to join 10.0.0.9:8301: dial tcp 10.0.0.9:8301: i/o timeout",
        "10.0.0.9:8301: i/o timeout",
        "open TCP and UDP port 8301",
    ),
    "a name that does not resolve": not_joined(
        "Failed to resolve consul.example: lookup consul.example: no such host",
        "consul.example: lookup consul.example: no such host",
        "correct the name in retry_join in /etc/consul.d/site.hcl:1",
        own="",
        site='retry_join = ["consul.example"]\n',
    ),
    "another gossip key": not_joined(
        "Failed to join 10.0.0.9:8301: No installed keys could decrypt the message",
        "10.0.0.9:8301: No installed keys could decrypt the message",
        "set encrypt in /etc/consul.d/site.hcl:1 to the key that",
        own="",
        site='encrypt = "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY="\nretry_join = ["10.0.0.9"]\n',
    ),
    "no gossip key": not_joined(
        "Failed to join 10.0.0.9:8301: Remote state is encrypted and encryption is not configured",
        "10.0.0.9:8301: Remote state is encrypted",
        "consul-docker-host set GOSSIP_KEY_FILE=FILE (the cluster's gossip key)",
    ),
    "another datacenter": not_joined(
        "Failed to join 10.0.0.9:8301: Member 'srv' part of wrong datacenter 'eu-1'",
        "10.0.0.9:8301: Member 'srv' part of wrong datacenter 'eu-1'",
        "consul-docker-host set DATACENTER=eu-1",
        own="RETRY_JOIN=10.0.0.9\nDATACENTER=dc1\n",
    ),
    "another host has the same name": Fault(
        item="joined",
        state="broken",
        text="the node at 10.0.0.11:8301 has this host's name",
        remedy="consul-docker-host set NODE_NAME=NAME (another name)",
        answers=(
            *NOT_JOINED,
            (
                "journal",
                CONFLICT,
            ),
        ),
        files=settings("RETRY_JOIN=10.0.0.9\nOPEN_GOSSIP=yes\n"),
        also_not_ok=AFTER_JOINED,
    ),
    "cloud auto-join with an unknown provider": Fault(
        item="joined",
        state="broken",
        text="not joined: provider=foo secret_key=(hidden): discover: unknown provider foo",
        remedy="correct retry_join in /etc/consul.d/site.hcl:1",
        answers=(
            *NOT_JOINED,
            (
                "journal",
                PROVIDER,
            ),
        ),
        files=(*settings("OPEN_GOSSIP=yes\n"), *existing('retry_join = ["provider=foo secret_key=abc"]\n')),
        also_not_ok=AFTER_JOINED,
    ),
    "systemd has locked the cloud's metadata": Fault(
        item="joined",
        state="broken",
        text="provider=aws tag_key=consul tag_value=server: systemd keeps programs from the cloud's metadata",
        remedy="systemd.imds.network=unlocked",
        answers=(*NOT_JOINED, ("journal", LOCKED), ("route-of-metadata", "prohibit 169.254.169.254 proto static \n")),
        files=settings("RETRY_JOIN='provider=aws tag_key=consul tag_value=server'\nOPEN_GOSSIP=yes\n"),
        also_not_ok=AFTER_JOINED,
    ),
    "a cluster without a leader": Fault(
        item="joined",
        state="broken",
        text="joined 3 servers, but they have no leader",
        remedy="on the servers",
        answers=(
            ("agent.self", CLIENT[:-1] + ', "Stats": {"consul": {"known_servers": "3"}}}'),
            *NOT_JOINED[1:],
        ),
        also_not_ok=AFTER_JOINED,
    ),
}
