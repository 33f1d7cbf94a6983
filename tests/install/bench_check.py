"""How the registrar, `check` and `apply` grow from 100 to 1,000 containers, on a host with systemd and Consul.

`inv bench.check` runs this file. Each container is a real port of docker0 and a real service in Consul. Docker and its
command are stand-ins, so that their own time does not count.
"""

import contextlib
import json
import statistics
from pathlib import Path

import pytest

from consul_docker_host.core.report import stage
from tests.install.release_kit import REGISTRAR
from tests.support.figures import counted, tabulate, tell
from tests.support.packages import ADDRESS, NAME, wait_for_consul
from tests.support.programs.registrator import World, running_world

pytestmark = [pytest.mark.family("deb"), pytest.mark.timeout(3600)]
FEW, MANY = 100, 1000
DOCKER = """#!/bin/sh
case $1 in
    ps) case $2 in --format) cat /run/containers ;; esac ;;
    network) echo bridge false ;;
    container) echo '[]' ;;
esac
"""
# Without IPv6 addresses, because each port would announce its own to all others.
PORTS = """
ip link add docker0 up type bridge; ip address add 172.17.0.1/16 dev docker0
unshare --net sleep 3600 >/dev/null 2>&1 & sleep 1
for n in $(seq {count}); do
    echo link add veth$n type veth peer name eth$n netns $!
    echo link set veth$n addrgenmode none; echo link set veth$n master docker0 up
done | ip -batch -
"""
# Prints the CPU seconds of a command and of all that it starts, and the KiB of the largest of them.
MEASURED = """
import resource, subprocess, sys
subprocess.run(sys.argv[1:], stdout=sys.stderr, check=True)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(used.ru_utime + used.ru_stime, used.ru_maxrss)
"""
OF_REGISTRAR = f"""
cd /proc/$(systemctl show --value --property=MainPID {REGISTRAR})
echo $(awk -v tick=$(getconf CLK_TCK) '{{print ($14 + $15) / tick}}' stat) $(awk '/^VmHWM/ {{print $2}}' status)
"""


def used(host, command):
    """Return the CPU seconds and the MiB that a line prints."""
    seconds, size = host.output(command).split()
    return float(seconds), int(size) / 1024


def services(host):
    return len(json.loads(host.output(f"curl -sf http://{ADDRESS}:8500/v1/catalog/services"))) - 1


def register(host, docker, count):
    """Start containers; return what the registrar has taken since its start when Consul has them."""
    for number in range(1, count):
        docker.start(f"web-{number}")
    host.wait_until(lambda: services(host) == count, 120, what="all services")
    return used(host, OF_REGISTRAR)


def measure(host, count, rounds):
    """Return the CPU seconds and MiB of each piece of work."""
    docker = World()
    with running_world(docker, Path(f"/proc/{host.container.attrs['State']['Pid']}/root/run")):
        host.put("/usr/bin/docker", DOCKER, mode=0o755)
        host.run(f"for n in $(seq {count}); do printf 'web-%s\\tbridge\\t80/tcp\\n' $n; done >/run/containers")
        host.run(PORTS.format(count=count), seconds=120)
        docker.start("web-0")
        host.run(f"{NAME} apply && systemctl restart {REGISTRAR}")
        host.wait_until(lambda: services(host) == 1, 60, what="the registrar works")
        found = {"the registrar": register(host, docker, count)}
        assert f"{count} services" in host.output(f"{NAME} check")
        for command in ("check", "apply"):
            runs = [used(host, ["python3", "-c", MEASURED, NAME, command]) for _ in counted(rounds, command)]
            found[f"`{command}`"] = tuple(statistics.median(values) for values in zip(*runs, strict=True))
    return found


def test_growth_with_containers(lab, settled, upstream, rounds):
    found = []
    for count in (FEW, MANY):
        with contextlib.ExitStack() as stack, stage(f"a host with {count:,} containers"):
            host = stack.enter_context(lab.host(settled, name="grown", resolv_conf=upstream.resolv_conf))
            wait_for_consul(host)
            found.append(measure(host, count, rounds))
    few, many = found
    tabulate(
        ("CPU time, memory", f"{FEW} containers", f"{MANY:,} containers"),
        [(work, *("{:.2f} s, {:.0f} MiB".format(*each[work]) for each in found)) for work in few],
    )
    for at, what in enumerate(("CPU time", "memory")):
        growth = max(many[work][at] / few[work][at] for work in few)
        tell(f"largest growth of {what} with ten times the containers", f"{growth:.1f}", "<= 10")
