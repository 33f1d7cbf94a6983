"""The faults from the settings to Consul's own DNS."""

from tests.host.faults import AFTER_CONSUL, LOOPING, SILENT, Fault, held, settings
from tests.host.healthy import ADDRESS, DATA, EMPTY, EVERYWHERE, UNKNOWN, units

CLIENT = DATA["agent.self"].replace('"Server": true', '"Server": false')
SEVERAL = "Multiple private IPv4 addresses found. Please configure one with 'bind' and/or 'advertise'."
NO_LEADER = (("status.leader", '""'), ("status.peers", "[]"), ("dns-8600-name", EMPTY), ("dns-53-name", EMPTY))
REFUSED = (
    "[WARN]  agent: (LAN) couldn't join: number_of_nodes=0\n  error=\n  | 1 error occurred:\n"
    "  | \\t* Failed to join 10.0.0.9:8301: dial tcp 10.0.0.9:8301: connect: connection refused\n  | \n"
)


def members(number: int) -> str:
    """Return the description of a server that knows as many members as that, and itself."""
    counts = f'{{"members": "{number}", "failed": "0", "left": "0"}}'
    return f'{DATA["agent.self"][:-1]}, "Stats": {{"serf_lan": {counts}}}}}'


# A server that has last noted the time years ago.
LONG_AWAY = (
    ("etc/consul.d/zz.hcl", 'server = true\ndata_dir = "/srv/consul"\n'),
    ("srv/consul/server_metadata.json", '{"last_seen_unix": 1700000000}'),
)
FAULTS = {
    "a line without =": Fault(
        item="settings", state="warn", text="consul-docker-host:2: ", remedy="apply", files=settings("# x\nNONSENSE\n")
    ),
    "a typing mistake in a key": Fault(
        item="settings",
        state="warn",
        text='consul-docker-host:1: "RETRY-JOINS" is not a known key',
        remedy="(did you mean RETRY_JOIN?), then: consul-docker-host apply",
        files=settings("RETRY-JOINS=10.0.0.1\n"),
    ),
    "a wrong value": Fault(
        item="settings", state="warn", text="HOST_IP: ", remedy="set HOST_IP=", files=settings("HOST_IP=no\n")
    ),
    "a wrong line for the gossip key, TLS, ACLs or access": Fault(
        item="settings", state="broken", text="last good protections", remedy="set ACL=", files=settings("ACL=on\n")
    ),
    "a number of servers on a client": Fault(
        item="settings", state="warn", text="no effect", remedy="ROLE=server", files=settings("BOOTSTRAP_EXPECT=3\n")
    ),
    "the interface is missing": Fault(
        item="link",
        state="broken",
        text="dummy0 is missing",
        remedy="restart consul-docker-host-link",
        answers=(("link", ""),),
    ),
    "the interface is down": Fault(
        item="link",
        state="broken",
        text="dummy0 is down",
        remedy="restart consul-docker-host-link",
        answers=(("link", "3: dummy0: <BROADCAST,NOARP> mtu 1500 state DOWN\n"),),
    ),
    "the address is missing": Fault(
        item="address",
        state="broken",
        text="not on dummy0",
        remedy="restart consul-docker-host-link",
        answers=(("address", ""),),
    ),
    "another interface has the address, too": Fault(
        item="address",
        state="warn",
        text="also on cali0",
        remedy=f"address delete {ADDRESS}/32 dev cali0",
        answers=(("address", DATA["address"] + f"9: cali0    inet {ADDRESS}/32 scope link cali0\n"),),
    ),
    "only another interface has the address": Fault(
        item="address",
        state="broken",
        text="but on cali0",
        remedy="restart consul-docker-host-link",
        answers=(("address", f"9: cali0    inet {ADDRESS}/32 scope link cali0\n"),),
    ),
    "the other end of a tunnel has the address": Fault(
        item="address",
        state="warn",
        text="is used twice: tun0 leads to 169.254.1.0/30",
        remedy="build the package with another link.address",
        answers=(("networks-of-address", "169.254.1.0/30 dev tun0 proto kernel scope link src 169.254.1.2 \n"),),
    ),
    "the rules are missing": Fault(
        item="guard",
        state="broken",
        text="reachable from the network",
        remedy="restart consul-docker-host-guard",
        answers=(("guard", ""),),
    ),
    "the guard's unit failed": Fault(
        item="guard",
        state="broken",
        text="consul-docker-host-guard failed",
        remedy="restart consul-docker-host-guard",
        answers=(("guard", ""), ("units", units(guard="loaded failed failed"))),
    ),
    "the guard's unit failed, and the rules were loaded later": Fault(
        item="guard",
        state="warn",
        text="consul-docker-host-guard failed",
        remedy="restart consul-docker-host-guard",
        answers=(("units", units(guard="loaded failed failed")),),
    ),
    "nft is missing": Fault(
        item="guard", state="broken", text="nft is not installed", remedy="install nftables", lacks="nft"
    ),
    "Consul is missing": Fault(
        item="consul",
        state="broken",
        text="not installed",
        remedy="install consul",
        lacks="consul",
        answers=LOOPING,
        also_not_ok=AFTER_CONSUL,
    ),
    "Consul's program was removed while it runs": Fault(
        item="consul", state="warn", text="would fail to restart", remedy="install consul", lacks="consul"
    ),
    "Consul is stopped": Fault(
        item="consul",
        state="broken",
        text="is stopped",
        remedy="systemctl start consul.service",
        answers=(*LOOPING, ("units", units(consul="loaded inactive dead"))),
        also_not_ok=AFTER_CONSUL,
    ),
    "the file that Consul's unit requires is missing": Fault(
        item="consul",
        state="broken",
        text="does not start without /etc/consul.d/consul.hcl",
        remedy="data_dir",
        answers=(
            *LOOPING,
            ("units", units(consul="loaded inactive dead")),
            ("unit", "[Unit]\nConditionFileNotEmpty=/etc/consul.d/consul.hcl\n"),
        ),
        also_not_ok=AFTER_CONSUL,
    ),
    "Consul is masked": Fault(
        item="consul",
        state="broken",
        text="is masked",
        remedy="systemctl unmask consul.service && systemctl start consul.service",
        answers=(*LOOPING, ("units", units(consul="masked inactive dead"))),
        files=LONG_AWAY,
        also_not_ok=AFTER_CONSUL,
    ),
    "Consul keeps crashing": Fault(
        item="consul",
        state="broken",
        text="==> disk error",
        remedy="journalctl -u consul.service",
        answers=(*LOOPING, ("journal", "fine\n==> disk error\nconsul.service: Failed with result 'exit-code'.\n")),
        also_not_ok=AFTER_CONSUL,
    ),
    "a server that seems to have been away": Fault(
        item="consul",
        state="broken",
        text="refuses to start: by /srv/consul/server_metadata.json it was away for longer than server_rejoin_age_max",
        remedy="delete server_metadata.json in Consul's data directory",
        answers=LOOPING,
        files=LONG_AWAY,
        also_not_ok=AFTER_CONSUL,
    ),
    "a file in /etc/consul.d is not JSON": Fault(
        item="consul",
        state="broken",
        text="/etc/consul.d/web.json:2: ",
        remedy="fix that file",
        answers=LOOPING,
        files=(("etc/consul.d/web.json", '{"service":\n  {"name": x}}\n'),),
        also_not_ok=AFTER_CONSUL,
    ),
    "a file in /etc/consul.d has an unknown key": Fault(
        item="consul",
        state="broken",
        text="cannot start: /etc/consul.d/x.hcl: 1 error: * invalid key servce",
        remedy="fix that file",
        answers=(
            *LOOPING,
            (
                "consul",
                "Config validation failed: failed to parse /etc/consul.d/x.hcl: 1 error:\n\t* invalid key servce\n\n",
            ),
        ),
        also_not_ok=AFTER_CONSUL,
    ),
    "a file in /etc/consul.d was broken while Consul runs": Fault(
        item="consul",
        state="warn",
        text="would fail to restart: /etc/consul.d/web.json:1",
        remedy="fix that file",
        files=(("etc/consul.d/web.json", "{"),),
    ),
    "no default route": Fault(
        item="consul",
        state="broken",
        text="no default route",
        remedy="HOST_IP=",
        answers=(*LOOPING, ("consul", "* bind_addr: error calling GetDefaultInterfaces: No default interface found\n")),
        also_not_ok=AFTER_CONSUL,
    ),
    "several network cards and no default route": Fault(
        item="consul",
        state="broken",
        text="Multiple private IPv4 addresses found",
        remedy="consul-docker-host set HOST_IP=ADDRESS",
        answers=(*LOOPING, ("consul", f"Config validation failed: {SEVERAL}\n")),
        also_not_ok=AFTER_CONSUL,
    ),
    "several network cards and no default route, while Consul runs": Fault(
        item="consul",
        state="warn",
        text="would fail to restart: Multiple private IPv4 addresses found",
        remedy="consul-docker-host set HOST_IP=ADDRESS",
        answers=(("consul", f"Config validation failed: {SEVERAL}\n"),),
    ),
    "another program has port 8500": Fault(
        item="consul",
        state="broken",
        text=f"{ADDRESS}:8500 is held by python3 (process 77)",
        remedy="kill 77",
        answers=(*LOOPING, ("listen", held(8500, "python3"))),
        also_not_ok=AFTER_CONSUL,
    ),
    "another service has port 8600": Fault(
        item="consul",
        state="broken",
        text="0.0.0.0:8600 is held by nsd",
        remedy="systemctl disable --now nsd.service",
        answers=(*LOOPING, ("listen", held(8600, "nsd", EVERYWHERE).rstrip() + " cgroup:/system.slice/nsd.service\n")),
        also_not_ok=AFTER_CONSUL,
    ),
    "the API does not answer": Fault(
        item="api",
        state="broken",
        text="a request to http://169.254.1.1:8500 timed out",
        remedy="run the check again",
        answers=(("agent.self", ""),),
    ),
    "ACLs deny requests without a token": Fault(
        item="api",
        state="broken",
        text="(ACL)",
        remedy="AGENT_TOKEN_FILE=",
        answers=(("agent.self", ""), ("http_code", "403")),
        also_not_ok="registrator",
    ),
    "not joined": Fault(
        item="joined",
        state="warn",
        text="no server is configured",
        remedy="consul-docker-host init; or join one with its token: consul-docker-host join -",
        answers=(("agent.self", CLIENT), ("status.leader", ""), ("dns-8600-name", EMPTY), ("dns-53-name", EMPTY)),
        also_not_ok="dns dnsmasq resolver",
    ),
    "not joined where the site's servers know Consul's names": Fault(
        item="joined",
        state="warn",
        text="until then the site's name servers answer Consul's names",
        remedy="RETRY_JOIN=",
        files=(("var/lib/consul-docker-host/site-names", ""),),
        answers=(("agent.self", CLIENT), ("status.leader", ""), ("dns-8600-name", EMPTY)),
    ),
    "servers are named, but neither a gossip key nor open gossip": Fault(
        item="joined",
        state="broken",
        text="admits and joins nobody",
        remedy="set GOSSIP_KEY_FILE=FILE, or OPEN_GOSSIP=yes",
        files=settings("RETRY_JOIN=10.0.0.9\n"),
        answers=(("agent.self", CLIENT), ("status.leader", '""'), ("dns-8600-name", UNKNOWN), ("dns-53-name", UNKNOWN)),
        also_not_ok="dns dnsmasq resolver",
    ),
    "no server answers": Fault(
        item="joined",
        state="broken",
        text="no answer from 10.0.0.9",
        remedy="correct RETRY_JOIN: consul-docker-host set RETRY_JOIN=",
        files=settings("RETRY_JOIN=10.0.0.9\nOPEN_GOSSIP=yes\n"),
        answers=(
            *(("agent.self", CLIENT), ("status.leader", '""')),
            *(("dns-8600-name", UNKNOWN), ("dns-53-name", UNKNOWN)),
        ),
        also_not_ok="dns dnsmasq resolver",
    ),
    "a server whose peers do not answer": Fault(
        item="joined",
        state="broken",
        text="not joined: 10.0.0.9:8301: connection refused",
        remedy="start it on that host, or correct RETRY_JOIN: consul-docker-host set RETRY_JOIN=",
        files=settings("ROLE=server\nBOOTSTRAP_EXPECT=3\nRETRY_JOIN=10.0.0.9\nOPEN_GOSSIP=yes\n"),
        answers=(*NO_LEADER, ("journal", REFUSED)),
        also_not_ok="dns dnsmasq resolver",
    ),
    "a server that has joined only itself": Fault(
        item="joined",
        state="broken",
        text="not joined: no answer from 10.0.0.5 10.0.0.9",
        remedy="start the servers, or correct RETRY_JOIN: consul-docker-host set RETRY_JOIN=",
        files=settings('ROLE=server\nBOOTSTRAP_EXPECT=3\nRETRY_JOIN="10.0.0.5 10.0.0.9"\nOPEN_GOSSIP=yes\n'),
        answers=(*NO_LEADER, ("agent.self", members(1))),
        also_not_ok="dns dnsmasq resolver",
    ),
    "a server that waits for a third one": Fault(
        item="joined",
        state="warn",
        text="no leader yet: 3 servers",
        remedy="start the other servers; all of them need the same BOOTSTRAP_EXPECT=",
        files=settings('ROLE=server\nBOOTSTRAP_EXPECT=3\nRETRY_JOIN="10.0.0.5 10.0.0.9"\nOPEN_GOSSIP=yes\n'),
        answers=(*NO_LEADER, ("agent.self", members(2))),
        also_not_ok="dns dnsmasq resolver",
    ),
    "no leader": Fault(
        item="joined",
        state="warn",
        text="no leader yet: 3 servers",
        remedy="on each server: consul-docker-host set RETRY_JOIN=",
        files=settings("ROLE=server\nBOOTSTRAP_EXPECT=3\nOPEN_GOSSIP=yes\n"),
        answers=(("status.leader", '""'), ("dns-8600-name", EMPTY), ("dns-53-name", EMPTY)),
        also_not_ok="dns dnsmasq resolver",
    ),
    "Consul's DNS does not answer": Fault(
        item="dns",
        state="broken",
        text="does not answer at 169.254.1.1:8600",
        remedy="systemctl restart consul.service",
        answers=(("dns-8600-name", SILENT),),
        also_not_ok="resolver",
    ),
}
