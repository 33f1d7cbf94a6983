"""Scenario: the commands of docs/operate/runbook.md, through the life of a cluster. The tests follow each other."""

import json

import pytest

from consul_docker_host.testbed.lab import is_booted
from tests.install.runbook_kit import (
    API,
    BACKUP,
    BACKUPS,
    DIE,
    UNIT,
    Hosts,
    copy_backup,
    follow,
    has_keys,
    run,
    write_keys,
)
from tests.support.members import DIRECTORY, SECONDS, findings, form, fresh_hosts, join, token, voters
from tests.support.packages import DIG, NAME, wait_for_consul

pytestmark = [pytest.mark.runs_on("debian-13"), pytest.mark.sequence]

ACLS_BY_HAND = f"""
set -e; umask 077; consul keygen >/root/gossip.key
{NAME} set GOSSIP_KEY_FILE=/root/gossip.key ACL=deny
until {NAME} consul acl bootstrap -format=json >/root/bootstrap.json; do sleep 1; done
sed -n 's/.*"SecretID": "\\(.*\\)".*/\\1/p' /root/bootstrap.json >/root/management.token
{NAME} set MANAGEMENT_TOKEN_FILE=/root/management.token AGENT_TOKEN_FILE=/root/management.token
"""


@pytest.fixture(scope="module")
def hosts(lab, settled, upstream):
    with fresh_hosts(lab, settled, upstream, "server-1", "server-2", "server-3", "new", "client") as made:
        yield Hosts(made)


def refusal(host, words):
    result = run(host, words, check=False)
    assert result.returncode == 1, result.output
    return result.stderr


def has_leader(host):
    return host.run(f"curl -s {API}/status/leader", check=False).stdout.strip() not in {"", '""'}


def is_idle(host):
    itself = json.loads(host.output(f"curl -s {API}/agent/self"))
    config = itself["DebugConfig"]
    is_alone = itself["Stats"]["serf_lan"]["members"] == "1"
    return is_alone and not (config["ServerMode"] or config["RetryJoinLAN"] or config["ACLsEnabled"])


def test_the_timer_backs_up_rotates_and_copies(hosts):
    first, *_, client = hosts
    form(hosts.each[:3], [client])
    write_keys(client)
    assert first.output(f"systemctl is-active {NAME}-backup.timer") == "active"
    # On a slow machine the timer has fired by now.
    first.run(f"systemctl stop {NAME}-backup.timer {UNIT}; rm -rf {BACKUPS}")
    old = [f"{NAME}-server-1-2020010{day}T000000Z.tar.gz" for day in (1, 2)]
    first.run(f"mkdir -p /mnt/backups {BACKUPS}; cd {BACKUPS}; touch -d 2020-01-01 {' '.join(old)} other.tar.gz")
    run(first, "set --no-apply BACKUP_KEEP=2")
    follow(first, "BACKUP_COMMAND=")
    (new,) = first.output("ls /mnt/backups").split()
    assert set(first.output(f"ls -A {BACKUPS}").split()) == {old[1], new, "other.tar.gz"}
    assert first.file(f"{BACKUPS}/{new}").mode == "0600"
    first.run(f"tar -xOf {BACKUPS}/{new} consul.snap >/root/a.snap && consul snapshot inspect /root/a.snap")
    client.run(f"{NAME} set --no-apply BACKUP_DIR=/root/none && systemctl start {UNIT} && test ! -e /root/none")
    run(client, "unset --no-apply BACKUP_DIR")


def test_a_full_disk_or_a_failed_command_fails_the_unit(hosts):
    first = hosts.each[0]
    first.run("mkdir /root/small && mount -t tmpfs -o size=256k small /root/small; cp /mnt/backups/* /root/small")
    before = first.output("sha256sum /root/small/*")
    run(first, "set --no-apply BACKUP_DIR=/root/small BACKUP_KEEP=1 BACKUP_COMMAND='test $HOME != /root'")
    # There is room for the snapshot, but not for the archive.
    first.run("cp /root/a.snap /root/small/room; cat /dev/zero >/root/small/full; rm /root/small/room")
    assert first.run(f"systemctl start {UNIT}", check=False).returncode
    assert first.output("rm /root/small/full; sha256sum /root/small/*") == before
    assert first.run(f"systemctl start {UNIT}", check=False).returncode
    first.wait_until(f"journalctl -u {UNIT} | grep 'BACKUP_COMMAND: exited with 1'", 10)
    first.run(f"journalctl -u {UNIT} | grep 'is not written: No space left on device'")
    first.run(f"{NAME} unset --no-apply BACKUP_DIR BACKUP_KEEP BACKUP_COMMAND; systemctl reset-failed {UNIT}")


