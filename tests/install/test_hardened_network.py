"""Scenario: under each network setting of the hardening guides, `check` agrees with a caller on another host.

The settings are those of the CIS benchmarks, the STIGs and dev-sec. Docker, Consul and the firewalls are the real ones.
"""

import json
import re
from pathlib import Path

import pytest

from tests.support.containers.application import RECIPES, engine_image, load_application, settled_with
from tests.support.containers.settled import ready_image
from tests.support.packages import ADDRESS, DIG, NAME, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.runs_on("debian-13")]

ENGINE = "docker-firewalls"
# An empty unit file masks its unit.
FIREWALLD = "/etc/systemd/system/firewalld.service"
DOCKER_DNS = Path(__file__).parents[2] / "packaging/cloud-init/parts/docker-dns.sh"
PORTS = {"published": 8001, "composed": 8002, "hostnet": 8003, "native": 8004}
FORWARDED, LOCAL = {"published", "composed"}, {"hostnet", "native"}
ALL = FORWARDED | LOCAL
RUN = "docker run --detach --restart always --stop-timeout 0"
SERVICES = f"""
set -e
docker network create own
{RUN} --name published --env SERVICE_NAME=published --publish 8001:80 app
{RUN} --name composed --env SERVICE_NAME=composed --publish 8002:80 --network own app
{RUN} --name hostnet --env SERVICE_NAME=hostnet --network host --expose 8003 app sh /bin/ordinary 0 -p 8003
mkdir -p /srv/www && echo native >/srv/www/index.html
systemd-run --quiet --unit=native python3 -m http.server --directory /srv/www 8004
curl --fail --silent --request PUT --data '{{"Name": "native", "Port": 8004}}' {ADDRESS}:8500/v1/agent/service/register
iptables-save >/root/rules
"""
FILE = "/etc/sysctl.d/60-hardening.conf"
HARMLESS = (
    *(f"net.ipv4.conf.all.{each}" for each in ("rp_filter = 1", "rp_filter = 2", "route_localnet = 0")),
    *(f"net.ipv4.conf.all.{each}_redirects = 0" for each in ("accept", "secure", "send")),
    *(f"net.ipv4.conf.all.arp_{each}" for each in ("ignore = 1", "ignore = 2", "announce = 2", "filter = 1")),
    *(f"net.ipv4.conf.all.{each}" for each in ("accept_source_route = 0", "shared_media = 0")),
    *(f"net.ipv4.icmp_{each} = 1" for each in ("echo_ignore_all", "echo_ignore_broadcasts")),
    *(f"net.ipv4.tcp_{each}" for each in ("syncookies = 1", "timestamps = 0", "rfc1337 = 1", "sack = 0")),
    *(f"net.ipv6.conf.all.{each}" for each in ("forwarding = 0", "disable_ipv6 = 1", "accept_ra = 0")),
    *(f"net.bridge.bridge-nf-call-iptables = {each}" for each in (0, 1)),
)
# Each setting, and the services that it cuts off. All of them belong to the host's network namespace.
SYSCTLS = {
    "net.ipv4.ip_forward = 0": FORWARDED,
    "net/ipv4/ip_forward=0": FORWARDED,
    "net.ipv4.conf.all.forwarding = 0": FORWARDED,
    "net.ipv4.conf.eth0.forwarding = 0": FORWARDED,
    "net.ipv4.conf.docker0.forwarding = 0": {"published"},
    "net.ipv4.conf.default.forwarding = 0": set(),
    **{setting: set() for setting in HARMLESS},
}
CIS_IPTABLES = """
iptables -A INPUT -i lo -j ACCEPT
iptables -A OUTPUT -o lo -j ACCEPT
iptables -A INPUT -s 127.0.0.0/8 -j DROP
for protocol in tcp udp icmp; do
    iptables -A OUTPUT -p $protocol -m state --state NEW,ESTABLISHED -j ACCEPT
    iptables -A INPUT -p $protocol -m state --state ESTABLISHED -j ACCEPT
done
iptables -A INPUT -p tcp --dport 22 -m state --state NEW -j ACCEPT
for chain in INPUT OUTPUT FORWARD; do iptables -P $chain DROP; done
"""


