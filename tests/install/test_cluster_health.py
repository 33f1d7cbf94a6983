"""Scenario: `check`, `status` and the metrics see each fault of a cluster, and the remedy that they print fixes it."""

import json
import re
import time

import pytest

from consul_docker_host.core.workspace import ROOT
from tests.install.runbook_kit import BACKUPS, UNIT
from tests.support.documented import block_with
from tests.support.members import DIRECTORY, findings, form, fresh_hosts, voters
from tests.support.packages import NAME

pytestmark = [pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

PAGE = ROOT / "docs/operate/monitoring.md"
METRICS = "/var/lib/prometheus/node-exporter/consul-docker-host.prom"
CRASH = "systemctl kill --signal=KILL consul; systemctl stop consul"
SECONDS = 90
DAY = 86400


@pytest.fixture(scope="module")
def hosts(lab, settled, upstream):
    with fresh_hosts(lab, settled, upstream, "one", "two", "three", "client") as made:
        form(made[:3], made[3:])
        yield made


def fault(host, item, text):
    """Wait until `check` has the text in an item, and return that line."""
    seen = []

    def matching():
        return [line for line in seen if line["name"] == item and text in line["text"]]

    def look():
        seen[:] = findings(host)
        return bool(matching())

    try:
        host.wait_until(look, SECONDS)
    except AssertionError:
        pytest.fail(f"{host.name} does not report {item}: {text}, but {seen}", pytrace=False)
    print(host.name, seen)
    return matching()[0]


def wait_until_green(*hosts):
    for host in hosts:
        try:
            host.wait_until(lambda host=host: not findings(host), SECONDS)
        except AssertionError:
            pytest.fail(f"{host.name} is not green: {findings(host)}", pytrace=False)


def samples(text):
    lines = (line.removeprefix("consul_docker_host_").split() for line in text.splitlines() if line[0] != "#")
    return {name: float(value) for name, value in lines}


def by_the_unit(host):
    host.run(f"systemctl start {NAME}-metrics.service")
    return samples(host.file(METRICS).text)


def test_the_metrics_file_has_the_results_of_check(hosts):
    one = hosts[0]
    wait_until_green(*hosts)
    one.run(f"mkdir -p {METRICS.rpartition('/')[0]}; {block_with(PAGE, 'METRICS_FILE=')}")
    one.wait_until(f"test -s {METRICS}", SECONDS)
    found = by_the_unit(one)
    one.run(f"{NAME} check --prometheus /root/own.prom", check=False)
    own = samples(one.file("/root/own.prom").text)
    assert {key: own[key] for key in own if "timestamp" not in key} == {
        key: found[key] for key in found if "timestamp" not in key
    }
    assert [found[key] for key in ("has_leader", "raft_peers", "raft_voters", "servers_alive")] == [1, 3, 3, 3]
    days = {key.split('"')[1]: round((value - time.time()) / DAY) for key, value in found.items() if "expiry" in key}
    assert days == {"CA_FILE": 7300, "CERT_FILE": 365, "connect_root": 7300}
    # Before version 249 systemd's own lines about a unit ignore the unit's LogLevelMax=.
    writers = "--unit" if int(one.output("systemctl --version").split()[1]) >= 249 else "_SYSTEMD_UNIT"
    assert one.output(f"journalctl -q {writers}={NAME}-metrics.service") == ""


def test_an_ordinary_user_is_only_referred_to_root(hosts):
    for host in (hosts[0], hosts[3]):
        report = json.loads(host.run([NAME, "check", "--json"], user="nobody", check=False).stdout)
        lines = {line["name"]: line for line in report["links"] if line["name"] != "docker"}
        assert lines["servers"]["text"] == "3 of 3 alive"
        assert {line["remedy"] for line in lines.values()} <= {"", f"sudo {NAME} check"}, lines


def test_check_reports_a_certificate_that_was_not_renewed(hosts):
    two = hosts[1]
    two.run(
        f"systemctl stop {NAME}-upkeep.timer {NAME}-upkeep.service; cd $(mktemp -d)"
        f" && consul tls cert create -server -days=29 -ca={DIRECTORY}/ca.pem -key={DIRECTORY}/ca-key.pem"
        f" && cat *-0.pem *-0-key.pem >{DIRECTORY}/server.pem"
    )
    line = fault(two, "certificates", "server.pem (CERT_FILE) expires in 28 days")
    assert line["state"] == "warn"
    two.run(line["remedy"].partition(";")[0])
    assert findings(two) == []


def test_a_ca_that_expires_is_extended_with_its_key(hosts):
    one, client = hosts[0], hosts[3]
    short = one.output(f"openssl x509 -in {DIRECTORY}/ca.pem -signkey {DIRECTORY}/ca-key.pem -days 29")
    client.put(f"{DIRECTORY}/ca.pem", f"{short}\n")
    line = fault(client, "certificates", "ca.pem (CA_FILE) expires in 28 days")
    new = one.output(f"cd /root && {re.findall('openssl [^;]+', line['remedy'])[0]} && cat new.pem")
    client.put(f"{DIRECTORY}/ca.pem", f"{new}\n")
    client.run(line["remedy"].rpartition("then: ")[2], seconds=SECONDS)
    wait_until_green(client)


def test_the_guide_leads_to_the_web_ui(hosts):
    one, client = hosts[0], hosts[3]
    client.run(block_with(PAGE, "ui_config"))
    # The restart also shows that the client gets its certificate with the extended CA.
    wait_until_green(client)
    at = "http://" + re.findall(r"-L \d+:(\S+)", block_with(PAGE, "ssh -N"))[0]
    script = re.findall(r'src="(/ui/assets/consul-ui-\w+\.js)"', client.output(f"curl -fsS {at}/ui/"))[0]
    client.run(f"curl -fsS -o /dev/null {at}{script}")

    def listed():
        return {node["Node"] for node in json.loads(client.output(f"curl -fsS {at}/v1/internal/ui/nodes"))}

    # The temporary agent of a join may register itself once more while it leaves, until the leader reaps it.
    client.wait_until(lambda: listed() == {host.name for host in hosts}, SECONDS, what="the UI lists only the hosts")
    secret = re.findall(r"SecretID: +(\S+)", one.output(block_with(PAGE, "acl token create")))[0]
    client.put("/root/header", f"X-Consul-Token: {secret}\n", mode=0o600)
    status = f"curl -s -o /dev/null -w '%{{http_code}}' {at}/v1/acl/tokens"
    assert (client.output(status), client.output(f"{status} -H @/root/header")) == ("403", "200")


def test_check_reports_a_replaced_consul_binary(hosts):
    client = hosts[3]
    client.run('program=$(readlink -f "$(command -v consul)"); cp -p $program $program.new; mv $program.new $program')
    report = json.loads(client.run([NAME, "check", "--json"], check=False).stdout)
    (line,) = [each for each in report["links"] if each["name"] == "consul"]
    assert (line["state"], line["remedy"]) == ("warn", f"{NAME} apply")
    assert line["text"].endswith("although its program was replaced")


def test_a_backup_that_hangs_stays_failed(hosts):
    three = hosts[2]
    drop_ins = f"/run/systemd/system/{UNIT}.d"
    three.run([NAME, "set", "BACKUP_COMMAND=sleep 600"], seconds=SECONDS)
    three.run(f"mkdir {drop_ins}; printf '[Service]\\nTimeoutStartSec=5\\n' >{drop_ins}/short.conf")
    three.run(f"systemctl stop {UNIT}; systemctl daemon-reload; systemctl start --no-block {UNIT}")
    three.wait_until(f"systemctl show --property=Result {UNIT} | grep -x Result=timeout", SECONDS)
    state = three.output(f"systemctl show --value --property=SubState {UNIT}").strip()
    three.run([NAME, "unset", "BACKUP_COMMAND"], seconds=SECONDS)
    three.run(f"systemctl stop {UNIT}; rm -r {drop_ins}; systemctl daemon-reload; systemctl start {UNIT}")
    assert state == "failed"


def test_check_reports_a_failed_backup(hosts):
    two = hosts[1]
    two.run([NAME, "set", "BACKUP_COMMAND=exit 7"], seconds=SECONDS)
    two.run(f"systemctl start {UNIT}", check=False)
    line = fault(two, "backup", "the last backup failed: ")
    assert "BACKUP_COMMAND" in line["text"]
    two.run([NAME, "unset", "BACKUP_COMMAND"], seconds=SECONDS)
    # The timer may have started a run with the former command, whose result a start would share.
    two.wait_until(f"! systemctl is-active {UNIT} | grep -qx activating", 60)
    two.run(line["remedy"].rpartition("then: ")[2], seconds=SECONDS)
    assert findings(two) == []
    assert f"\nbackup       the newest in {BACKUPS} is 0 h old\n" in two.output([NAME, "status"])


def test_a_follower_saves_its_own_current_data(hosts):
    follower = next(each for each in hosts[:3] if "\tstate = Follower" in each.output("consul info"))
    follower.run(f"consul kv put last written-just-before && {NAME} backup /root/own.tar.gz", seconds=SECONDS)
    follower.run("tar -xzOf /root/own.tar.gz consul.snap | tar -xzO state.bin | grep -ac written-just-before")
    assert follower.output(f"consul kv get -keys {NAME}/backup").strip() == ""
    assert "snapshot complete up to" in follower.output("journalctl --unit consul --output cat --since=-1min")


def test_a_failed_server_is_a_warning_everywhere(hosts):
    one, _, three, client = hosts
    three.run(CRASH)
    for host in (one, client):
        assert fault(host, "servers", "2 of 3 alive; down: three")["state"] == "warn"
    assert "warn: 2 of 3 alive; down: three" in client.output([NAME, "status"])
    assert by_the_unit(one)["servers_alive"] == 2


def test_a_lost_quorum_is_broken_everywhere(hosts):
    one, two, _, client = hosts
    two.run(CRASH)
    for host in (one, client):
        line = fault(host, "joined", "no quorum: a leader needs 2 servers; 1 of 3 alive")
        assert (line["state"], line["remedy"].endswith(f"{NAME} recover")) == ("broken", True)
    found = by_the_unit(one)
    assert (found["state"], found["has_leader"]) == (2, 0)


def test_a_client_without_a_certificate_names_the_cause(hosts):
    one, _, _, client = hosts
    client.run(f"{CRASH}; systemctl start consul")
    fault(client, "consul", "signs its certificate, and the servers have no leader")
    one.run(CRASH)
    fault(client, "consul", "signs its certificate, and no server is reachable")
    assert not re.search("token|key", str(findings(client)))


def test_starting_the_servers_restores_the_quorum(hosts):
    one, two, _, client = hosts
    one.run("systemctl start consul")
    assert fault(one, "joined", "no quorum")["state"] == "starting"
    assert not re.search("refuses|policy", str(findings(one)))
    # After a power cut, a backup can be due before the other servers are back.
    one.run(f"systemctl stop {NAME}-backup.timer; rm -rf {BACKUPS}; systemctl start --no-block {UNIT}")
    one.wait_until(f"journalctl --unit {UNIT} | grep 'the cluster has no leader'", SECONDS)
    two.run("systemctl start consul")
    fault(client, "servers", "2 of 3 alive")
    one.wait_until(f"ls {BACKUPS}/*.tar.gz", SECONDS)


def test_a_server_that_is_gone_is_removed(hosts):
    one, two, _, client = hosts
    remedy = fault(one, "servers", "2 of 3 alive")["remedy"]
    one.run(remedy.rpartition("on a server: ")[2])
    one.run(fault(one, "servers", "had three servers")["remedy"].partition("to accept fewer: ")[2])
    wait_until_green(one, two, client)
    assert voters(one) == {"one", "two"}


def move(host, number):
    """Give a host another address in its network, and return the former one."""
    old = host.address()
    route = host.output("ip -4 route show default")
    prefix = re.findall(r"/\d+", host.output("ip -4 -o address show dev eth0"))[0]
    host.run(f"ip -4 address flush dev eth0 && ip address add {old.rpartition('.')[0]}.{number}{prefix} dev eth0")
    if route:
        host.run(f"ip route add {route}")
    return old


def test_check_reports_a_changed_address(hosts):
    client = hosts[3]
    # Otherwise the client may have repaired itself, as in the next test, before a slow check has ended.
    client.run(f"systemctl stop {NAME}-watch.service {NAME}-upkeep.timer {NAME}-upkeep.service")
    old = move(client, 249)
    line = fault(client, "consul", f"advertises {old}, which this host no longer has")
    assert line["state"] == "broken"
    client.run(line["remedy"], seconds=SECONDS)
    client.run(f"systemctl start {NAME}-watch.service {NAME}-upkeep.timer")
    wait_until_green(client)


def test_a_client_with_a_changed_address_restarts_its_agent_by_itself(hosts):
    client = hosts[3]
    since = client.output("date +@%s")
    move(client, 248)
    log = f"journalctl --unit {NAME}-upkeep.service --since {since}"
    client.wait_until(f"{log} | grep 'consul reaches no server'", 2 * SECONDS)
    wait_until_green(client)
