"""The generator lets Consul read our directories as well, whoever wrote its unit, and changes nothing else of it."""

import re
import shlex
from pathlib import Path

import pytest

from tests.host.conftest import FakeHost

GENERATOR = "usr/lib/systemd/system-generators/consul-docker-host"
BELOW, ABOVE = (f"-config-dir=/run/consul-docker-host/{name}" for name in ("base.d", "consul.d"))
ADDED = "normal/consul.service.d/zz-consul-docker-host.conf"
OURS = "early/consul.service.d/50-consul-docker-host.conf"
SANDBOX = "early/consul.service.d/51-consul-docker-host-sandbox.conf"
DNSMASQ = "normal/consul-docker-host.target.wants/dnsmasq.service"
VENDOR = "usr/lib/systemd/system/consul.service"
# What starts a program of root's in Consul's unit, whose variables are Consul's.
CLEAN = "/usr/bin/env -i PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
AWAY = "usr/lib/systemd/system/consul.service.d/52-consul-docker-host-away.conf"
OWN = "etc/systemd/system/consul.service"
EXISTING = "var/lib/consul-docker-host/living-consul"

PACKAGED = """[Unit]
Description="HashiCorp Consul - A service mesh solution"
ConditionFileNotEmpty=/etc/consul.d/consul.hcl

[Service]
EnvironmentFile=-/etc/consul.d/consul.env
User=consul
ExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d/
ExecReload=/bin/kill --signal HUP $MAINPID

[Install]
WantedBy=multi-user.target
"""
# The command as its unit has it, and as it becomes: two arguments are added, and nothing else changes.
PLAIN = "/usr/bin/consul agent -config-dir=/etc/consul.d/"
COMMANDS = {
    PLAIN: f"/usr/bin/consul agent {BELOW} -config-dir=/etc/consul.d/ {ABOVE}",
    "/usr/local/bin/consul agent -config-file=/etc/consul/config.json -config-dir=/etc/consul/more": (
        f"/usr/local/bin/consul agent {BELOW} -config-file=/etc/consul/config.json -config-dir=/etc/consul/more {ABOVE}"
    ),
    "/opt/consul/bin/consul agent -config-dir /opt/consul/config -data-dir /opt/consul/data": (
        f"/opt/consul/bin/consul agent {BELOW} -config-dir /opt/consul/config -data-dir /opt/consul/data {ABOVE}"
    ),
    "/usr/bin/env GOMAXPROCS=2 consul agent -server": f"/usr/bin/env GOMAXPROCS=2 consul agent {BELOW} -server {ABOVE}",
    "-/usr/bin/consul agent $OPTIONS": f"-/usr/bin/consul agent {BELOW} $OPTIONS {ABOVE}",
    "/opt/consul/1.22.7/consul agent -node='a b' -datacenter=%H": (
        f"/opt/consul/1.22.7/consul agent {BELOW} -node='a b' -datacenter=%H {ABOVE}"
    ),
    "/usr/bin/consul agent": f"/usr/bin/consul agent {BELOW} {ABOVE}",
    r"/usr/bin/consul agent -bind '{{ GetAllInterfaces | include \"name\" \"^en\\\\d\" }}'": (
        rf"/usr/bin/consul agent {BELOW} -bind '{{{{ GetAllInterfaces | include \"name\" \"^en\\\\d\" }}}}' {ABOVE}"
    ),
}
NOT_UNDERSTOOD = [
    "/bin/sh -c 'exec consul agent -config-dir=/etc/consul.d'",
    "/opt/consul/bin/run-consul --server",
    "/usr/bin/docker run --name consul consul agent",
    "/usr/bin/consul-template -config=/etc/agent",
    "/usr/bin/consul version",
    "/usr/bin/nomad agent -config /etc/nomad.d",
]


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    for name in ("normal", "early", "late"):
        (tmp_path / "generated" / name).mkdir(parents=True)
    return tmp_path / "generated"


def generate(host: FakeHost, folder: Path) -> dict[str, str]:
    """Run the generator as systemd does; return what it made, with the target of a link as its text."""
    host.call(GENERATOR, *(str(folder / name) for name in ("normal", "early", "late")))
    made = (path for path in folder.rglob("*") if path.is_symlink() or path.is_file())
    return {
        str(path.relative_to(folder)): str(path.readlink()) if path.is_symlink() else path.read_text() for path in made
    }