def nft(hook, *rules):
    """Return the commands for a chain of nftables that drops what its rules do not accept."""
    chain = f"chain {hook} {{ type filter hook {hook} priority 0; policy drop; {'; '.join((*rules, ''))} }}"
    return f"nft 'add table inet hard' && echo 'table inet hard {{ {chain}; }}' | nft -f -\n"


CIS_INPUT = (
    "iif lo accept",
    "ip saddr 127.0.0.0/8 counter drop",
    "ip6 saddr ::1 counter drop",
    "ct state established,related accept",
    "ip6 saddr fe80::/10 accept",
    "icmp type { destination-unreachable, time-exceeded } accept",
    "tcp dport ssh accept",
)
FLOODS = """
iptables -A INPUT -p tcp ! --syn -m state --state NEW -j DROP
iptables -t mangle -A PREROUTING -p tcp --tcp-flags ALL NONE -j DROP
iptables -A INPUT -p tcp --syn -m limit --limit 100/s -j ACCEPT
iptables -A INPUT -p tcp --syn -j DROP
"""
# As Podman, and Docker with its backend nftables, publish a port.
NFT_NAT = """
nft flush ruleset
nft 'add table inet hard; add chain inet hard nat { type nat hook prerouting priority dstnat; }'
nft 'add rule inet hard nat fib daddr type local tcp dport 8001 dnat ip to 172.17.0.2:80'
"""
UFW = "ufw --force enable"
# Each firewall, and the services that it cuts off.
FIREWALLS = {
    "ufw": (UFW, LOCAL),
    "ufw with one port open": (f"ufw allow 8003/tcp && ufw limit 22/tcp && {UFW}", {"native"}),
    "ufw open to the caller": (f"ufw allow from CALLER && {UFW}", set()),
    "ufw with a rule that denies": (f"ufw default allow incoming && ufw deny 8004 && {UFW}", {"native"}),
    "ufw that denies outgoing": (f"ufw default deny outgoing && {UFW}", LOCAL),
    "iptables as CIS writes it": (CIS_IPTABLES, LOCAL),
    "iptables flushed, as CIS begins": (f"iptables -F\n{CIS_IPTABLES}", ALL),
    "iptables with FORWARD DROP": ("iptables -P FORWARD DROP", set()),
    "iptables with OUTPUT DROP": ("iptables -A OUTPUT -o lo -j ACCEPT; iptables -P OUTPUT DROP", LOCAL),
    "iptables against floods": (FLOODS, set()),
    "DOCKER-USER drops": ("iptables -I DOCKER-USER -i eth0 -j DROP", FORWARDED),
    "DOCKER-USER admits the caller": ("iptables -I DOCKER-USER -i eth0 ! -s CALLER -j DROP", set()),
    "DOCKER-USER drops one port": (
        "iptables -I DOCKER-USER -p tcp -m conntrack --ctorigdstport 8002 -j DROP",
        {"composed"},
    ),
    "nftables input": (nft("input", *CIS_INPUT), LOCAL),
    "nftables input with open ports": (nft("input", *CIS_INPUT, "ip saddr CALLER th dport 8003-8301 accept"), set()),
    "nftables forward": (nft("forward"), FORWARDED),
    "nftables forward without replies": (nft("forward", 'iifname "eth0" accept'), FORWARDED),
    "nftables as CIS writes it": (
        nft("input", *CIS_INPUT) + nft("forward") + nft("output", "ct state new,related,established accept"),
        ALL,
    ),
    # Without Docker's rules its proxy serves the published ports.
    "flush ruleset": ("nft flush ruleset", set()),
    "flush ruleset and forwarding off": ("nft flush ruleset; sysctl -w net.ipv4.ip_forward=0", set()),
    "NAT of nftables and a chain forward": (NFT_NAT + nft("forward"), {"published"}),
    "flush ruleset and nftables input": ("nft flush ruleset\n" + nft("input", *CIS_INPUT), ALL),
}
RESET = """
ufw --force reset; ufw default deny incoming; ufw default allow outgoing
nft delete table inet hard
for tool in iptables ip6tables; do
    for chain in INPUT OUTPUT FORWARD; do $tool -P $chain ACCEPT; done
    $tool -F; $tool -X; $tool -t mangle -F
done
sysctl -w net.ipv4.ip_forward=1
iptables-restore </root/rules
"""


