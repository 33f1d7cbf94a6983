"""Scenario: names are answered while dnsmasq crashes, is reloaded and upgraded, and while Consul is away.

The host and a container ask a hundred times a second. Ten times as many would overflow dnsmasq's socket whenever a
busy machine keeps it waiting for 0.2 s. The container is a network namespace.
"""

import json
from pathlib import Path

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.speed import is_within
from tests.support.containers.namespace import CONTAINER
from tests.support.containers.upstream import ADDRESS as OUTSIDE_ADDRESS
from tests.support.containers.upstream import NAME as OUTSIDE
from tests.support.packages import ADDRESS, DIG, NAME, Installer, wait_for_consul
from tests.support.programs import dns_prober

pytestmark = [pytest.mark.family("deb"), pytest.mark.runs_on("debian-12"), pytest.mark.long_also_on("debian-13")]

PROBER = "/var/tmp/dns_prober.py"
CONSUL = "consul.service.consul"
IN_CONTAINER = "ip netns exec app "
CRASH = "systemctl kill --kill-who=main --signal=KILL dnsmasq"
UP = "sleep 0.5; until systemctl --quiet is-active dnsmasq; do sleep 0.1; done"
Figures = dict[str, float]


@pytest.fixture(scope="module")
def host(server: Host) -> Host:
    """Give a cluster of one with the program that asks, and a container."""
    server.put(PROBER, Path(dns_prober.__file__).read_bytes())
    # Most guides for Consul and dnsmasq begin with this file.
    server.put("/etc/dnsmasq.d/10-consul", "server=/consul/127.0.0.1#8600\n")
    server.run("systemctl restart dnsmasq")
    server.run(CONTAINER)
    return server


def probe(host: Host, action: str, questions: dict[str, str], *, seconds: float = 60) -> dict[str, Figures]:
    """Return the figures of each series of questions, which go on while the shell does something."""
    begin = "".join(f'{words} >/run/{name}.json & all="$all $!"\n' for name, words in questions.items())
    line = f"all=\n{begin}sleep 1\n{action}\nsleep 2\nkill $all\nwait $all"
    host.run(line, seconds=seconds)
    found = {name: json.loads(host.file(f"/run/{name}.json").text) for name in questions}
    for name, figures in found.items():
        print(f"{name}: " + ", ".join(f"{key} {value:.0f}" for key, value in figures.items()))
    return found


def asks(name: str, *, at: str = ADDRESS, port: int = 53) -> str:
    return f"python3 {PROBER} {at} {port} {name} 10"


BOTH = {"host": asks(OUTSIDE), "container": IN_CONTAINER + asks(OUTSIDE)}
# What happens to dnsmasq, and for how long names may be away, in milliseconds.
EVENTS = {
    "a crash": (CRASH, 500),
    # A command line with which dnsmasq crashes again is recreated.
    "three crashes": (f"{CRASH}; {UP}; {CRASH}; {UP}; {CRASH}; {UP}", 1000),
    "a reload": ("systemctl reload dnsmasq", 50),
    "an apply": (f"{NAME} apply", 50),
    "an upgrade": ("apt-get install --yes --reinstall {target}", 50),
}


@pytest.mark.parametrize("event", EVENTS)
def test_outside_names_are_away_no_longer_than_promised(host: Host, installer: Installer, event: str) -> None:
    installer.bring(host)
    action, most = EVENTS[event]
    found = probe(host, action.format(target=installer.target), BOTH)
    assert is_within(max(figures["wrong"] for figures in found.values()) / 1000, most / 1000)
    assert is_within(max(figures["slowest"] for figures in found.values()) / 1000, most / 1000 + 0.2)


def test_consuls_names_are_refused_while_it_is_away_and_outside_names_do_not_wait(host: Host) -> None:
    questions = {
        "consul": asks(CONSUL, at="127.0.0.1", port=8600),
        "host": asks(CONSUL),
        "container": IN_CONTAINER + asks(CONSUL),
        "outside": asks(OUTSIDE),
    }
    is_back = f"until {DIG} {CONSUL} @127.0.0.1 -p 8600 | grep -q '^[0-9]'; do sleep 0.2; done"
    found = probe(host, f"systemctl stop consul; sleep 3; systemctl start consul; {is_back}", questions)
    for name in ("host", "container"):
        assert found[name]["wrong"] > 2000, "Consul was away"
        assert is_within(found[name]["silent"] / 1000, 2)
        assert is_within(found[name]["back"] - found["consul"]["back"], 1)
    assert is_within(found["outside"]["wrong"] / 1000, 0.05)


def test_the_first_query_after_a_stop_of_consul_is_refused(host):
    answer = host.run(f"systemctl stop consul; dig +time=5 +tries=1 @{ADDRESS} first.service.consul", check=False)
    host.run("systemctl start consul")
    wait_for_consul(host)
    assert "status: REFUSED" in answer.stdout


@pytest.mark.parametrize(
    ("unit", "seconds"), [("resolver", 0.5), ("late", 0.5), ("boot", 0.5), pytest.param("resolver", 11, id="slow")]
)
def test_queries_wait_whichever_unit_restarts_dnsmasq(host, unit, seconds):
    """During an upgrade the resolver's unit may notice the new files before `apply` does.

    The slow start takes as long as one on a busy host. The waiting clients must not share a source port.
    """
    drop_in, process = "/run/systemd/system/dnsmasq.service.d", "systemctl show --value --property=MainPID dnsmasq"
    host.run(f"mkdir -p {drop_in} && printf '[Service]\\nExecStartPre=+/bin/sleep {seconds}\\n' >{drop_in}/slow.conf")
    host.run(f"systemctl daemon-reload && echo '#' >>/etc/dnsmasq.d/changed.conf && systemctl stop {NAME}-{unit}")
    if unit == "boot":
        host.run(f"install -D /dev/null /var/lib/{NAME}/quick-boot")
    if unit == "late":
        # A process that was killed while it queued queries leaves this marker file.
        host.run(f"cut -d. -f1 /proc/uptime >/run/{NAME}/dnsmasq.handover")
    script = f"""former=$({process})
port=20000
systemctl --no-block start {NAME}-{unit}
until [ "$({process})" != "$former" ] && systemctl --quiet is-active dnsmasq; do
    port=$((port + 1))
    {IN_CONTAINER}dig -b 0.0.0.0#$port +short +time=60 +tries=1 {OUTSIDE} @{ADDRESS} &
    sleep 0.2
done
wait"""
    try:
        assert set(host.output(script, seconds=90).splitlines()) == {OUTSIDE_ADDRESS}
    finally:
        host.run(f"rm {drop_in}/slow.conf && systemctl daemon-reload")
        host.wait_until(f"systemctl show --value --property=SubState {NAME}-{unit} | grep -qxE 'dead|exited'", 60)
