"""An ordinary boot starts no Python before multi-user.target, and changes while the host was off take effect."""

import json

import pytest

from consul_docker_host.testbed.images import put_bytes
from consul_docker_host.testbed.lab import power_on, shut_down
from tests.install.fallback_kit import GUARD_TABLE, assert_guard_drops
from tests.support import members
from tests.support.containers import application
from tests.support.containers.application import load_application, reboot
from tests.support.containers.namespace import NEIGHBOUR
from tests.support.containers.upstream import ADDRESS as OUTSIDE_ADDRESS
from tests.support.containers.upstream import NAME as OUTSIDE
from tests.support.containers.upstream import running_upstream
from tests.support.packages import ADDRESS, DIG, NAME, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(900)]
EARLY = "/run/early-python"
# It takes the place of python3, and notes each start before the end of the boot. On a busy machine the watch may end
# its wait of 10 s before that.
PYTHON = f"""#!/bin/sh
systemctl --quiet is-active multi-user.target || [ "$3 $(($(ps -o etimes= -p $PPID) >= 10))" = "watch 1" ] ||
    echo "$*" >>{EARLY}
exec /usr/bin/python3.real "$@"
"""
# The boot waits for this unit.
STEP = """[Unit]
{order}
[Service]
Type=oneshot
ExecStart=/bin/sh /root/step
"""
STEP_UNIT = "/etc/systemd/system/step.service"
FIRST = "DefaultDependencies=no\nBefore=sysinit.target"
LATE = f"After={NAME}-watch.service {NAME}.target"
IS_VERIFIED = f"systemctl show --value --property=SubState {NAME}-boot | grep -qx exited"


@pytest.fixture(scope="module")
def host(lab, upstream, installer):
    """Give a server of `init` with a published container."""
    with members.fresh_hosts(lab, application.settled_with(lab, "docker", installer), upstream, "booting") as (host,):
        members.init(host)
        load_application(host)
        host.run([NAME, "set", "DRAIN_SECONDS=0"])
        host.run("docker run --detach --restart always --stop-timeout 0 --publish 80 --env SERVICE_NAME=web app")
        host.run("mv /usr/bin/python3 /usr/bin/python3.real")
        host.put("/usr/bin/python3", PYTHON, mode=0o755)
        host.wait_until(f"{DIG} web.service.consul | grep -qFx {host.address()}", 60)
        yield host


def early_starts(host):
    """Return the commands for which Python started during the boot; the registrar starts as soon as Docker has."""
    commands = [line.partition(f"/{NAME} ")[2] for line in host.run(f"cat {EARLY}", check=False).stdout.splitlines()]
    return [each for each in commands if each != "registrar"]


def assert_works(host):
    host.wait_until(IS_VERIFIED, 60)
    wait_for_consul(host)
    host.wait_until(f"getent hosts web.service.consul | grep -q '^{host.address()} '", 60)
    assert json.loads(host.output(f"{NAME} plan --json"))["changes"] == []
    assert host.failed_units() == ""


def reboot_with_step(host, order, script):
    """Reboot once with a further step of the boot, and return what that has printed."""
    host.put(STEP_UNIT, STEP.format(order=order))
    host.put("/root/step", f"exec >/run/step.log 2>&1\n{script}\n")
    host.run("systemctl add-wants multi-user.target step.service")
    try:
        reboot(host)
    finally:
        host.run(f"systemctl disable step.service && rm {STEP_UNIT}")
    return host.output("cat /run/step.log")


def edit_while_off(host, path, line):
    text = host.run(["cat", path], check=False).stdout
    shut_down(host)
    put_bytes(host.container, path, f"{text}{line}\n".encode())
    power_on(host)


