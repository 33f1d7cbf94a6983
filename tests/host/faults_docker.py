"""The faults from dnsmasq to a container."""

import json

from host_program.settings import APPLY
from tests.host.faults import AFTER_DNSMASQ, NO_DNSMASQ, NO_REGISTRATOR, SILENT, Fault, held, settings
from tests.host.healthy import ADDRESS, DATA, EVERYWHERE, SERVICE, UNKNOWN, units

THE_IMAGE = settings("REGISTRATOR_ENGINE=image\n")
LIMITS = "run/consul-docker-host/dnsmasq.limits"
OTHER_REGISTRATOR = (
    ("proc/77/comm", "registrator\n"),
    ("proc/77/cmdline", "/bin/registrator\0-internal\0consul://localhost:8500\0"),
    ("proc/77/cgroup", "0::/system.slice/docker-0123456789abcdef.scope\n"),
)
REFUSING = "var/lib/consul-docker-host/refused-containers"
CUT_OFF = (("dns-inside-53-name", SILENT), ("dns-inside-53-own", SILENT))


def table(policy: str, *lines: str) -> str:
    """Return what iptables-save prints of a table with this policy, with a chain and rules."""
    chains = "".join(f":{line} - [0:0]\n" for line in lines if not line.startswith("-"))
    rules = "".join(f"{line}\n" for line in lines if line.startswith("-"))
    return f"*filter\n:INPUT {policy} [0:0]\n:OUTPUT ACCEPT [0:0]\n{chains}{rules}COMMIT\n"


def ruleset(name: str, chain: str) -> str:
    """Return what nft prints of a table with a chain that drops what it does not know."""
    place = {"family": "inet", "table": name}
    base = {**place, "name": chain, "type": "filter", "hook": "input", "prio": 0, "policy": "drop"}
    match = {"match": {"op": "==", "left": {"meta": {"key": "iifname"}}, "right": "lo"}}
    rule = {**place, "chain": chain, "expr": [match, {"accept": None}]}
    return json.dumps({"nftables": [{"chain": base}, {"rule": rule}]})


def engine_info(version: str, firewall: str = "") -> str:
    """Return what an engine reports of itself; only Docker from 28.1 on names its firewall."""
    return json.dumps({"ServerVersion": version, **({"FirewallBackend": {"Driver": firewall}} if firewall else {})})


def cut_off_by_nftables(place: str, *, saved: str = "") -> Fault:
    """Return the fault of a table of nftables, with the place of its rules; ``saved`` is the text of nftables.conf."""
    return Fault(
        item="container",
        state="broken",
        text="packets are dropped by chain inet fw in of nftables (policy drop)",
        remedy=f"nft insert rule inet fw in ip daddr {ADDRESS} accept; and the same in {place}",
        answers=(("ruleset", ruleset("fw", "in")), *CUT_OFF),
        files=(("etc/nftables.conf", saved),) if saved else (),
        also_not_ok="docker",
    )