@pytest.fixture(scope="module")
def host(lab, installer, upstream):
    """Give a server with a service of each kind."""
    image = settled_with(lab, ENGINE, installer)
    with lab.host(image, name="hardened", resolv_conf=upstream.resolv_conf, files={FIREWALLD: b""}) as host:
        wait_for_consul(host)
        load_application(host)
        host.run(SERVICES, seconds=90)
        yield host


@pytest.fixture(scope="module")
def caller(lab, installer, upstream, host):
    """Give a client of that server, which finds the services in DNS."""
    image = ready_image(lab, engine_image(lab, ENGINE), RECIPES[ENGINE].name, installer)
    with lab.host(image, name="caller", resolv_conf=upstream.resolv_conf, files={FIREWALLD: b""}) as caller:
        installer.install(caller)
        caller.run([NAME, "set", f"RETRY_JOIN={host.address()}", "OPEN_GOSSIP=yes"], seconds=90)
        for name in PORTS:
            caller.wait_until(f"{DIG} {name}.service.consul @{ADDRESS} | grep -Fx {host.address()}", 60)
        yield caller


def unreached(caller, host):
    """Return the services that do not answer the caller."""
    calls = (f"curl --silent --max-time 2 --noproxy '*' {host.address()}:{port} &" for port in PORTS.values())
    return ALL - set(caller.output(f"{' '.join(calls)} wait").split())


def report(host):
    return json.loads(host.run([NAME, "check", "--json"], check=False, seconds=90).stdout)


def lines(host, item="services"):
    return [line for line in report(host)["links"] if line["name"] == item]


def assert_agreement(caller, host, cut_off):
    """Assert that check names exactly the services that the caller does not reach, and that its remedies help."""
    assert unreached(caller, host) == cut_off
    found = lines(host)
    named = {name for line in found for name in re.findall(r"(\w+) at [\d.]+:\d+", line["text"])} & ALL
    assert named == cut_off, found
    assert ("broken" in {line["state"] for line in found}) == bool(cut_off), found
    for line in found:
        host.run(line["remedy"].partition("; and the same in ")[0], seconds=60)
    if found:
        assert unreached(caller, host) == set(), found
        assert lines(host) == []
    return found


def test_a_host_without_hardening_is_ok(host, caller):
    assert assert_agreement(caller, host, set()) == []
    assert report(host)["state"] == "ok"


@pytest.mark.parametrize("setting", SYSCTLS)
def test_check_agrees_with_the_caller_under_a_sysctl(host, caller, setting):
    key = setting.partition("=")[0].strip()
    before = host.output(["sysctl", "-n", key])
    host.put(FILE, f"# hardening\n{setting}\n")
    try:
        host.run(f"sysctl -p {FILE}")
        caller.run("ip neighbour flush all")
        found = assert_agreement(caller, host, SYSCTLS[setting])
        assert [f"{FILE}:2" in line["text"] for line in found] == ([True] if SYSCTLS[setting] else [])
        host.run(f"sysctl -p {FILE}")
        assert unreached(caller, host) == set()
    finally:
        host.run(f"rm {FILE}; sysctl -w {key}={before}")