def command_in(text: str) -> str:
    """Return the only command of the drop-in, which first resets the former one."""
    former, command = (line.removeprefix("ExecStart=") for line in text.splitlines() if line.startswith("ExecStart="))
    assert former == ""
    return command


def unit(command: str) -> str:
    return f"[Unit]\nDescription=own\n[Service]\nUser=consul\nExecStart={command}\n"


@pytest.mark.parametrize(("before", "after"), COMMANDS.items())
def test_the_command_keeps_every_word(host: FakeHost, folder: Path, before: str, after: str) -> None:
    host.write(OWN, unit(before))
    assert command_in(generate(host, folder)[ADDED]) == after


@pytest.mark.parametrize("command", NOT_UNDERSTOOD)
def test_a_command_that_does_not_start_the_agent_itself_is_not_changed(
    host: FakeHost, folder: Path, command: str
) -> None:
    host.write(OWN, unit(command))
    made = generate(host, folder)
    assert ADDED not in made
    assert made[OURS] == "/dev/null"


def test_the_package_s_own_unit_gets_our_other_settings_too(host: FakeHost, folder: Path) -> None:
    host.write(VENDOR, PACKAGED)
    made = generate(host, folder)
    assert set(made) == {ADDED, DNSMASQ}
    assert f"ExecStartPre=+{CLEAN} /usr/lib/consul-docker-host/render consul" in made[ADDED].splitlines()


def test_no_program_of_roots_gets_the_variables_of_consuls_unit(host: FakeHost, folder: Path) -> None:
    host.write(VENDOR, PACKAGED)
    lines = [*generate(host, folder)[ADDED].splitlines(), *host.read(AWAY).splitlines()]
    unset = {word for line in lines if line.startswith("Unset") for word in line.partition("=")[2].split()}
    assert unset >= {"LD_PRELOAD", "LD_LIBRARY_PATH", "LD_AUDIT", "LD_DEBUG_OUTPUT", "GLIBC_TUNABLES"}
    of_root = [line.partition("+")[2] for line in lines if re.match(r"Exec\w+=-?\+", line)]
    assert len(of_root) == 3
    assert [line for line in of_root if not line.startswith("/usr/bin/env -i ")] == []


def test_a_consul_that_ran_before_keeps_its_unit(host: FakeHost, folder: Path) -> None:
    """Its type, restarts and sandbox are its own, and it starts even if our rendering fails."""
    host.write(VENDOR, PACKAGED)
    host.write(EXISTING, "")
    made = generate(host, folder)
    assert made.keys() == {ADDED, OURS, SANDBOX, DNSMASQ}
    assert made[OURS] == made[SANDBOX] == "/dev/null"
    assert f"ExecStartPre=-+{CLEAN} /usr/lib/consul-docker-host/render consul" in made[ADDED].splitlines()


def test_a_drop_in_of_the_administrator_with_a_command_wins(host: FakeHost, folder: Path) -> None:
    host.write(VENDOR, PACKAGED)
    host.write(
        "etc/systemd/system/consul.service.d/10-first.conf", "[Service]\nExecStart=\nExecStart=/a/consul agent\n"
    )
    text = "[Service]\n# ExecStart=/c/consul agent\nExecStart=\nExecStart=/b/consul agent \\\n  -server\n"
    host.write("etc/systemd/system/consul.service.d/override.conf", text)
    made = generate(host, folder)
    assert shlex.split(command_in(made[ADDED])) == ["/b/consul", "agent", BELOW, "-server", ABOVE]
    assert made[OURS] == "/dev/null"


def test_a_drop_in_overrides_one_of_the_same_name_of_the_vendor(host: FakeHost, folder: Path) -> None:
    host.write(VENDOR, PACKAGED)
    host.write(
        "usr/lib/systemd/system/consul.service.d/20-x.conf", "[Service]\nExecStart=\nExecStart=/v/consul agent\n"
    )
    host.write("etc/systemd/system/consul.service.d/20-x.conf", "[Service]\nLimitNOFILE=1\n")
    assert command_in(generate(host, folder)[ADDED]) == COMMANDS[PLAIN]