def test_an_ordinary_boot_starts_no_python_and_restarts_nothing(host):
    reboot(host)
    assert early_starts(host) == [], host.output(f"journalctl -u {NAME}-boot -o cat")
    assert_works(host)
    starts = host.output(
        "journalctl -b -o cat -u consul -u dnsmasq _PID=1 --since @$(stat -c %Y /proc/1) | grep ^Started"
    )
    assert len(starts.splitlines()) == 2
    assert host.output(f"{DIG} {OUTSIDE}") == OUTSIDE_ADDRESS
    host.run(f"set -e\n{NEIGHBOUR}")
    assert_guard_drops(host)


def test_rules_that_are_flushed_during_the_boot_come_back_without_python(host):
    wait = f"timeout 5 sh -c 'until nft list table {GUARD_TABLE} >/dev/null 2>&1; do sleep 0.1; done' && echo back"
    assert reboot_with_step(host, LATE, f"sleep 1; nft flush ruleset; {wait}; cat {EARLY}").split()[0] == "back"
    assert "watch" not in host.output("cat /run/step.log")


def test_a_network_that_is_created_during_the_boot_is_admitted(host):
    reboot(host)
    assert_works(host)
    wait = f"until nft list table {GUARD_TABLE} | grep -q br-0123456789ab; do sleep 0.1; done"
    script = f"ip link add br-0123456789ab type bridge; timeout 30 sh -c '{wait}' && echo admitted"
    assert reboot_with_step(host, LATE, script) == "admitted"


def test_a_setting_that_was_edited_while_the_host_was_off_takes_effect(host):
    assert_works(host)
    edit_while_off(host, f"/etc/default/{NAME}", "CONSUL_ACCESS=read")
    assert_works(host)
    assert host.output(f"curl -s -o /dev/null -w '%{{http_code}}' -X PUT -d 1 {ADDRESS}:8500/v1/kv/key") == "403"


def test_a_new_file_of_consul_or_dnsmasq_is_taken_into_account(host):
    edit_while_off(host, "/etc/consul.d/own.json", '{"alt_domain": "site"}')
    assert_works(host)
    host.wait_until(f"{DIG} web.service.site | grep -qFx {host.address()}", 20)
    # dnsmasq would not start with the saved --bind-interfaces beside this.
    edit_while_off(host, "/etc/dnsmasq.d/own.conf", "bind-dynamic")
    assert_works(host)
    assert host.output("systemctl show --value --property=NRestarts dnsmasq") == "0"


def test_new_name_servers_are_asked_from_the_start(host, lab, base, distribution):
    with running_upstream(lab.client, lab.network, base, distribution.family, {"new.test": "192.0.2.11"}) as new:
        host.put("/root/resolv.conf", new.resolv_conf)
        reboot_with_step(host, FIRST, "cp /root/resolv.conf /etc/resolv.conf")
        assert "dnsmasq" in early_starts(host)
        assert host.output(f"{DIG} new.test @{ADDRESS}") == "192.0.2.11"
    assert_works(host)


def test_a_new_address_is_advertised(host, lab):
    reboot(host)
    assert_works(host)
    address = f"{host.address().rpartition('.')[0]}.240"
    shut_down(host)
    lab.network.disconnect(host.container)
    lab.network.connect(host.container, ipv4_address=address)
    power_on(host)
    assert "render-consul" in early_starts(host)
    host.wait_until(f"{DIG} web.service.consul | grep -qFx {address}", 90)
    assert host.output(f"cat /var/lib/{NAME}/consul.address") == address


def test_after_a_loss_of_power_everything_is_rendered(host):
    reboot(host)
    assert_works(host)
    assert early_starts(host) == []
    host.container.kill()
    power_on(host)
    assert {"dnsmasq", "render-consul"} <= set(early_starts(host))
    assert_works(host)


def test_a_restart_during_the_start_of_consul_needs_no_kill(host):
    for pause in ("0", "0.1", "0.2", "0.3", "0.5", "0.8"):
        host.run(f"systemctl restart consul && sleep {pause}", seconds=120)
    host.run("systemctl restart consul", seconds=120)
    assert "timed out" not in host.output("journalctl -o cat -u consul _PID=1 + UNIT=consul.service")
