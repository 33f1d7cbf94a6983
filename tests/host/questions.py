"""What the host's scripts and its program may ask of the programs that the tests replace by fakes.

A fake that answered whatever it is asked would let a misspelt option or a new question pass, of which no test says what
a real host answers. So each fake knows its questions: the command line as one text, where `*` stands for any text.
Another question makes the fake exit with 97 and fails the test that asked it.
"""

from pathlib import Path

UNKNOWN_CODE = 97
UNKNOWN = "unknown-questions"

STATES = "--property=Id --property=LoadState --property=ActiveState --property=SubState"
STATES += " --property=ActiveEnterTimestampMonotonic --property=StateChangeTimestampMonotonic"
STATES += " --property=InvocationID --property=NRestarts --property=NeedDaemonReload --property=Job"
JOURNAL = "-q -o cat -n 30 _SYSTEMD_UNIT={unit} + UNIT={unit} _UID=0 + SYSLOG_IDENTIFIER={name} _UID=0"
UNITS = (
    "agent",
    "consul",
    "consul-docker-host-agent",
    "consul-docker-host-backup",
    "consul-docker-host-guard",
    "consul-docker-host-join",
    "dnsmasq",
    "docker",
    "consul-docker-host-registrator",
)
LISTENERS = "sport = :53 or sport = :8500 or sport = :8600"