def test_windows_line_ends_and_spaces_around_the_key_are_read(host: FakeHost, folder: Path) -> None:
    host.write(OWN, "[Service]\r\n ExecStart = /usr/bin/consul agent \r\n")
    assert command_in(generate(host, folder)[ADDED]) == f"/usr/bin/consul agent {BELOW} {ABOVE}"


def test_comments_within_a_command_are_left_out(host: FakeHost, folder: Path) -> None:
    lines = [
        "/b/consul agent \\",
        "  -server \\",
        "  # where it listens \\",
        "; and this",
        "  -client=0.0.0.0",
        "Restart=always",
    ]
    host.write(OWN, "[Service]\nExecStart=" + "\n".join(lines) + "\n")
    assert (
        command_in(generate(host, folder)[ADDED]).split()
        == f"/b/consul agent {BELOW} -server -client=0.0.0.0 {ABOVE}".split()
    )


def test_several_commands_are_not_changed(host: FakeHost, folder: Path) -> None:
    host.write(OWN, "[Service]\nType=oneshot\nExecStart=/usr/bin/consul agent\nExecStart=/usr/bin/consul agent -x\n")
    assert ADDED not in generate(host, folder)


def test_a_masked_unit_is_not_changed(host: FakeHost, folder: Path) -> None:
    host.write(VENDOR, PACKAGED)
    path = host.root / OWN
    path.parent.mkdir(parents=True, exist_ok=True)
    path.symlink_to("/dev/null")
    assert ADDED not in generate(host, folder)


def test_without_consul_its_unit_is_not_changed(host: FakeHost, folder: Path) -> None:
    assert set(generate(host, folder)) == {DNSMASQ}


def test_a_dhcp_server_that_was_switched_off_is_not_started(host: FakeHost, folder: Path) -> None:
    host.write("var/lib/consul-docker-host/dnsmasq-off", "")
    assert generate(host, folder) == {}


def test_a_package_that_is_being_removed_adds_nothing(host: FakeHost, folder: Path) -> None:
    host.write(VENDOR, PACKAGED)
    host.write("run/consul-docker-host/removed", "")
    assert ADDED not in generate(host, folder)


FIREWALL = "normal/consul-docker-host-guard.service.d/firewalls.conf"
EARLY = "[Unit]\nWants=network-pre.target\nBefore=network-pre.target shutdown.target\nDefaultDependencies=no\n"
LATE = "[Unit]\nAfter=network-online.target nss-lookup.target\n"


def test_the_guard_waits_for_a_firewall_that_starts_before_the_network(host: FakeHost, folder: Path) -> None:
    """They flush all rules when they start."""
    host.write("usr/lib/systemd/system/nftables.service", EARLY)
    host.write("usr/lib/systemd/system/firewalld.service", EARLY)
    assert generate(host, folder)[FIREWALL] == "[Unit]\nAfter=nftables.service firewalld.service\n"


def test_the_guard_does_not_wait_for_a_firewall_that_may_itself_wait_for_dnsmasq(host: FakeHost, folder: Path) -> None:
    """At each boot the cycle would be broken, perhaps by leaving out the firewall."""
    host.write("usr/lib/systemd/system/nftables.service", EARLY)
    host.write("etc/systemd/system/nftables.service", LATE)
    assert FIREWALL not in generate(host, folder)


@pytest.mark.parametrize(
    ("files", "is_left_alone"),
    [
        ((), False),
        (("var/lib/{}/dnsmasq-everywhere",), True),
        (("var/lib/{}/dnsmasq-everywhere", "var/lib/{}/rendered/dnsmasq.env"), False),
        (("var/lib/{}/dnsmasq-everywhere", "run/{}/dnsmasq.env"), False),
    ],
)
def test_an_existing_dnsmasq_keeps_its_command_until_ours_is_rendered(host, folder, files, is_left_alone):
    for name in files:
        host.write(name.format("consul-docker-host"), "text")
    assert ("early/dnsmasq.service.d/50-consul-docker-host.conf" in generate(host, folder)) is is_left_alone


def test_an_unconfigured_dnsmasq_never_starts_with_its_own_command(host, folder):
    host.write("var/lib/consul-docker-host/dnsmasq-everywhere", "unconfigured\n")
    assert "early/dnsmasq.service.d/50-consul-docker-host.conf" not in generate(host, folder)
