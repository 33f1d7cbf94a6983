"""A local user without rights holds up none of root's commands, and reads nothing that is compared with a secret."""

import fcntl
import os
import stat
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from consul_docker_host.testbed.speed import scaled
from host_program.system import files
from tests.host.conftest import COMMAND, SCRIPTS, FakeHost, needs_root
from tests.host.inplace import run_consul, run_in_place
from tests.host.shell.test_maintainer_scripts import CHROOT, function

RUN = "run/consul-docker-host"
PRIVATE = "Zm9yZ2VkLXNlY3JldA"
GENERATOR = "usr/lib/systemd/system-generators/consul-docker-host"


def mode(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


@contextmanager
def held(*paths: Path) -> Iterator[None]:
    """Hold the locks of files that a former version of the package left readable for everybody."""
    with ExitStack() as stack:
        for path in paths:
            path.parent.mkdir(parents=True, exist_ok=True)
            handle = stack.enter_context(path.open("w"))
            path.chmod(0o644)
            fcntl.flock(handle, fcntl.LOCK_EX)
        yield


def test_no_other_user_can_open_a_lock_or_read_a_checksum_of_a_secret(host: FakeHost) -> None:
    host.script("render", "consul")
    host.script("dnsmasq")
    host.call(COMMAND, "registrator-token")
    modes = {path.name: mode(path) for path in (host.root / RUN).iterdir() if path.suffix in {".lock", ".started"}}
    names = ("consul", "consul-ours", "consul-reload", "consul-settings", "dnsmasq", "registrator")
    started = (f"{name}.started" for name in names)
    assert modes == dict.fromkeys(("dnsmasq.lock", "render.lock", *started), 0o600)


def test_a_held_lock_ends_no_command_and_is_closed_to_others(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Files of a former version are open to everybody, so another user may hold their locks already."""
    monkeypatch.setattr(files, "LOCK_SECONDS", 0.1)
    with held(tmp_path / "lock"), files.locked(str(tmp_path / "lock")):
        assert mode(tmp_path / "lock") == 0o600


def test_a_secret_in_retry_join_is_in_no_list_of_processes(host: FakeHost) -> None:
    """Everybody reads the arguments of every process; auto-join has the cloud's keys in its text."""
    calls = [
        host.replace(name, "exit 0") for name in ("ip", "sed", "awk", "cat", "systemctl", "ps", "consul", "getent")
    ]
    auto_join = f"provider=aws tag_key=consul secret_access_key={PRIVATE}"
    host.configure(f'RETRY_JOIN="{auto_join}"\nHOST_IP=10.0.0.5\n')
    host.script("render", "consul", "--render")
    assert PRIVATE in host.run(f". {SCRIPTS}/shell/base.sh; load_config; echo $RETRY_JOIN").stdout
    assert PRIVATE not in "".join(path.read_text() for path in calls if path.exists())


def trap(folder: Path, name: str, kind: str) -> None:
    """Put something in place of a file that a reader would never finish."""
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / name
    path.unlink(missing_ok=True)
    if kind == "pipe":
        os.mkfifo(path)
    elif kind == "device":
        path.symlink_to("/dev/zero")
    else:
        with path.open("wb") as file:
            file.write(b"x" * 4096)
            file.truncate(200 << 30)


DIRECTORIES = {
    "etc/consul.d": ("trap.hcl", "trap.json"),
    "etc/dnsmasq.d": ("trap.conf",),
    "etc/docker": ("daemon.json",),
    "etc/cni/net.d": ("trap.conflist",),
    "etc/containers/networks": ("trap.json",),
    "etc/nomad.d": ("trap.hcl",),
    "etc/default": ("lxc-net",),
    "etc/systemd/system/consul.service.d": ("trap.conf",),
    "etc/systemd/system/dnsmasq.service.d": ("trap.conf",),
    "etc/systemd/system": ("trap.service",),
    "etc": ("hosts", "environment"),
}
BRIDGES = r"printf '%s\n' '7: apps: <UP> \ link/ether \ bridge' '8: v1@if2: <UP> master apps \ link-netnsid 0 \ veth'"


@pytest.mark.parametrize("kind", ["pipe", "device", "huge"])
def test_no_file_that_never_ends_ends_a_command(host: FakeHost, kind: str) -> None:
    for directory, names in DIRECTORIES.items():
        for name in names:
            # Lists of names may be large.
            if kind != "huge" or directory not in {"etc", "etc/dnsmasq.d"}:
                trap(host.root / directory, name, kind)
    for name in ("systemctl", "resolvectl", "docker"):
        host.replace(name, "exit 1")
    host.replace("ip", f"case $* in -d*) {BRIDGES} ;; esac")
    host.replace("nft", "exit 0")
    for name in ("normal", "early", "late"):
        (host.root / name).mkdir()
    commands = (
        f"{GENERATOR} normal early late",
        f"{SCRIPTS}/render consul --render",
        f"{SCRIPTS}/guard rules",
        f"{SCRIPTS}/guard blocked",
        f"{SCRIPTS}/dnsmasq --now",
        f"{SCRIPTS}/environment check",
        f"{SCRIPTS}/environment apply",
        f"{SCRIPTS}/render consul",
        f"{SCRIPTS}/dnsmasq",
        "usr/bin/consul-docker-host plan",
        "usr/bin/consul-docker-host config",
    )
    # A program that hangs is killed together with all that it has started.
    hung = [
        command
        for command in commands
        if host.run(f"timeout -k 1 {scaled(5):.0f} {command}", check=False).returncode in {124, 137}
    ]
    assert hung == []
    assert host.script("guard", "rules").stdout.endswith("}\n")


def test_a_pipe_that_takes_a_files_place_meanwhile_does_not_stop_the_generator(host: FakeHost) -> None:
    """Consul's user owns the directory, sees each look at a file there (inotify), and may exchange it before the next.

    systemd would drop what all generators have made.
    """
    trapped = host.write("etc/consul.d/site.hcl", "server = true\n")
    (host.root / "normal").mkdir()
    exchange = f"case $* in *site.hcl*) rm -f {trapped}; mkfifo {trapped} ;; esac"
    host.replace("grep", f'{exchange}\nexec /bin/grep "$@"')
    host.replace("ip", "exit 0")
    host.run(f"sed -i 's/timeout 10 /timeout 1 /' {GENERATOR}")
    done = host.run(f"timeout -k 1 {scaled(8):.0f} {GENERATOR} normal normal normal", check=False)
    assert done.returncode not in {124, 137}
    assert trapped.is_fifo()


@pytest.mark.needs("root")
def test_a_unit_in_a_namespace_of_its_own_holds_up_nothing(host: FakeHost) -> None:
    """Run as on a real machine: without the prefix for tests."""
    os.mkfifo(host.write("etc/consul.d/x", "").with_name("pipe.hcl"))
    run_in_place(host, "mkdir /run/n /run/e /run/l && timeout 5 /" + GENERATOR + " /run/n /run/e /run/l")


@needs_root
@pytest.mark.parametrize("owner", [4242, 0], ids=["another user's", "root's"])
def test_a_file_is_replaced_only_where_others_put_no_link_beside_it(host: FakeHost, owner: int) -> None:
    """systemd-resolved's file is in a directory of its own user, who foresees the name of a temporary file there."""
    host.replace("systemctl", "exit 1")
    marked = "nameserver 10.0.0.1\nnameserver 192.0.2.1 # consul-docker-host\n"
    folder = host.write("run/systemd/resolve/stub-resolv.conf", marked).parent
    victim = host.write("etc/shadow", "of root\n")
    os.chown(folder, owner, owner)
    (host.root / "etc/resolv.conf").unlink(missing_ok=True)
    (host.root / "etc/resolv.conf").symlink_to("../run/systemd/resolve/stub-resolv.conf")
    if owner:
        host.replace("cp", f'ln -s {victim} "$3"; exec /bin/cp "$@"')

    done = host.script("resolver", "undo", code=None)

    assert victim.read_text() == "of root\n"
    assert ("others can write" in done.stderr, "192.0.2.1" in (folder / "stub-resolv.conf").read_text()) == (
        (True, True) if owner else (False, False)
    )


PORTS = "/proc/sys/net/ipv4/ip_local"


@needs_root
@pytest.mark.parametrize(("lowest", "reserved"), [(1024, "8300-8302,8500,8600,9999"), (32768, "9999")])
def test_no_connection_gets_a_port_of_consul_by_chance(host: FakeHost, lowest: int, reserved: str) -> None:
    """Busy hosts have a wider range of ports for connections, and Consul does not start while one has its port."""
    host.fake("systemctl", "case $1 in is-active) echo active ;; esac")
    run_consul(host)
    set_range = f"echo {lowest} 65535 >{PORTS}_port_range; echo 9999 >{PORTS}_reserved_ports"
    render = "/usr/lib/consul-docker-host/render consul >/dev/null 2>&1"
    done = run_in_place(host, f"{set_range}; {render}; cat {PORTS}_reserved_ports")
    assert done.stdout == f"{reserved}\n"


PROGRAM = """
import sys
sys.path.insert(0, sys.argv[1])
from host_program.consul.secret_files import read_token
from host_program.settings import load_host
print(repr(read_token(load_host(sys.argv[2]), "AGENT_TOKEN_FILE")))
"""


@pytest.mark.parametrize("kind", ["pipe", "device"])
def test_a_token_is_read_from_a_file_alone(host: FakeHost, kind: str) -> None:
    host.configure("AGENT_TOKEN_FILE=/etc/consul.d/agent.token\n")
    program = ["timeout", "-k", "1", f"{scaled(5):.0f}", sys.executable, "-B", "-c", PROGRAM]
    program += [str(host.root / SCRIPTS), str(host.root)]
    host.write("etc/consul.d/agent.token", " a-token\r\n")
    assert host.run(program).stdout == "'a-token'\n"
    trap(host.root / "etc/consul.d", "agent.token", kind)
    assert host.run(program).stdout == "''\n"


@needs_root
def test_consuls_files_are_validated_where_a_unit_cannot_become_its_user(host: FakeHost) -> None:
    """The unit that applies the package after an installation has no right to change its user."""
    host.fake("systemctl", "case $1 in is-active) echo active ;; esac")
    run_consul(host)
    unit = host.root / "etc/systemd/system/consul.service"
    unit.write_text(f"{unit.read_text()}User=nobody\n")
    # No other user enters the directory of this test's fakes.
    (host.fakes / "consul").unlink()
    host.write("usr/bin/consul", "#!/bin/sh\nid -u >&2\nexit 1\n").chmod(0o755)
    validate = """python3 -ISB -c 'import sys; sys.path.insert(0, "/usr/lib/consul-docker-host")
from host_program.consul.restarting.restart_checks import agent_config, require_safe
from host_program.settings import load_host
host = load_host(""); require_safe(host, agent_config.read(host))'"""
    for prefix, user in (("", 65534), ("setpriv --bounding-set -setuid,-setgid --", 0)):
        done = run_in_place(host, f"{prefix} {validate} 2>&1", code=1)
        assert f"it could not start: {user}\n" in done.stdout


# Root's shell, from which a command is called, and Consul's program, which asks for the terminal of that shell.
IN_TERMINAL = "import pty, sys; sys.exit(pty.spawn(sys.argv[1:]) != 0)"
VALIDATE = """
import sys
sys.path.insert(0, sys.argv[1])
from host_program.consul.restarting.validation import validate
from host_program.settings import load_host
print(validate(load_host(sys.argv[2]), "consul", ["/etc/consul.d"]).out)
"""


def test_consuls_user_gets_no_terminal_of_roots(host: FakeHost) -> None:
    """Another program of that user can take over the one that validates, and type into the terminal as root."""
    host.replace("consul", "if (: </dev/tty) 2>/dev/null; then echo has a terminal; else echo has none; fi")
    validate = [sys.executable, "-B", "-c", VALIDATE, str(host.root / SCRIPTS), str(host.root)]
    assert "has a terminal" in host.run([sys.executable, "-c", IN_TERMINAL, str(host.fakes / "consul")]).stdout
    assert "has none" in host.run([sys.executable, "-c", IN_TERMINAL, *validate]).stdout


# A program of Consul's name and arguments, and the control group in which systemd has put it. It starts no
# child, which would at first have the same name and arguments, in the test's own group.
AGENT = """
cp /bin/sh {folder}/consul
mkfifo -m 0644 {folder}/silent
echo 'read -r line <silent' >{folder}/agent
chmod 0755 {folder}
cd {folder}
setpriv --reuid={user} --clear-groups ./consul agent -dev &
until grep -qx consul /proc/$!/comm; do sleep 0.1; done
echo '0::/{group}' >{folder}/group
mount --bind {folder}/group /proc/$!/cgroup
has_other_agent && echo counts || echo 'does not count'
kill $!
"""


@needs_root
@pytest.mark.parametrize(
    ("user", "group", "counts"),
    [
        (65534, "user.slice/user-1000.slice/session-1.scope", False),
        (65534, "user.slice/user-1000.slice/user@1000.service/app.slice/consul.service", False),
        (65534, "system.slice/cron.service", False),
        (65534, "system.slice/supervisor.service", True),
        (990, "user.slice/user-1000.slice/session-1.scope", True),
        (0, "user.slice/user-1000.slice/session-1.scope", True),
    ],
)
def test_the_program_of_a_person_is_not_an_agent_that_ran_before(
    host: FakeHost, user: int, group: str, *, counts: bool
) -> None:
    """Beside such an agent the package restricts nothing: the guard leaves the cluster's ports open, and the API."""
    with tempfile.TemporaryDirectory() as folder:
        names = ("has_other_agent", "is_persons", "is_api_open", "api_listeners")
        functions = function("lifecycle/before-installation.sh", *names)
        script = functions + AGENT.format(folder=folder, user=user, group=group)
        done = run_in_place(host, f"root=\n. {CHROOT}\n{script}")
    assert done.stdout == ("counts\n" if counts else "does not count\n")