QUESTIONS: dict[str, tuple[str, ...]] = {
    "chown": ("consul:consul */var/lib/consul-docker-host/consul",),
    "consul": (
        "validate */etc/consul.d",
        "version",
        "validate */etc/consul.d */run/consul-docker-host/flags-*/flags.json",
        "validate */etc/consul.d */run/consul-docker-host/consul.d",
    ),
    "date": (),
    "deb-systemd-helper": (
        "mask consul-docker-host.target",
        "purge consul-docker-host.target",
        "unmask consul-docker-host.target",
    ),
    "dnsmasq": ("--test -7 /etc/dnsmasq.d",),
    "docker": (
        "container inspect *",
        "image inspect *",
        "inspect id",
        "kill --signal HUP consul-docker-host-agent",
        "network ls --filter driver=bridge --format {{.Name}} {{.Internal}}",
        r"ps --format {{.Names}}\t{{.Networks}}\t{{.Ports}}",
        "ps -q",
        "pull --quiet *",
        "tag hashicorp/consul@sha256:* hashicorp/consul:1.22.7",
        "rm -f consul-docker-host-agent",
        "rm -f consul-docker-host-registrator",
        "run --rm --name consul-docker-host-agent *",
        "run --rm --restart no --name consul-docker-host-registrator *",
        "version",
        "volume ls --quiet --filter=label=com.docker.compose.project=*",
    ),
    "podman": (),
    "dockerd": ("--help", "--validate --config-file *"),
    "firewall-cmd": ("--get-zone-of-interface=docker0",),
    "getent": ("ahosts consul.service.consul", "ahosts consul.service.corp.internal"),
    "id": ("-g consul", "-u", "-u consul", "consul"),
    "ip": (
        "-4 -o address show dev dummy0",
        "-4 -o address show dev dummy0 up",
        "-4 -o address show to 169.254.1.1/32",
        "-4 -o address show up",
        "-4 -o route get 172.17.0.2",
        "-4 -o route get 192.0.2.1",
        "-4 -o route show 169.254.169.254",
        "-4 -o route show table all match 169.254.1.1",
        "-4 -o route show table all via 169.254.1.1",
        "-d -o link show",
        "-o -4 route show table all",
        "-o -6 route show",
        "-o -6 route show default",
        "-o address show up",
        "-o address show up to 10.0.0.5",
        "-o address show up to 10.1.2.3",
        "-o link show",
        "-o link show dev dummy0",
        "-o link show type bridge",
        "-o link show type dummy",
        "-o link show type veth",
        "address add 169.254.1.1/32 dev dummy0",
        "address replace 169.254.1.1/32 dev dummy0",
        "link add dev dummy0 index 16777215 type bridge",
        "link add dev dummy0 index 16777215 address 02:00:a9:fe:01:01 type dummy",
        "link add dev dummy0 type bridge",
        "link add dev dummy0 address 02:00:a9:fe:01:01 type dummy",
        "link set dev dummy0 up",
        "link set lo up",
        "link show dev dummy0",
    ),
    **dict.fromkeys(
        ("iptables", "iptables-legacy", "iptables-nft"),
        ("--wait --table nat --list-rules PREROUTING", "--wait --table filter --list-rules FORWARD"),
    ),
    "iptables-save": ("",),
    "journalctl": (
        "-q -o cat -n 400 _SYSTEMD_INVOCATION_ID=*",
        "-q -o cat --since=-*s -n * _SYSTEMD_INVOCATION_ID=*",
        *(f"-q -o cat -n 400 _SYSTEMD_UNIT={name}.service" for name in UNITS),
        *(JOURNAL.format(unit=f"{name}.service", name=name) for name in UNITS),
    ),
    "nft": (
        "-c -f -",
        "-f -",
        "--json list ruleset",
        "-t list table bridge consul_docker_host",
        "list table ip consul_docker_host",
        "list table ip6 consul_docker_host",
        "list tables",
    ),
    "pidof": ("consul",),
    "resolvectl": (
        "default-route dummy0 no",
        "dns",
        "dns dummy0 169.254.1.1",
        "dnsovertls",
        "dnsovertls dummy0",
        "dnsovertls dummy0 no",
        "dnssec",
        "dnssec dummy0",
        "dnssec dummy0 no",
        "domain",
        "domain dummy0",
        "domain dummy0 ~consul",
        "domain dummy0 ~consul ~site.example",
        "revert dummy0",
        "revert lo",
    ),
    "sleep": tuple(str(2**power) for power in range(7)),
    "ss": (
        f"-Hlntup --cgroup {LISTENERS}",
        "-Hlntup --cgroup sport = :53",
        "-Hlntup sport = :53",
        "-Hlnt sport = :8500 or sport = :8600",
        "-Hlun",
        "-Hlun sport = :53",
    ),
    "systemctl": (
        "--no-block reload NetworkManager.service",
        "--no-block reload consul.service",
        "--no-block reload systemd-resolved.service",
        *(f"--no-block start consul-docker-host-{name}.service" for name in ("held", "late", "restart")),
        "--no-block start consul-docker-host.target",
        "--no-block restart *.service",
        "--no-block try-restart *.service",
        "--quiet is-active *.service",
        "--version",
        "--quiet is-enabled consul-docker-host.target",
        "--quiet is-enabled *.service",
        "cat *.service",
        "daemon-reload",
        "disable --now dnsmasq.service",
        "is-active *.service",
        "is-system-running",
        "kill --kill-who=main --signal=HUP dnsmasq.service",
        "list-units --all --plain --no-legend consul-docker-host[*] registrator.service",
        "list-units --type=service --state=active --no-legend --plain",
        "reset-failed consul-docker-host[*]",
        "set-environment CONSUL_HTTP_ADDR=169.254.1.1:8500 CONSUL_RPC_ADDR=169.254.1.1:8400",
        "reset-failed consul.service",
        "show -p ExecStart registrator.service",
        "show -p ActiveState consul-docker-host-restart.service",
        "show -p Job consul-docker-host-restart.service",
        "show -p Job dnsmasq.service",
        "show -p LoadState docker.service snap.docker.dockerd.service",
        "show -p MainPID dnsmasq.service",
        "show-environment",
        "show --property=Job --value *.service",
        f"show {STATES} *.service",
        f"show {STATES} *.timer",
        "stop dnsmasq.service",
        "try-restart dnsmasq.service",
        "try-restart systemd-resolved.service",
    ),
    "useradd": ("--system --user-group --home-dir * --no-create-home --shell /usr/sbin/nologin consul",),
    "userdel": ("consul",),
}


def quoted(question: str) -> str:
    """Return a question as a pattern of the shell's `case`; ``[*]`` is the character itself; empty: no argument."""
    if not question:
        return "''"
    texts = (f"'{text}'" if text else "" for text in question.replace("[*]", "\0").split("*"))
    return "*".join(texts).replace("\0", "*")


def fake_program(name: str, body: str) -> str:
    """Return the text of a fake that writes down its arguments, one call a line, and refuses unknown questions."""
    known = "|".join(quoted(question) for question in QUESTIONS[name])
    refusal = f"""echo "{name} $*" >>"${{0%/*}}/{UNKNOWN}"; exit {UNKNOWN_CODE}"""
    return f'#!/bin/sh\necho "$@" >>"$0.calls"\ncase "$*" in {known}) ;; *) {refusal} ;; esac\n{body}\n'


def unknown_questions(fakes: Path) -> list[str]:
    """Return what the fakes of a directory were asked and did not know, each with the fake's name."""
    record = fakes / UNKNOWN
    return record.read_text().splitlines() if record.exists() else []
