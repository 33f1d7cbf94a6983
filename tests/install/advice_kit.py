"""Break a host, and do what `check` prints. Of a command in that text, only the placeholders are filled in."""

import json
import re
from contextlib import contextmanager
from dataclasses import dataclass

import pytest

from tests.support.containers import application
from tests.support.packages import ADDRESS, NAME, wait_for_consul

SECONDS = 20
SETTINGS = f"/etc/default/{NAME}"
OWN = "/etc/dnsmasq.d/own.conf"
UNITS = "/etc/systemd/system"
DAEMON = "/etc/docker/daemon.json"
# It exists only on an interface of the host that leads nowhere.
PUBLIC = "198.51.101.7"
WATCH = f"{NAME}-watch"
RUN = "docker run --detach --stop-timeout 0 --name web"
# Docker's unit allows three starts in a minute.
RESTART_DOCKER = "systemctl reset-failed docker; systemctl restart docker"
# The parts of a remedy that are commands.
FIRST, THEN, OTHER = r"^(.+?)(?:; | \(|$)", r"then: (.+?)(?:; | \(|$)", r"; or: (.+)"
ADD_LINK = "ip link add other0 type veth peer name other1 && ip link set other0 up && ip link set other1 up"
ADD_PUBLIC = f"{ADD_LINK} && ip address add {PUBLIC}/32 dev other0"
NO_LINK = "ip link delete other0"
UNBIND = f"docker rm --force web; {NO_LINK}; {NAME} docker-bind off; rm -f {DAEMON}; {RESTART_DOCKER}"
AGENT = "/usr/bin/consul agent -config-dir=/etc/consul.d/"
LISTENER = f"""python3 -c 'import socket, time; s = socket.socket(type=2); s.bind(("{ADDRESS}", 53)); time.sleep(99)'"""


@dataclass(frozen=True, slots=True, kw_only=True)
class Fault:
    """What breaks the host, the item and text that name it, and how its remedy is followed.

    ``by_hand`` does what the remedy says in words; ``command`` finds the command in it, and ``fill`` has the values of
    its placeholders. Without a command the host must recover by itself. ``well_after`` ends what is broken
    besides, and ``undo`` tidies up for the next test. Text or remedy must also have each of ``mentions``.
    """

    item: str
    text: str
    damage: str
    by_hand: str = ""
    command: str = FIRST
    fill: tuple[tuple[str, str], ...] = ()
    well_after: str = ""
    undo: str = ""
    mentions: tuple[str, ...] = ()


def drop_in(unit, name, *lines):
    text = "\\n".join(("[Service]", *lines))
    return f"mkdir -p {UNITS}/{unit}.service.d && printf '{text}\\n' >{UNITS}/{unit}.service.d/{name}.conf"


def consul_with(name, command):
    """With the type of HashiCorp's unit, systemd would wait for a single server to join others."""
    return drop_in("consul", name, "Type=exec", "ExecStart=", f"ExecStart={command}")


def restore(unit):
    return f"rm -r {UNITS}/{unit}.service.d; systemctl daemon-reload; systemctl restart {unit}"


def of_dnsmasq(item, text, line, **others):
    """Return a fault that a line in dnsmasq's files causes."""
    others = {"by_hand": f"rm {OWN}", "command": THEN, "undo": f"rm -f {OWN}; {NAME} apply", **others}
    # The host's resolver changes at the next boot or `apply`.
    damage = f"echo '{line}' >{OWN}; systemctl restart dnsmasq" + f"; {NAME} apply" * (item == "resolver")
    return Fault(item=item, text=text, damage=damage, **others)


def without(program):
    return f"mv {program} /root/away", f"mv /root/away {program}"


@contextmanager
def advised_host(lab, upstream, installer):
    """Give a cluster of one with Docker."""
    image = application.settled_with(lab, "docker", installer)
    with lab.host(image, name="advised", resolv_conf=upstream.resolv_conf) as made:
        wait_for_consul(made)
        application.load_application(made)
        made.run([NAME, "set", "DRAIN_SECONDS=0"])
        yield made


def faults(host):
    report = json.loads(host.run([NAME, "check", "--json"], check=False).stdout)
    return [line for line in report["links"] if line["state"] != "ok"]


def wait_for(host, ask, is_met, seconds=SECONDS):
    """Return an answer as soon as it meets a condition; a failure shows the last one."""
    answers = []
    try:
        host.wait_until(lambda: answers.append(ask(host)) or is_met(answers[-1]), seconds)
    except AssertionError:
        pytest.fail(f"last: {answers[-1]}", pytrace=False)
    return answers[-1]


def wait_until_well(host, seconds=SECONDS):
    wait_for(host, faults, lambda lines: not lines, seconds)


def command_in(text, pattern, *fill):
    found = re.search(pattern, text, re.MULTILINE)
    assert found, text
    return filled(found[1], fill)


def filled(command, values):
    for placeholder, value in values:
        command = command.replace(placeholder, value)
    return command


def follow(host, upstream, fault, *, known=(), seconds=SECONDS):
    """Break the host and repair it; ``known`` has the values of further placeholders, also of the damage."""

    def named(lines):
        return [line for line in lines if line["name"] == fault.item and fault.text in line["text"]]

    try:
        host.run(filled(fault.damage, known), check=False, seconds=120)
        line = named(wait_for(host, faults, named, seconds))[0]
        remedy = line["remedy"]
        print(remedy)
        assert [each for each in fault.mentions if each not in f"{line['text']} {remedy}"] == []
        host.run(fault.by_hand.replace("PATH", "".join(re.findall(r"/[\w./-]+\w", remedy)[:1])))
        if fault.command:
            values = (*fault.fill, *known, ("=UPSTREAM", f"={upstream.address}"))
            host.run(command_in(remedy, fault.command, *values), seconds=120)
        host.run(fault.well_after)
        wait_until_well(host, seconds)
    finally:
        host.run(fault.undo, seconds=120)