def test_a_running_cluster_gets_its_data_back(hosts):
    first, *_, client = hosts
    follow(first, f"backup {BACKUP}")
    client.run("consul kv delete -recurse kept/ && consul kv put kept/later 1")
    first.run(f"head -c -20 {BACKUP} >/root/cut.tar.gz")
    assert "is damaged or no backup" in refusal(first, "restore /root/cut.tar.gz --yes")
    assert "without a terminal, add --yes" in refusal(first, f"restore {BACKUP}")
    assert client.output("consul kv get -recurse kept/") == "kept/later:1"
    way_back = follow(first, f"restore {BACKUP} --yes").partition("To return to it, run: ")[2].splitlines()[0]
    assert has_keys(client)
    first.run(f"{way_back} --yes", seconds=SECONDS)
    assert client.output("consul kv get -recurse kept/") == "kept/later:1"
    follow(first, f"restore {BACKUP} --yes")


def test_a_new_host_takes_a_dead_servers_name(hosts):
    first, _, third, new, _ = hosts
    third.run(DIE)
    first.wait_until("consul members | grep 'server-3 .* failed'", 60)
    follow(first, "force-leave")
    run(new, "set NODE_NAME=server-3")
    join(new, token(first, "--server"))
    first.wait_until(lambda: voters(first) == {"server-1", "server-2", "server-3"}, 60)
    assert first.output(f"{DIG} server-3.node.consul") == new.address()
    assert "without a terminal, add --yes" in refusal(third, "leave")
    run(third, "leave --yes")
    assert is_idle(third)
    copy_backup(first, third)
    assert "a server of the backup still answers" in refusal(third, f"restore {BACKUP}")


def test_a_server_leaves_for_good(hosts):
    first, *_, new, _ = hosts
    assert "has a leader" in refusal(first, "recover --yes")
    key = new.file(f"{DIRECTORY}/gossip.key").text
    run(new, "set --no-apply JOIN_TOKEN_FILE=/root/join.token")
    output = follow(new, f"{NAME} leave")
    assert voters(first) == {"server-1", "server-2"}
    assert "had three servers and has 2" in run(first, "check", check=False).stdout
    data, secrets = (new.output(f"ls -d {each}/left-*") for each in ("/opt/consul", f"/etc/{NAME}"))
    assert f"moved to {data}." in output
    assert f"are in {secrets}." in output
    assert new.file(f"{secrets}/cluster/gossip.key").text == key
    new.run(f"test -d {data}/raft")
    new.container.restart(timeout=30)
    assert is_booted(new)
    new.wait_until(f"curl -sf {API}/agent/self", 60)
    assert is_idle(new)
    assert new.output(f"systemctl show --property=ActiveState --value {NAME}-join.service") == "inactive"


def test_the_last_server_recovers_the_cluster(hosts):
    first, second, *_, client = hosts
    second.run(DIE)
    first.wait_until(lambda: not has_leader(first), 60)
    assert "may lack the last writes" in run(first, "backup").stderr
    assert "without a terminal, add --yes" in refusal(first, "recover")
    follow(first, "recover --yes")
    assert voters(first) == {"server-1"}
    first.run("test -d /opt/consul/before-recover-*/raft")
    client.wait_until(lambda: has_keys(client), 60)
    client.run("consul kv put written 1")
    run(second, "leave --yes")
    join(second, token(first))


def test_a_new_host_restores_after_the_loss_of_all_servers(hosts):
    first, restarted, heir, _, client = hosts
    follow(first, f"backup {BACKUP}")
    copy_backup(first, heir)
    first.run(DIE)
    restarted.run(f"{DIE}; systemctl start consul")
    run(heir, "set NODE_NAME=server-1")
    heir.run(f"{NAME} restore {BACKUP} & until [ -d /opt/consul/raft ]; do sleep 0.1; done; kill -KILL $!")
    output = follow(heir, f"restore {BACKUP}\n")
    assert f"set RETRY_JOIN={heir.address()}" in output
    assert has_keys(heir)
    follow(restarted, "RETRY_JOIN", {"10.0.0.4": heir.address()})
    for host in (client, restarted):
        host.wait_until(lambda host=host: has_keys(host), 90)
        host.wait_until(f"[ $({DIG} consul.service.consul) = {heir.address()} ]", 60)
    heir.wait_until(f"[ $({DIG} client.node.consul) = {client.address()} ]", 60)
    follow(heir, "three-servers")
    heir.wait_until(lambda: findings(heir) == [], 60)