@pytest.mark.parametrize("name", FIREWALLS)
def test_check_agrees_with_the_caller_behind_a_firewall(host, caller, name):
    setup, cut_off = FIREWALLS[name]
    try:
        host.run(f"set -e\n{setup.replace('CALLER', caller.address())}", seconds=60)
        found = assert_agreement(caller, host, cut_off)
        assert cut_off or all(line["text"].startswith("containers on ") for line in found)
    finally:
        host.run(RESET if "ufw" in setup else RESET.split("\n", 2)[2], seconds=60)


def test_the_remedy_lets_containers_reach_other_hosts(host, caller):
    caller.run("systemd-run --quiet --unit=page python3 -m http.server --directory /srv 8005")
    caller.wait_until("curl --silent --noproxy '*' localhost:8005", 20)
    call = f"timeout 3 docker exec composed wget -q -O /dev/null http://{caller.address()}:8005/"
    try:
        host.run(nft("forward", "ct status dnat accept"))
        assert host.run(call, check=False).returncode != 0
        (line,) = lines(host)
        assert (line["state"], "cannot reach other hosts" in line["text"]) == ("warn", True)
        host.run(line["remedy"].partition("; and the same in ")[0])
        host.run(call)
        assert lines(host) == []
    finally:
        host.run("nft delete table inet hard")


def test_a_network_that_is_created_without_forwarding_is_cut_off(host, caller):
    host.put(FILE, "net.ipv4.conf.default.forwarding = 0\n")
    host.run(f"sysctl -p {FILE} && docker rm --force composed && docker network rm own && docker network create own")
    host.run(f"{RUN} --name composed --env SERVICE_NAME=composed --publish 8002:80 --network own app")
    host.wait_until(f"{DIG} composed.service.consul @{ADDRESS} | grep -Fx {host.address()}", 30)
    assert_agreement(caller, host, {"composed"})
    assert host.output(f"sysctl -n net.ipv4.conf.default.forwarding; cat {FILE}").split()[::3] == ["1", "1"]


def test_forwarding_that_was_off_before_docker_started_is_no_fault(host, caller):
    host.put(FILE, "net.ipv4.ip_forward = 0\n")
    host.run(f"systemctl stop docker.socket docker && sysctl -p {FILE} && systemctl start docker", seconds=120)
    host.wait_until(lambda: not unreached(caller, host), 30, what="the containers serve")
    host.wait_until(lambda: lines(host) == [], 30, what="the services are in DNS")
    host.run(f"rm {FILE}")


def test_check_prints_why_consul_or_docker_keeps_a_service_out_of_dns(host):
    check = {"HTTP": "http://127.0.0.1:8004/missing?token=hunter22", "Interval": "1s"}
    service = json.dumps({"Name": "sick", "Port": 8004, "Check": check})
    host.run(["curl", "--fail", "--request", "PUT", "--data", service, f"{ADDRESS}:8500/v1/agent/service/register"])
    health = """--health-interval 1s --health-retries 1 --health-cmd 'echo "no database for $DB_PASSWORD"; exit 1'"""
    host.run(f"{RUN} --name ill --env SERVICE_NAME=ill --env DB_PASSWORD=hunter22 --publish 80 {health} app")
    wanted = {
        "ill is not in DNS: Docker reports it as unhealthy: no database for (hidden)",
        "sick is not in DNS: the check service:sick fails: HTTP GET http://127.0.0.1:8004/missing?(hidden): 404 File",
    }
    try:
        host.wait_until(lambda: all(each in str(lines(host)) for each in wanted), 30, what="check has both reasons")
        assert "hunter22" not in str(report(host))
    finally:
        host.run(f"docker rm --force ill; curl --request PUT {ADDRESS}:8500/v1/agent/service/deregister/sick")


