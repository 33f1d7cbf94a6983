"""Faults of Consul, its API and DNS, and the registrar, each with the remedy that `check` prints."""

from tests.install.advice_kit import (
    AGENT,
    DAEMON,
    OWN,
    RUN,
    SETTINGS,
    THEN,
    UNITS,
    Fault,
    consul_with,
    drop_in,
    restore,
)
from tests.support.packages import ADDRESS, NAME

FILE = "/etc/consul.d/own.hcl"
RESTART = "systemctl reset-failed consul; systemctl restart consul"
NO_FILE = f"rm -f {FILE}; {RESTART}; {NAME} apply"
STRANGER = f"systemd-run --unit stranger --uid nobody python3 -m http.server --bind {ADDRESS} --directory /mnt 8500"
SOCKET = 'addresses { http = "unix:///opt/consul/http.sock" }\nunix_sockets { mode = "600" }'
SECOND_DNSMASQ = f"systemd-run --unit second dnsmasq -k -x /run/second.pid -C /dev/null -z -a {ADDRESS}"


def certificate(days):
    """Return the command for a CA of a year ago that ends in so many days."""
    dates = [f"$(date -u -d '{each} days' +%Y%m%d%H%M%SZ)" for each in (-365, days)]
    return (
        "openssl req -x509 -newkey ed25519 -nodes -keyout /dev/null -subj /CN=own -out /etc/consul.d/own.pem"
        f" -not_before {dates[0]} -not_after {dates[1]} && chmod 644 /etc/consul.d/own.pem"
    )


def of_consul(item, text, lines, before="true", **others):
    """Return a fault that lines in Consul's files cause."""
    others = {"command": THEN, "undo": NO_FILE, **others}
    return Fault(item=item, text=text, damage=f"{before}; echo '{lines}' >{FILE}; {RESTART}", **others)


def blocked(line, command, by_hand="true", **others):
    """Return the fault of a line in Consul's unit."""
    return Fault(
        item="consul",
        text=f"runs consul {command}, which the agent blocks",
        damage=f"{drop_in('consul', 'own', f'{line}=-/usr/bin/consul {command}')}; systemctl daemon-reload",
        by_hand=f"rm {UNITS}/consul.service.d/own.conf; {by_hand}",
        command=THEN,
        **others,
    )


CA = 'tls { defaults { ca_file = "/etc/consul.d/own.pem" } }'
FAULTS = {
    "a stranger in Consul's place": Fault(
        item="api",
        text="in Consul's place",
        damage=f"systemctl stop consul; {STRANGER}",
        by_hand="systemctl stop stranger",
        command=r"; then (.+)",
        undo="systemctl stop stranger; systemctl start consul",
    ),
    "plain HTTP after the API was made private": Fault(
        item="api",
        text="still serves plain HTTP",
        damage=f"echo '{SOCKET}' >{FILE}",
        command=r"settings: (.+)",
        by_hand=f"{NAME} apply",
        undo=NO_FILE,
    ),
    "a certificate that expires": of_consul(
        "certificates", "expires in", CA, certificate(10), by_hand=certificate(100)
    ),
    "a certificate that has expired": of_consul(
        "certificates", "expired on", CA, certificate(-1), by_hand=certificate(100)
    ),
    "queries that loop": of_consul(
        "dns",
        "queries loop",
        f'recursors = ["{ADDRESS}"]',
        f"echo server={ADDRESS}#8600 >{OWN}; systemctl restart dnsmasq",
        by_hand=f"""echo 'recursors = ["127.0.0.2"]' >{FILE}""",
        undo=f"rm {OWN}; systemctl restart dnsmasq; {NO_FILE}",
    ),
    "Consul's DNS is off": of_consul(
        "dns",
        "is off",
        "ports { dns = -1 }",
        by_hand=f"""echo 'ports {{ dns = 8600 }}\naddresses {{ dns = "127.0.0.1" }}' >{FILE}""",
    ),
    "consul leave in the unit": blocked("ExecStop", "leave", f"echo 'leave_on_terminate = true' >{FILE}", undo=NO_FILE),
    "consul join in the unit": blocked("ExecStartPost", "join"),
    "a flag of Consul that is removed by hand": Fault(
        item="settings",
        text="NODE_NAME= has no effect",
        damage=f"{consul_with('override', f'{AGENT} -node=another')}; systemctl daemon-reload;"
        f" echo NODE_NAME=advised >>{SETTINGS}",
        by_hand=consul_with("override", AGENT),
        command=THEN,
        undo=f"{restore('consul')}; {NAME} unset NODE_NAME",
    ),
    "a script that starts Consul": Fault(
        item="settings",
        text="no effect on Consul",
        damage=f"printf '#!/bin/sh\\nexec {AGENT}\\n' >/usr/local/bin/start; chmod +x /usr/local/bin/start;"
        f" {consul_with('override', '/usr/local/bin/start')}; systemctl daemon-reload;"
        f" echo NODE_NAME=advised >>{SETTINGS}",
        by_hand=f"printf 'server = true\\nbootstrap_expect = 1\\n' >{FILE}",
        command=THEN,
        undo=f"{restore('consul')}; {NAME} set ROLE=server BOOTSTRAP_EXPECT=1 OPEN_GOSSIP=yes; {NO_FILE}",
    ),
    "a drained host": Fault(item="maintenance", text="drained", damage=f"{NAME} drain --yes", command=r"done: (.+)"),
    "services of a Docker that has ended": Fault(
        item="registrator",
        text="still in DNS",
        damage=f"{RUN} -p 80 app; sleep 2;"
        f" systemctl stop {NAME}-registrator; {drop_in('docker', 'zzz', 'ExecStop=', 'ExecStopPost=')};"
        " systemctl daemon-reload; systemctl stop docker.socket docker",
        command=r"^(.+)",
        well_after=f"rm {UNITS}/docker.service.d/zzz.conf; systemctl daemon-reload; ! curl -s"
        f" {ADDRESS}:8500/v1/agent/services | grep web && systemctl start docker {NAME}-registrator",
        undo="docker rm --force web",
    ),
    "another registrar that has ended": Fault(
        item="registrator",
        text="has ended since",
        damage=f"echo registrator >/var/lib/{NAME}/other-registrar; systemctl restart {NAME}-registrator",
    ),
    "a daemon.json that Docker has not read": Fault(
        item="docker", text="would fail to restart", damage=f"echo , >{DAEMON}", by_hand=f"rm {DAEMON}", command=""
    ),
    "a second dnsmasq": Fault(
        item="dnsmasq",
        text="second.service listens there",
        damage=f"systemctl stop dnsmasq; {SECOND_DNSMASQ}; sleep 1; systemctl start dnsmasq",
        by_hand=f"systemctl stop second; {SECOND_DNSMASQ.replace(ADDRESS, '127.0.0.2')}",
        command="",
        undo="systemctl stop second",
    ),
    "a socket unit at port 53": Fault(
        item="dnsmasq",
        text="is held by systemd",
        damage=f"systemctl stop dnsmasq; systemd-run --unit own --socket-property ListenDatagram={ADDRESS}:53"
        " --socket-property TriggerLimitIntervalSec=0 --property ConditionPathExists=/absent true;"
        " systemctl start dnsmasq",
        by_hand="systemctl list-sockets | grep own.socket && systemctl stop own.socket",
        command="",
    ),
}