@pytest.mark.long
def test_the_restored_cluster_takes_a_server_an_address_and_an_upgrade(hosts):
    *_, heir, new, client = hosts
    join(new, token(heir, "--server"))
    heir.wait_until(lambda: voters(heir) == {"server-1", "server-3"}, 60)
    # A client learns of new servers by its timer.
    client.run(f"systemctl start {NAME}-upkeep.service")
    assert set(client.output(f"cat {DIRECTORY}/servers").split()) == {heir.address(), new.address()}
    old, moved = client.address(), f"{client.address().rpartition('.')[0]}.200"
    client.run(
        f"set -e; route=$(ip route show default); ip address del {old}/24 dev eth0; ip address add {moved}/24 dev eth0;"
        ' [ -z "$route" ] || ip route replace $route'
    )
    run(client, "apply")
    heir.wait_until(f"consul members | grep 'client *{moved}:8301 *alive'", 120)
    heir.wait_until(f"[ $({DIG} client.node.consul) = {moved} ]", 30)
    started = client.output("systemctl show --property=MainPID consul")
    client.run("cp -p /usr/bin/consul /usr/bin/consul.new && mv /usr/bin/consul.new /usr/bin/consul")
    follow(client, f"apply\n{NAME} status")
    assert client.output("systemctl show --property=MainPID consul") != started
    run(client, "leave")
    heir.wait_until("consul members | grep 'client .* left'", 30)
    assert is_idle(client)


@pytest.mark.long
def test_a_cluster_without_acls_is_backed_up_recovered_and_restored(hosts):
    first, second, heir, _, client = hosts
    for host in hosts:
        run(host, "leave --yes")
    run(heir, "unset NODE_NAME")
    run(second, "set ROLE=server BOOTSTRAP_EXPECT=2 OPEN_GOSSIP=yes")
    run(
        first,
        f"set ROLE=server BOOTSTRAP_EXPECT=2 OPEN_GOSSIP=yes RETRY_JOIN={second.address()} BACKUP_DIR=/tmp/backups",
    )
    run(client, f"set RETRY_JOIN={first.address()} OPEN_GOSSIP=yes")
    client.wait_until(lambda: has_leader(client), 60)
    write_keys(client)
    assert "is of another cluster" in refusal(first, f"restore {BACKUP} --yes")
    first.run(f"systemctl is-active {NAME}-backup.timer && systemctl start {UNIT} && cp /tmp/backups/* {BACKUP}")
    second.run(DIE)
    first.wait_until(lambda: not has_leader(first), 60)
    run(first, "recover --yes")
    assert has_keys(first)
    # Until gossip has noticed the death, the leader takes the dead server for a new one, and `leave` asks to wait.
    client.wait_until(lambda: f"{second.address()}:" not in client.output("consul members -status=alive"), 60)
    first.wait_until(lambda: "This is the last server" in refusal(first, "leave"), 60)
    copy_backup(first, heir)
    run(first, "leave --yes")
    assert is_idle(first)
    assert is_idle(heir), heir.output("consul members")
    heir.run("test ! -e /opt/consul/raft")
    run(heir, f"restore {BACKUP}")
    client.wait_until(lambda: has_keys(client), 60)


@pytest.fixture
def strangers(lab, settled, upstream):
    """Give two further hosts: a cluster without a gossip key draws in any agent at the address of a failed member."""
    with fresh_hosts(lab, settled, upstream, "by-hand", "its-heir") as made:
        yield Hosts(made)


@pytest.mark.long
def test_a_cluster_with_acls_by_hand_is_restored(strangers):
    first, new = strangers
    run(first, "set ROLE=server BOOTSTRAP_EXPECT=1 OPEN_GOSSIP=yes")
    wait_for_consul(first)
    write_keys(first)
    first.run(ACLS_BY_HAND, seconds=SECONDS)
    follow(first, f"backup {BACKUP}")
    copy_backup(first, new)
    run(first, "leave --yes")
    run(new, f"restore {BACKUP}")
    assert has_keys(new, f"CONSUL_HTTP_TOKEN_FILE=/etc/{NAME}/restored/management_token")
    assert new.output(f"curl -s -o /dev/null -w '%{{http_code}}' {API}/kv/kept/1") == "403"
    assert new.output(f"cat /etc/{NAME}/restored/gossip_key") == first.output("cat /root/gossip.key")
    run(first, "init")