FAULTS = {
    "dnsmasq is stopped": Fault(
        item="dnsmasq",
        state="broken",
        text="is stopped",
        remedy="systemctl start dnsmasq.service",
        answers=(*NO_DNSMASQ, ("units", units(dnsmasq="loaded inactive dead"))),
        also_not_ok=AFTER_DNSMASQ,
    ),
    "dnsmasq is masked": Fault(
        item="dnsmasq",
        state="broken",
        text="is masked",
        remedy="systemctl unmask dnsmasq.service && systemctl start dnsmasq.service",
        answers=(*NO_DNSMASQ, ("units", units(dnsmasq="masked inactive dead"))),
        also_not_ok=AFTER_DNSMASQ,
    ),
    "dnsmasq hangs": Fault(
        item="dnsmasq",
        state="broken",
        text="a query to 169.254.1.1:53 timed out",
        remedy="run the check again",
        answers=(*NO_DNSMASQ, ("units", units())),
        also_not_ok=AFTER_DNSMASQ,
    ),
    "a file in /etc/dnsmasq.d is wrong": Fault(
        item="dnsmasq",
        state="broken",
        text="cannot start: bad option at line 2 of /etc/dnsmasq.d/x.conf",
        remedy="remove that line",
        answers=(*NO_DNSMASQ, ("dnsmasq", "\ndnsmasq: bad option at line 2 of /etc/dnsmasq.d/x.conf\n")),
        also_not_ok=AFTER_DNSMASQ,
    ),
    "a file in /etc/dnsmasq.d is wrong, while dnsmasq runs": Fault(
        item="dnsmasq",
        state="warn",
        text="would fail to restart: bad option at line 2",
        remedy="remove that line",
        answers=(("dnsmasq", "\ndnsmasq: bad option at line 2 of /etc/dnsmasq.d/x.conf\n"),),
    ),
    "a file in /etc/dnsmasq.d has been wrong since before the installation": Fault(
        item="dnsmasq",
        state="broken",
        text="answers without Consul's names, and would fail to restart: bad option at line 2 of /etc/dnsmasq.d/x.conf",
        remedy="fix or remove that line, then: consul-docker-host apply",
        answers=(
            ("dnsmasq", "\ndnsmasq: bad option at line 2 of /etc/dnsmasq.d/x.conf\n"),
            ("dns-53-name", UNKNOWN),
        ),
    ),
    "an option of dnsmasq changes Consul's answers": Fault(
        item="dnsmasq",
        state="warn",
        text="min-cache-ttl=3600 in /etc/dnsmasq.d/lan.conf:2",
        remedy="remove that line, then: systemctl restart dnsmasq",
        files=(("etc/dnsmasq.d/lan.conf", "# lan\nmin-cache-ttl=3600\n"),),
    ),
    "an upgrade has left a dnsmasq open that nobody has configured": Fault(
        item="dnsmasq",
        state="warn",
        text="answers other machines, also with Consul's names, although nobody has configured it",
        remedy="rm /var/lib/consul-docker-host/dnsmasq-everywhere && consul-docker-host apply",
        files=(
            ("var/lib/consul-docker-host/dnsmasq-everywhere", "unconfigured-open\n"),
            ("run/consul-docker-host/dnsmasq.env", 'CONSUL_DOCKER_HOST_DNSMASQ="-7 /etc/dnsmasq.d"\n'),
        ),
    ),
    "two options of dnsmasq exclude each other": Fault(
        item="dnsmasq",
        state="broken",
        text="bind-interfaces in /etc/dnsmasq.d/lan.conf",
        remedy="remove that line",
        files=(("etc/dnsmasq.d/lan.conf", "# lan\nbind-interfaces\nbind-dynamic\n"),),
        answers=NO_DNSMASQ,
        also_not_ok=AFTER_DNSMASQ,
    ),
    "a container has port 53": Fault(
        item="dnsmasq",
        state="broken",
        text="0.0.0.0:53 is held by docker-proxy",
        remedy="docker ps --filter publish=53 names the container; recreate it with its port at",
        answers=(("listen", held(53, "docker-proxy", EVERYWHERE)), ("dns-53-name", UNKNOWN)),
        also_not_ok=AFTER_DNSMASQ,
    ),
    "the site's name server is dead": Fault(
        item="upstreams",
        state="broken",
        text="outside names are not answered: no answer from 10.0.0.2",
        remedy="set UPSTREAMS=",
        answers=(("dns-53-outside", SILENT),),
    ),
    "dnsmasq serves only DHCP": Fault(
        item="dnsmasq",
        state="broken",
        text="does not answer at port 53: port=0 in /etc/dnsmasq.d/pxe.conf:1",
        remedy="remove that line, then: systemctl restart dnsmasq",
        answers=(*NO_DNSMASQ, ("units", units())),
        files=((LIMITS, "port port=0 in /etc/dnsmasq.d/pxe.conf:1\n"),),
        also_not_ok=AFTER_DNSMASQ,
    ),
    "a drop-in replaces the command of dnsmasq's unit": Fault(
        item="dnsmasq",
        state="broken",
        text=f"does not answer at {ADDRESS}: /x.conf:3 starts dnsmasq without our arguments",
        remedy="remove its ExecStart lines, then: systemctl daemon-reload",
        answers=(*NO_DNSMASQ, ("units", units())),
        files=((LIMITS, "command /x.conf:3 starts dnsmasq without our arguments\n"),),
        also_not_ok=AFTER_DNSMASQ,
    ),
    "the same, and dnsmasq answers at the address": Fault(
        item="dnsmasq",
        state="warn",
        text="UPSTREAMS and DNS_LISTEN in /etc/default/consul-docker-host have no effect: /x.conf:3 starts dnsmasq",
        remedy="remove its ExecStart lines",
        files=((LIMITS, "command /x.conf:3 starts dnsmasq without our arguments\n"),),
    ),
    "dnsmasq filters answers": Fault(
        item="resolver",
        state="warn",
        text="it is not changed, because dnsmasq removes answers of the network's servers (stop-dns-rebind in /x:1)",
        remedy="remove that line, then: consul-docker-host apply; or, if this host needs none of these answers",
        answers=(("getent", ""),),
        files=(("etc/resolv.conf", "nameserver 10.0.0.2\n"), (LIMITS, "filter stop-dns-rebind in /x:1\n")),
    ),
    "dnsmasq and systemd-resolved ask each other": Fault(
        item="upstreams",
        state="broken",
        text="dnsmasq asks systemd-resolved at 127.0.0.53, which asks dnsmasq",
        remedy="remove the line server=127.0.0.53",
        answers=(("dns-53-outside", "5"), ("dns-53-servers", "169.254.1.1#8600 5 0\n127.0.0.53#53 16 0\n")),
    ),
    "dnsmasq forwards to systemd-resolved": Fault(
        item="resolver",
        state="warn",
        text="because dnsmasq asks systemd-resolved, which would ask dnsmasq (server=127.0.0.53 in /x:1)",
        remedy="remove that line, then: consul-docker-host set UPSTREAMS=",
        answers=(("getent", ""), ("active", "active\n")),
        files=(
            ("etc/resolv.conf", "nameserver 10.0.0.2\n"),
            ("run/systemd/system/systemd-resolved.service", ""),
            (LIMITS, "loop server=127.0.0.53 in /x:1\n"),
        ),
    ),
    "Tailscale removes the line from resolv.conf": Fault(
        item="resolver",
        state="warn",
        text="it is not changed, because Tailscale removes the line again",
        remedy="tailscale set --accept-dns=false",
        answers=(("getent", ""),),
        files=(
            ("etc/resolv.conf", "# resolv.conf(5) file generated by tailscale\nnameserver 100.100.100.100\n"),
            ("run/consul-docker-host/tailscale", ""),
        ),
    ),
    "NetBird keeps resolv.conf as it is": Fault(
        item="resolver",
        state="warn",
        text="it is not changed, because NetBird removes the line again",
        remedy="netbird up --disable-dns",
        answers=(("getent", ""),),
        files=(
            ("etc/resolv.conf", "# Generated by NetBird\nnameserver 100.72.0.1\n"),
            ("run/consul-docker-host/netbird", ""),
        ),
    ),
    "programs ask another server before systemd-resolved": Fault(
        item="resolver",
        state="warn",
        text="is not found: programs ask 10.0.0.2 first, not systemd-resolved",
        remedy=f"put {ADDRESS} before the other servers of DNS=",
        answers=(("getent", ""), ("active", "active\n")),
        files=(
            ("etc/resolv.conf", "# systemd-resolved\nnameserver 10.0.0.2\nnameserver 127.0.0.53\n"),
            ("run/systemd/system/systemd-resolved.service", ""),
        ),
    ),
    "no name server is known": Fault(
        item="upstreams",
        state="warn",
        text="dnsmasq has no server for them",
        remedy="set UPSTREAMS=",
        answers=(("dns-53-outside", "5"), ("dns-53-servers", "169.254.1.1#8600 5 0\n")),
    ),
    "no name server is known, and a drop-in replaces dnsmasq's command": Fault(
        item="upstreams",
        state="warn",
        text="dnsmasq has no server for them",
        remedy='fix "dnsmasq" first',
        files=((LIMITS, "command /x.conf:3 starts dnsmasq without our arguments\n"),),
        answers=(("dns-53-outside", "5"), ("dns-53-servers", "169.254.1.1#8600 5 0\n")),
        also_not_ok="dnsmasq",
    ),
    "unbound has port 53 of all addresses": Fault(
        item="dnsmasq",
        state="broken",
        text="0.0.0.0:53 is held by unbound",
        remedy="interface: 127.0.0.1",
        answers=(("listen", held(53, "unbound", EVERYWHERE)), ("dns-53-name", UNKNOWN)),
        also_not_ok=AFTER_DNSMASQ,
    ),
    "BIND has port 53": Fault(
        item="dnsmasq",
        state="broken",
        text="169.254.1.1:53 is held by named",
        remedy="listen-on { !169.254.1.1; any; };",
        answers=(("listen", held(53, "named")), ("dns-53-name", UNKNOWN)),
        also_not_ok=AFTER_DNSMASQ,
    ),
    "BIND has port 53, and its process cannot be seen": Fault(
        item="dnsmasq",
        state="broken",
        text="does not answer at 169.254.1.1:53: named.service listens there",
        remedy="listen-on { !169.254.1.1; any; };",
        files=(("run/consul-docker-host/dnsmasq.limits", "held named.service listens there\n"),),
        answers=(("dns-53-name", UNKNOWN), ("getent", "")),
        also_not_ok="resolver",
    ),
    "another program has port 53": Fault(
        item="dnsmasq",
        state="broken",
        text="169.254.1.1:53 is held by perl",
        remedy="kill 77",
        answers=(("listen", held(53, "perl")), ("dns-53-name", UNKNOWN)),
        also_not_ok=AFTER_DNSMASQ,
    ),
    "dnsmasq is missing": Fault(
        item="dnsmasq",
        state="broken",
        text="not installed",
        remedy="install dnsmasq",
        lacks="dnsmasq",
        answers=NO_DNSMASQ,
        also_not_ok=AFTER_DNSMASQ,
    ),
    "the host does not ask dnsmasq": Fault(
        item="resolver", state="warn", text="is not found", remedy="consul-docker-host apply", answers=(("getent", ""),)
    ),
    "our line is gone from resolv.conf": Fault(
        item="resolver",
        state="warn",
        text="is not found: resolv.conf is a plain file; our nameserver line is still to be added",
        remedy="consul-docker-host apply",
        answers=(("getent", ""),),
        files=(("etc/resolv.conf", "nameserver 10.0.0.2\n"),),
    ),
    "the variable is missing": Fault(
        item="environment",
        state="warn",
        text="missing in /etc/environment",
        remedy="consul-docker-host apply",
        files=(("etc/environment", ""),),
    ),
    "Docker is missing": Fault(
        item="docker", state="warn", text="no docker command", remedy="docker-cli", lacks="docker"
    ),
    "Docker is stopped": Fault(
        item="docker",
        state="warn",
        text="is stopped",
        remedy="systemctl start docker.service",
        answers=(("units", units(docker="loaded inactive dead")),),
    ),
    "Docker is masked": Fault(
        item="docker",
        state="warn",
        text="is masked",
        remedy="systemctl unmask docker",
        answers=(("units", units(docker="masked inactive dead")),),
    ),
    "Docker does not answer": Fault(
        item="docker",
        state="broken",
        text="does not answer: Cannot connect to the Docker daemon",
        remedy="journalctl -u docker",
        answers=(("docker", "Cannot connect to the Docker daemon\n"),),
    ),
    "the docker command and the engine have different versions": Fault(
        item="docker",
        state="warn",
        text="the docker command does not fit the engine (29.0.4): client version 1.41 is too old",
        remedy="install both in one version",
        answers=(
            (
                "docker",
                "Error response from daemon: client version 1.41 is too old. Minimum supported API version is 1.44\n",
            ),
            ("info", engine_info("29.0.4", "iptables")),
        ),
    ),
    "Docker 29.1.0": Fault(
        item="docker",
        state="warn",
        text="29.1.0 has a fault: containers on networks of your own find no names but those of other containers there",
        remedy="upgrade Docker to 29.1.1 or later",
        answers=(("info", engine_info("29.1.0", "iptables")),),
    ),
    "an old Docker": Fault(
        item="docker",
        state="warn",
        text="answers, but 19.03.15 is older than any version that this package is tested with (20.10)",
        remedy="upgrade Docker",
        answers=(("info", engine_info("19.03.15")),),
    ),
    "Docker's package and its snap": Fault(
        item="docker",
        state="warn",
        text="docker.service and snap.docker.dockerd.service both run",
        remedy="stop one of them: snap stop --disable docker",
        answers=(("units", units(snap="loaded active running")),),
    ),
    "daemon.json is not valid": Fault(
        item="docker",
        state="broken",
        text="/etc/docker/daemon.json:2: ",
        remedy="systemctl restart docker",
        files=(("etc/docker/daemon.json", '{\n  "dns": [,]\n}\n'),),
        answers=(("units", units(docker="loaded failed failed")),),
    ),
    "daemon.json is not valid, while Docker runs": Fault(
        item="docker",
        state="warn",
        text="would fail to restart: not valid JSON: /etc/docker/daemon.json:2: ",
        remedy="fix that line",
        files=(("etc/docker/daemon.json", '{\n  "dns": [,]\n}\n'),),
    ),
    "a firewall drops packets from containers": Fault(
        item="docker",
        state="warn",
        text="packets are dropped by chain INPUT of iptables (policy DROP)",
        remedy=f"iptables -I INPUT -d {ADDRESS} -j ACCEPT",
        answers=(("iptables", table("DROP")), ("networks", "")),
    ),
    "Docker's snap is stopped": Fault(
        item="docker",
        state="warn",
        text="snap.docker.dockerd.service is stopped",
        remedy="systemctl start snap.docker.dockerd.service",
        answers=(("units", units(docker="not-found inactive dead", snap="loaded inactive dead")),),
    ),
    "Registrator's image, with Docker's snap": Fault(
        item="registrator",
        state="warn",
        text="does not run with Docker's snap",
        remedy="install docker.io or docker-ce",
        answers=(
            NO_REGISTRATOR,
            (
                "units",
                units(
                    docker="not-found inactive dead", snap="loaded active running", registrator="loaded inactive dead"
                ),
            ),
        ),
        files=THE_IMAGE,
    ),
    "the registrar is stopped": Fault(
        item="registrator",
        state="broken",
        text="is stopped",
        remedy="systemctl start consul-docker-host-registrator.service",
        answers=(NO_REGISTRATOR, ("units", units(registrator="loaded inactive dead"))),
    ),
    "the registrar keeps crashing": Fault(
        item="registrator",
        state="broken",
        text="keeps crashing",
        remedy="journalctl -u consul-docker-host-registrator.service",
        answers=(NO_REGISTRATOR, ("units", units(registrator="loaded activating auto-restart"))),
    ),
    "Registrator's image missing": Fault(
        item="registrator",
        state="broken",
        text="image is not on this host: fayrus/registrator",
        remedy="docker pull fayrus/registrator",
        answers=(NO_REGISTRATOR, ("image", "")),
        files=THE_IMAGE,
    ),
    "the registrar cannot ask the container engine": Fault(
        item="registrator",
        state="warn",
        text="the catalog cannot be compared: ",
        remedy='fix "consul" and "docker" first',
        answers=(("engine", ""),),
    ),
    "ACLs, without a token for the registrar": Fault(
        item="registrator",
        state="warn",
        text="Consul requires a token: containers are not registered",
        remedy="consul-docker-host set REGISTRATOR_TOKEN_FILE=FILE (a token of the policy "
        "/usr/share/consul-docker-host/policies/registrator.hcl)",
        answers=(("agent.services", ""), ("agent.checks", ""), ("http_code", "403")),
    ),
    "a misspelt option of the registrar": Fault(
        item="registrator",
        state="warn",
        text="/etc/default/consul-docker-host:1: REGISTRATOR_OPTIONS: -explict is not an option",
        remedy="correct or remove it: consul-docker-host set REGISTRATOR_OPTIONS=",
        files=settings("REGISTRATOR_OPTIONS=-explict\n"),
    ),
    "the agent cannot remove a service from the catalog": Fault(
        item="registrator",
        state="warn",
        text="the catalog and DNS have services whose containers have ended: gone",
        remedy="set AGENT_TOKEN_FILE=",
        answers=(("catalog.node.host-a?stale", '{"Services": {"gone": {"Meta": {"docker-container": "0"}}}}'),),
    ),
    "another Registrator": Fault(
        item="registrator",
        state="warn",
        text="another Registrator registers the same containers: container 0123456789ab",
        remedy="to keep it in place of ours: systemctl restart consul-docker-host-registrator.service",
        files=OTHER_REGISTRATOR,
    ),
    "the Registrator that ran before the package has ended": Fault(
        item="registrator",
        state="warn",
        text="is not started: another program registered the containers, and has ended since",
        remedy="consul-docker-host apply",
        files=(("var/lib/consul-docker-host/other-registrar", "registrator\n"),),
        answers=(NO_REGISTRATOR,),
    ),
    "a container is published only on 127.0.0.1": Fault(
        item="registrator",
        state="warn",
        text="published only on 127.0.0.1, which other hosts cannot reach: web",
        remedy="SERVICE_IGNORE=1",
        answers=(("ps", DATA["ps"].replace("0.0.0.0:", "127.0.0.1:")),),
        files=THE_IMAGE,
    ),
    "a container is registered at 127.x": Fault(
        item="registrator",
        state="broken",
        text="127.x, which other hosts cannot reach: web",
        remedy="systemctl restart consul-docker-host-registrator.service",
        answers=(("agent.services", f'{{"h:web:80": {SERVICE.replace("10.0.0.5", "127.0.1.1")}}}'),),
    ),
    "a container is registered at 127.x, because HOST_IP is wrong": Fault(
        item="registrator",
        state="broken",
        text="127.x",
        remedy="set HOST_IP=",
        files=settings("HOST_IP=127.0.0.1\n"),
        answers=(("agent.services", f'{{"h:web:80": {SERVICE.replace("10.0.0.5", "127.0.0.1")}}}'),),
    ),
    "a proxy in /etc/environment": Fault(
        item="environment",
        state="warn",
        text=f"/etc/environment sets a proxy, which also gets the requests for {ADDRESS}",
        remedy="consul-docker-host apply",
        files=(("etc/environment", f"CONSUL_HTTP_ADDR={ADDRESS}:8500\nHTTP_PROXY=http://proxy:1\nno_proxy=a\n"),),
    ),
    "a proxy in a file that shells read after ours": Fault(
        item="environment",
        state="warn",
        text="/etc/profile.d/proxy.sh sets a proxy",
        remedy=f"add {ADDRESS},.consul to no_proxy in /etc/profile.d/proxy.sh",
        files=(
            ("etc/profile.d/a-proxy.sh", "export http_proxy=http://proxy:1\n"),
            ("etc/profile.d/proxy.sh", 'export http_proxy="http://proxy:1" no_proxy=169.254.1.10\n'),
            ("etc/profile.d/right.sh", f'http_proxy="http://proxy:1"\nexport no_proxy="a,{ADDRESS},.consul"\n'),
        ),
    ),
    "a proxy that gets only the names of Consul": Fault(
        item="environment",
        state="warn",
        text="also gets the requests for .consul",
        remedy="add .consul to no_proxy in /etc/profile.d/proxy.sh",
        files=(("etc/profile.d/proxy.sh", f"export http_proxy=http://proxy:1 no_proxy={ADDRESS}\n"),),
    ),
    "a proxy for all services": Fault(
        item="environment",
        state="warn",
        text="/etc/systemd/system.conf.d/proxy.conf sets a proxy",
        remedy="systemctl daemon-reexec",
        files=(
            ("etc/systemd/system.conf.d/proxy.conf", '[Manager]\nDefaultEnvironment="http_proxy=http://proxy:1"\n'),
        ),
    ),
    "a proxy for all containers": Fault(
        item="environment",
        state="warn",
        text=f"config.json sets a proxy, which also gets the requests for {ADDRESS} and .consul of new containers",
        remedy=f'add "{ADDRESS},.consul" to noProxy in /root/.docker/config.json',
        files=(
            ("root/.docker/config.json", '{"proxies": {"default": {"httpProxy": "http://proxy:1", "noProxy": "a"}}}'),
            ("home/eva/.docker/config.json", '{"proxies": {"default": {"httpProxy": "x", "noProxy": "*"}}}'),
        ),
    ),
    "ufw drops packets from containers": Fault(
        item="container",
        state="broken",
        text=f"web gets no answer from {ADDRESS}, but the host does: packets are dropped by chain INPUT of iptables",
        remedy=f"ufw allow to {ADDRESS}",
        answers=(("iptables", table("DROP", "ufw-user-input", "-A INPUT -j ufw-user-input")), *CUT_OFF),
        also_not_ok="docker",
    ),
    "the last rule of iptables rejects packets from containers": Fault(
        item="container",
        state="broken",
        text="dropped by chain LAST of iptables (-j REJECT --reject-with icmp-host-prohibited)",
        remedy=f"iptables -I INPUT -d {ADDRESS} -j ACCEPT; and the same in /etc/iptables/rules.v4",
        answers=(
            (
                "iptables",
                table(
                    "ACCEPT",
                    "LAST",
                    "-A INPUT -i lo -j ACCEPT",
                    "-A INPUT -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
                    "-A INPUT -p tcp -m multiport --dports 22,443 -j ACCEPT",
                    "-A INPUT -m set --match-set friends src -j ACCEPT",
                    "-A INPUT ! -i eth0 -j LAST",
                    "-A LAST -j REJECT --reject-with icmp-host-prohibited",
                ),
            ),
            *CUT_OFF,
        ),
        files=(("etc/iptables/rules.v4", "*filter\nCOMMIT\n"),),
        also_not_ok="docker",
    ),
    "a firewall lets containers reach only DNS": Fault(
        item="container",
        state="broken",
        text=f"web gets no answer from {ADDRESS}:8500, but the host does: packets are dropped by chain INPUT of ",
        remedy=f"iptables -I INPUT -d {ADDRESS} -j ACCEPT",
        answers=(
            ("iptables", table("DROP", "-A INPUT -p udp -m udp --dport 53 -j ACCEPT")),
            ("inside-http", SILENT),
        ),
        also_not_ok="docker",
    ),
    "a container that the guard refuses, because a firewall drops its queries": Fault(
        item="container",
        state="broken",
        text="packets are dropped by chain INPUT of iptables (policy DROP)",
        remedy=f"; and the same in the firewall's own configuration, then: {APPLY}",
        answers=(("iptables", table("DROP")), *CUT_OFF),
        files=((REFUSING, ""),),
        also_not_ok="docker guard",
    ),
    "a container that the guard still refuses": Fault(
        item="container",
        state="broken",
        text="the guard refuses its DNS queries, because a firewall dropped them",
        remedy=APPLY,
        answers=CUT_OFF,
        files=((REFUSING, ""),),
        also_not_ok="guard",
    ),
    "nftables drops packets from containers": cut_off_by_nftables("the firewall's own"),
    "the same, by a table in /etc/nftables.conf": cut_off_by_nftables(
        "/etc/nftables.conf", saved="table inet fw {\n    chain in { }\n}\n"
    ),
    "the same, by a table that is not in /etc/nftables.conf": cut_off_by_nftables(
        "the firewall's own", saved="table inet other { }\n"
    ),
    "the containers' bridge is in no zone of firewalld": Fault(
        item="container",
        state="broken",
        text="packets are dropped by chain inet firewalld filter_INPUT of nftables (policy drop)",
        remedy="firewall-cmd --zone=trusted --add-interface=docker0 && "
        "firewall-cmd --permanent --zone=trusted --add-interface=docker0",
        answers=(("ruleset", ruleset("firewalld", "filter_INPUT")), ("zone", "no zone\n"), *CUT_OFF),
        also_not_ok="docker",
    ),
    "the containers' bridge is in a zone of firewalld": Fault(
        item="container",
        state="broken",
        text="packets are dropped by chain inet firewalld filter_INPUT of nftables (policy drop)",
        remedy=f"firewall-cmd --zone=public --add-rich-rule='rule family=ipv4 destination address={ADDRESS} accept'",
        answers=(("ruleset", ruleset("firewalld", "filter_INPUT")), ("zone", "public\n"), *CUT_OFF),
        also_not_ok="docker",
    ),
    "an unknown rule drops packets from containers": Fault(
        item="container",
        state="broken",
        text="no rule of iptables or nftables is known to drop its queries",
        remedy="BRIDGES='docker0'",
        answers=CUT_OFF,
    ),
    "the firewall of a cloud's image rejects link-local addresses": Fault(
        item="address",
        state="broken",
        text=f"this host does not reach {ADDRESS}: packets are dropped by chain InstanceServices of iptables "
        "(-d 169.254.0.0/16 -p udp -j REJECT --reject-with icmp-port-unreachable)",
        remedy=f"iptables -I OUTPUT -d {ADDRESS} -j ACCEPT",
        answers=(
            (
                "iptables",
                table(
                    "ACCEPT",
                    "InstanceServices",
                    "-A OUTPUT -d 169.254.0.0/16 -j InstanceServices",
                    "-A InstanceServices -d 169.254.169.254/32 -p udp -m udp --dport 53 -j ACCEPT",
                    '-A InstanceServices -d 169.254.0.0/16 -p udp -m comment --comment "See \\"docs\\"" -j REJECT '
                    "--reject-with icmp-port-unreachable",
                ),
            ),
            ("agent.self", ""),
            ("dns-8600-name", SILENT),
            ("dns-53-name", SILENT),
            ("dns-53-own", SILENT),
        ),
        also_not_ok="api dns dnsmasq resolver container",
    ),
}
