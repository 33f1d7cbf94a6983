"""Ways to break a host's Python, and what must work nevertheless."""

import contextlib
import json
from collections.abc import Iterator

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import is_booted
from consul_docker_host.testbed.speed import scaled
from tests.support.containers.namespace import CONTAINER, NEIGHBOUR
from tests.support.containers.upstream import ADDRESS as OUTSIDE_ADDRESS
from tests.support.containers.upstream import NAME as OUTSIDE
from tests.support.packages import ADDRESS, DIG, NAME

PYTHON = "/usr/bin/python3"
# By what is wrong with Python: the path that is moved away, and the shell script that takes its place.
FAULTS = {
    "is missing": (PYTHON, ""),
    "fails": (PYTHON, "exit 1"),
    "hangs": (PYTHON, "exec sleep 900"),
    "lacks its library": ("/usr/lib/python3.*/json", ""),
    "lacks our modules": (f"/usr/lib/{NAME}/host_program", ""),
}
# Several units in a row may wait for their timeout.
BOOT_SECONDS = 150.0
GUARD_TABLE = "ip consul_docker_host"
HAS_ADDRESS = f"ip -4 -o address | grep -qF ' {ADDRESS}/'"
# Prints the exit code of each attempt. They run at once, because a dropped packet takes a timeout.
FROM_NEIGHBOUR = f"""
try() {{ name=$1; shift; (ip netns exec neighbour "$@" >/dev/null 2>&1; echo "$name $?") & }}
try closed-port timeout $seconds bash -c '</dev/tcp/198.51.100.1/9'
try api timeout $seconds bash -c '</dev/tcp/{ADDRESS}/8500'
try dns-tcp timeout $seconds bash -c '</dev/tcp/{ADDRESS}/53'
try dns-udp dig +time=2 +tries=1 {OUTSIDE} @{ADDRESS}
wait
"""


def break_python(host: Host, fault: str) -> None:
    """Break Python until ``repair_python``, also across reboots."""
    path, script = FAULTS[fault]
    host.run(f"echo {path} >/var/broken-path && mv {path} /var/broken-file")
    if script:
        host.put(path, f"#!/bin/sh\n{script}\n", mode=0o755)


def repair_python(host: Host) -> None:
    """Undo ``break_python``."""
    host.run('mv --no-target-directory /var/broken-file "$(cat /var/broken-path)"')


@contextlib.contextmanager
def rebooted_with_broken_python(host: Host, fault: str) -> Iterator[None]:
    """Break Python, reboot, and connect a container and a neighbour; repair Python at the end of the block."""
    break_python(host, fault)
    try:
        host.container.restart(timeout=30)
        assert is_booted(host, BOOT_SECONDS), host.report()
        connect(host)
        yield
    finally:
        repair_python(host)


def connect(host: Host) -> None:
    """Create a container on docker0 and a neighbour; both last until the next boot."""
    host.run(f"set -e\n{CONTAINER}{NEIGHBOUR}")


def wait_for_name(host: Host, name: str, address: str) -> None:
    """Wait until the host's own resolver and the container resolve a name."""
    host.wait_until(f"getent hosts {name} | grep -q '^{address} '", 60, what=f"the host resolves {name}")
    # The scripts wait 30 s for a Python that hangs.
    host.wait_until(f"ip netns exec app {DIG} {name} | grep -qFx {address}", 60, what=f"the container resolves {name}")


def assert_guard_drops(host: Host) -> None:
    """Fail unless the neighbour's packets to the address are dropped, while those to a closed port are refused."""
    host.run(f"nft list table {GUARD_TABLE}")
    codes = dict(line.split() for line in host.output(f"seconds={scaled(2):g}{FROM_NEIGHBOUR}").splitlines())
    assert codes == {"closed-port": "1", "api": "124", "dns-tcp": "124", "dns-udp": "9"}, codes


def assert_address_guard_and_dns_work(host: Host) -> None:
    """Fail unless the boot is complete and the host has all that must not depend on Python."""
    assert host.service("multi-user.target").is_active
    host.run(HAS_ADDRESS)
    wait_for_name(host, OUTSIDE, OUTSIDE_ADDRESS)
    assert_guard_drops(host)


def assert_check_passes(host: Host) -> None:
    """Fail if a unit has failed, or `check` finds more than that this host has no Docker."""
    report = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)
    not_ok = [(item["state"], item["text"]) for item in report["links"] if item["state"] != "ok"]
    assert not_ok == [("warn", "there is no docker command")], not_ok
    assert host.failed_units() == "", host.failed_units()