@pytest.mark.parametrize("has_token", [False, True], ids=["without a token", "with a token"])
def test_check_prints_that_consul_has_too_many_connections(host, has_token):
    if has_token:
        host.run("umask 077; echo secret >/etc/agent.token")
        host.run("consul-docker-host set --no-apply AGENT_TOKEN_FILE=/etc/agent.token")
    hold = f"import socket, time; held = [socket.create_connection(('{ADDRESS}', 8500)) for _ in range(250)]"
    host.run(["systemd-run", "--quiet", "--unit=hold", "python3", "-c", f"{hold}; time.sleep(99)"])
    try:
        host.wait_until(f"curl --silent --noproxy '*' {ADDRESS}:8500/v1/agent/self | grep -q 'too many'", 20)
        for _ in range(5):
            (line,) = lines(host, "api")
            assert "with HTTP 429: Your IP is issuing too many concurrent connections" in line["text"]
        assert "python3" in host.output(line["remedy"].partition(" names ")[0])
    finally:
        host.run("systemctl stop hold")
        if has_token:
            host.run("consul-docker-host unset --no-apply AGENT_TOKEN_FILE; rm /etc/agent.token")


def test_check_agrees_with_the_caller_behind_firewalld(host, caller):
    host.run(
        f"rm {FIREWALLD} && systemctl daemon-reload && systemctl start firewalld && firewall-cmd --state", seconds=90
    )
    host.run("systemctl reset-failed docker; systemctl restart docker", seconds=120)
    for name in PORTS:
        host.wait_until(f"{DIG} {name}.service.consul @{ADDRESS} | grep -Fx {host.address()}", 60)
    assert_agreement(caller, host, LOCAL)
    host.run("firewall-cmd --reload", seconds=60)
    host.wait_until(lambda: not unreached(caller, host), 20, what="the permanent rules admit the caller")


def test_docker_dns_that_ufw_has_postponed_is_named_and_tried_again(caller):
    installer = f"new=/run/new-docker\n{DOCKER_DNS.read_text()}"
    caller.run(f"{UFW} && : >/run/new-docker")
    assert "Docker's DNS is postponed, because packets are dropped" in caller.run(installer).stderr
    assert "Docker's DNS is postponed" in caller.run([NAME, "apply"]).stderr
    (line,) = lines(caller, "docker")
    assert (line["state"], line["code"]) == ("warn", "postponed")
    assert line["remedy"] == f"ufw allow to {ADDRESS}, then: {NAME} apply && systemctl restart docker"

    caller.run(f"ufw allow to {ADDRESS}")
    assert lines(caller, "docker")[0]["code"] == "postponed-due"
    caller.run([NAME, "apply"])
    assert "Docker has not been restarted" in lines(caller, "docker")[0]["text"]
    caller.run(installer, seconds=120)

    load_application(caller)
    servers = caller.output("docker run --rm app busybox grep ^nameserver /etc/resolv.conf")
    assert servers == f"nameserver {ADDRESS}"
    assert lines(caller, "docker")[0]["state"] == "ok"
    caller.run(f"{NAME} apply && ! test -e /var/lib/{NAME}/docker-dns-postponed")


@pytest.mark.parametrize(
    ("setting", "reason"),
    [
        ("ExecStart=/bin/true", "cannot be loaded: Service has more than one ExecStart= setting"),
        ("WorkingDirectory=/missing", "keeps crashing: Failed at step CHDIR"),
    ],
)
def test_check_prints_why_systemd_does_not_start_consul(caller, setting, reason):
    directory = "/etc/systemd/system/consul.service.d"
    caller.run(f"systemctl stop consul; mkdir -p {directory}", seconds=60)
    caller.put(f"{directory}/zz-wrong.conf", f"[Service]\n{setting}\n")
    caller.run("systemctl daemon-reload; systemctl start --no-block consul", check=False)
    caller.wait_until(lambda: reason in lines(caller, "consul")[0]["text"], 30, what=reason)
