"""The scripts that a deploy sends: what they do with a host, given arguments that no shell takes for its own words."""

import os
from hashlib import sha256
from pathlib import Path

import pytest

from consul_docker_host.core.run import Result, run
from consul_docker_host.core.workspace import ROOT
from pyinfra_deploy.outcome import Outcome, State
from pyinfra_deploy.remote import script
from tests.support.observing import reading
from tests.unit.kit import fake_program, path_with

PAYLOAD = ROOT / "files"
HARSH = "x=1; touch \"$HOME/ran\" 'y' $(touch ran) `touch ran`"


def on_host(folder: Path, name: str, *arguments: str, stdin: str = "") -> Result:
    """Run a script as pyinfra does: one command of a shell, with the fake programs first on the PATH."""
    environment = {"PATH": path_with(folder / "bin"), "HOME": str(folder), "CONSUL_DOCKER_HOST_ROOT": str(PAYLOAD)}
    command = reading(name, *arguments) if name.startswith("read_") else script.command(name, *arguments)
    return run(["sh", "-c", command], env=environment, stdin=stdin, cwd=folder, check=False)


def logging(folder: Path, name: str, body: str = "") -> None:
    fake_program(folder / "bin", name, f'echo "{name} $*" >>"$HOME/log"\n{body}')


def log_of(folder: Path) -> list[str]:
    return (folder / "log").read_text().splitlines() if (folder / "log").exists() else []


def test_every_script_is_one_of_sh_or_python() -> None:
    scripts = sorted(script.FOLDER.glob("*.sh"))
    assert len(scripts) > 10
    assert all(path.read_text().startswith("#!/bin/sh\n") for path in scripts)
    assert {path.suffix for path in script.FOLDER.iterdir() if path.is_file()} == {".py", ".sh"}


def test_an_argument_reaches_its_script_as_it_is(tmp_path: Path) -> None:
    logging(tmp_path, "dnf")
    assert on_host(tmp_path, "install.sh", "rpm", HARSH).returncode == 0
    assert log_of(tmp_path)[-1] == f"dnf --assumeyes --setopt=exit_on_lock=True install {HARSH}"
    assert not (tmp_path / "ran").exists()


def test_lists_are_fetched_only_where_they_do_not_suffice(tmp_path: Path) -> None:
    logging(tmp_path, "dpkg")
    logging(tmp_path, "apt-get")
    assert on_host(tmp_path, "install.sh", "deb", "a=1").returncode == 0
    assert [line.split()[0] for line in log_of(tmp_path)] == ["dpkg", "apt-get"]
    assert log_of(tmp_path)[1].endswith("install --allow-downgrades a=1")
    (tmp_path / "log").unlink()
    logging(tmp_path, "apt-get", 'case $* in *update*) touch "$HOME/fetched" ;; esac; [ -e "$HOME/fetched" ]')
    assert on_host(tmp_path, "install.sh", "deb", "a=1").returncode == 0
    assert [line for line in log_of(tmp_path) if line == "apt-get update"]
    assert log_of(tmp_path)[-1].endswith("install --allow-downgrades a=1")


def test_an_install_that_never_succeeds_fails(tmp_path: Path) -> None:
    logging(tmp_path, "dpkg")
    logging(tmp_path, "apt-get", "exit 100")
    assert on_host(tmp_path, "install.sh", "deb", "a=1").returncode == 100
    logging(tmp_path, "dnf", "exit 1")
    assert on_host(tmp_path, "install.sh", "rpm", "a-1").returncode == 1
    assert log_of(tmp_path)[-2] == "dnf --assumeyes --setopt=exit_on_lock=True --refresh makecache"


@pytest.mark.parametrize(
    ("family", "action", "last"),
    [
        ("deb", "remove", "remove consul-docker-host"),
        ("deb", "purge", "purge consul-docker-host"),
        ("rpm", "purge", "remove consul-docker-host"),
    ],
)
def test_a_removal_leaves_what_the_package_depends_on(tmp_path: Path, family: str, action: str, last: str) -> None:
    for name in ("dpkg", "apt-get", "dnf"):
        logging(tmp_path, name)
    assert on_host(tmp_path, "remove.sh", family, action, "consul-docker-host").returncode == 0
    assert log_of(tmp_path)[-1].endswith(last)
    assert "autoremove" not in " ".join(log_of(tmp_path))
    assert (family == "deb") is any(line.startswith("dpkg --configure") for line in log_of(tmp_path))


# What each prints at a lock; tests/deploy/test_managers.py has the real programs, except for dnf 5.
LOCKS = [
    ("deb", "dpkg", "dpkg: error: dpkg frontend lock was locked by another process with pid 7"),
    ("deb", "dpkg", "dpkg: error: dpkg frontend lock was locked by /usr/bin/apt-get process with pid 7"),
    ("deb", "apt-get", "E: Could not get lock /var/cache/apt/archives/lock. It is held by process 7 (apt-get)"),
    ("rpm", "dnf", "RPMDB already locked by 7"),
    ("rpm", "dnf", "Failed to obtain rpm transaction lock. Another transaction is in progress."),
]


@pytest.mark.parametrize(("family", "program", "message"), LOCKS)
@pytest.mark.parametrize("words", [("install.sh", "a"), ("remove.sh", "purge", "a")])
def test_the_wait_for_a_lock_ends_with_its_holder_and_a_remedy(tmp_path, family, program, message, words):
    logging(tmp_path, "dpkg")
    logging(tmp_path, program, f"echo '{message}' >&2; exit 2")
    # Each pause for the lock takes 100 s by this clock.
    fake_program(tmp_path / "bin", "sleep", '[ $1 = 2 ] && echo $(($(date) + 100)) >"$HOME/now"')
    fake_program(tmp_path / "bin", "date", 'cat "$HOME/now"')
    (tmp_path / "now").write_text("0\n")
    done = on_host(tmp_path, words[0], family, *words[1:])
    assert (done.returncode, (tmp_path / "now").read_text()) == (2, "300\n")
    assert done.stderr == f"{message}\ncould not get lock within 300 s: another package manager is running\n"
    assert "wait for it" in Outcome(host="a", state=State.FAILED, reason=done.stderr).remedy


@pytest.mark.parametrize(
    ("manager", "programs", "printed"),
    [
        ("", {"dnf": "", "rpm": "echo 0.1.0-1"}, ["rpm", "0.1.0-1"]),
        ("rpm", {"rpm": "echo package is not installed; exit 1"}, ["rpm"]),
        ("deb", {"dnf": "", "dpkg-query": "echo installed 0.1.0"}, ["deb", "0.1.0"]),
        ("deb", {"dpkg-query": "echo half-installed 0.1.0"}, ["deb", "partial 0.1.0"]),
        ("deb", {"dpkg-query": "echo config-files 0.1.0"}, ["deb"]),
        ("deb", {"dpkg-query": "exit 1"}, ["deb"]),
    ],
)
def test_family_and_version_are_printed(
    tmp_path: Path, manager: str, programs: dict[str, str], printed: list[str]
) -> None:
    for name, body in programs.items():
        fake_program(tmp_path / "bin", name, body)
    assert on_host(tmp_path, "installed.sh", manager, "consul-docker-host").stdout.splitlines() == printed


def test_a_secret_is_written_in_one_step_for_its_owner_alone(tmp_path: Path) -> None:
    user = f"{os.getuid()}:{os.getgid()}"
    target = tmp_path / "a b" / "secret"
    digest = sha256(b"secret\n").hexdigest()
    done = on_host(tmp_path, "write.sh", str(target), "600", user, digest, stdin="secret\n")
    assert (done.returncode, done.output) == (0, "")
    assert target.read_text() == "secret\n"
    assert target.stat().st_mode & 0o777 == 0o600
    assert [path.name for path in target.parent.iterdir()] == ["secret"]


def test_settings_keep_their_mode(tmp_path: Path) -> None:
    path = tmp_path / "settings"
    assert on_host(tmp_path, "read_text", str(path)).output == ""
    digests = [sha256(text).hexdigest() for text in (b"A=1\n", b"A=2\n")]
    assert on_host(tmp_path, "settings-write.sh", str(path), digests[0], stdin="A=1\n").returncode == 0
    assert path.stat().st_mode & 0o777 == 0o644
    path.chmod(0o640)
    assert on_host(tmp_path, "settings-write.sh", str(path), digests[1], stdin="A=2\n").returncode == 0
    assert (path.read_text(), path.stat().st_mode & 0o777) == ("A=2\n", 0o640)
    assert on_host(tmp_path, "read_text", str(path)).stdout == "A=2\n"


@pytest.mark.parametrize("name", ["settings-write.sh", "write.sh"])
def test_a_lost_connection_does_not_cut_a_file_short(tmp_path: Path, name: str) -> None:
    """It ends the standard input, as the end of the text does."""
    path = tmp_path / "settings"
    path.write_text("the administrator's\n")
    between = ["600", f"{os.getuid()}:{os.getgid()}"] if name == "write.sh" else []
    for half in ("", "A="):
        done = on_host(tmp_path, name, str(path), *between, sha256(b"A=1\n").hexdigest(), stdin=half)
        assert done.returncode != 0
        assert path.read_text() == "the administrator's\n"
        assert list(tmp_path.glob("settings*")) == [path]


def test_a_file_that_did_not_arrive_as_it_was_sent_fails(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("a")
    digest = run(["sha256sum", str(tmp_path / "file")]).stdout.split()[0]
    assert on_host(tmp_path, "received.sh", str(tmp_path / "file"), digest).returncode == 0
    assert on_host(tmp_path, "received.sh", str(tmp_path / "file"), "0" * 64).returncode != 0


def test_a_full_disk_is_reported_with_what_is_free(tmp_path: Path) -> None:
    assert on_host(tmp_path, "free-space.sh", str(tmp_path / "cache"), "1").returncode == 0
    full = on_host(tmp_path, "free-space.sh", str(tmp_path / "cache"), str(2**50))
    assert full.returncode == 1
    assert f"no space left in {tmp_path}/cache: " in full.stderr


def test_a_file_is_known_by_mode_owner_and_content(tmp_path: Path) -> None:
    path = tmp_path / "a b"
    path.write_text("a")
    path.chmod(0o640)
    (line,) = [line for line in on_host(tmp_path, "read_files", str(path), "none").stdout.splitlines() if "a b" in line]
    assert line.startswith(f"{path}|640 ")
    assert line.endswith(" ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb")


def test_what_is_newer_than_the_mark_is_not_applied(tmp_path: Path) -> None:
    mark, file = tmp_path / "mark", tmp_path / "file"
    file.touch()
    assert on_host(tmp_path, "read_unapplied", str(mark), str(file)).stdout.splitlines() == [str(mark)]
    mark.touch()
    os.utime(file, (1, 1))
    assert on_host(tmp_path, "read_unapplied", str(mark), str(file)).stdout.splitlines() == []
    os.utime(mark, (0, 0))
    assert on_host(tmp_path, "read_unapplied", str(mark), str(file)).stdout.splitlines() == [str(file)]


LINKS = '{"links": [{"name": "dns", "state": "%s", "text": "no answer", "remedy": "restart it"}]}'


@pytest.mark.parametrize(
    ("state", "may", "must", "is_healthy"),
    [
        ("ok", "[]", "[]", True),
        ("broken", "[]", "[]", False),
        ("broken", '["dns"]', "[]", True),
        ("warn", "[]", "[]", True),
        ("warn", "[]", '["dns"]', False),
    ],
)
def test_a_host_is_waited_for_until_its_check_finds_nothing_broken(
    tmp_path: Path, state: str, may: str, must: str, is_healthy: bool
) -> None:
    fake_program(tmp_path / "bin", "consul-docker-host", f"echo '{LINKS % state}'")
    fake_program(tmp_path / "bin", "systemctl", "")
    done = on_host(tmp_path, "healthy.py", "0", may, must)
    assert done.returncode == (0 if is_healthy else 1)
    assert done.stderr == ("" if is_healthy else "dns: no answer -> restart it\n")


def test_a_restart_that_does_not_end_is_not_health(tmp_path: Path) -> None:
    fake_program(tmp_path / "bin", "consul-docker-host", f"echo '{LINKS % 'ok'}'")
    fake_program(tmp_path / "bin", "systemctl", "echo 7 consul.service restart running")
    assert on_host(tmp_path, "healthy.py", "0", "[]", "[]").stderr == (
        "a restart does not finish, or a program keeps crashing\n"
    )


@pytest.mark.parametrize(
    ("files", "signs"),
    [
        ({}, []),
        ({"proc/12/comm": "consul-template\n", "opt/consul/bin/consul": ""}, []),
        ({"proc/12/comm": "consul\n"}, ["runs Consul"]),
        ({"var/lib/consul/serf/local.snapshot": ""}, ["has data of Consul in /var/lib/consul"]),
    ],
)
def test_signs_of_a_cluster(tmp_path: Path, files: dict[str, str], signs: list[str]) -> None:
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    environment = {"PATH": os.environ["PATH"], "CONSUL_DOCKER_HOST_ROOT": str(tmp_path)}
    done = run(["sh", "-c", reading("read_signs")], env=environment, cwd=tmp_path)
    assert done.stdout.splitlines() == signs


LISTENS = "   1: 0100007F:206C 00000000:0000 {} 00000000:00000000 00:00000000 00000000   999        0 1 1\n"


@pytest.mark.parametrize(
    ("files", "answer"),
    [
        ({}, []),
        ({"proc/7/comm": "consul", "proc/net/tcp": LISTENS.format("0A")}, ["server"]),
        ({"proc/7/comm": "consul", "proc/net/tcp6": LISTENS.format("0A")}, ["server"]),
        # A client's connection to its server.
        ({"proc/7/comm": "consul", "proc/net/tcp": LISTENS.format("01")}, []),
        ({"proc/7/comm": "nginx", "proc/net/tcp": LISTENS.format("0A")}, []),
    ],
)
def test_a_server_is_recognized(tmp_path: Path, files: dict[str, str], answer: list[str]) -> None:
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    done = run(["sh", "-c", reading("read_server")], env={"CONSUL_DOCKER_HOST_ROOT": str(tmp_path)})
    assert done.stdout.splitlines() == answer


def test_settings_with_a_password_are_closed_before_they_are_written(tmp_path: Path) -> None:
    """Everybody reads the settings file as the package creates it."""
    path = tmp_path / "settings"
    path.write_text("")
    path.chmod(0o644)
    text = "RETRY_JOIN='provider=os password=hunter2'\n"
    # What the file is while its content arrives.
    fake_program(tmp_path / "bin", "cat", f'stat -c %a {path}.new >>"$HOME/log"; exec /bin/cat "$@"')
    arguments = (str(path), sha256(text.encode()).hexdigest())
    assert on_host(tmp_path, "settings-write.sh", *arguments, "0600", stdin=text).returncode == 0
    assert (path.read_text(), oct(path.stat().st_mode & 0o777), log_of(tmp_path)) == (text, "0o600", ["600"])
    assert on_host(tmp_path, "settings-write.sh", *arguments, stdin=text).returncode == 0
    assert oct(path.stat().st_mode & 0o777) == "0o600", "a mode is kept"


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("end", ["\r\n", "\r"])
def test_the_settings_are_read_in_any_encoding(tmp_path: Path, encoding: str, end: str) -> None:
    path = tmp_path / "settings"
    path.write_bytes(f"# é{end}A=2{end}".encode(encoding))
    assert on_host(tmp_path, "read_text", str(path)).stdout.rstrip("\n") == "# é\nA=2"


REASON = "failing shop: web exited"
# It ends when the script has asked twice, and so has printed the first answer.
UNTIL_ASKED = """timeout 60 sh -c 'until [ "$(grep -c failing "$HOME/log")" -gt 1 ]; do sleep; done'"""


@pytest.mark.parametrize("command", [("install.sh", "deb", "a=1"), ("apply.sh", "mark")])
def test_a_script_prints_why_an_application_fails_while_it_waits(tmp_path, command):
    fake_program(tmp_path / "bin", "sleep", "exec /bin/sleep 0.05")
    logging(tmp_path, "dpkg")
    logging(tmp_path, "apt-get", UNTIL_ASKED)
    logging(tmp_path, "consul-docker-host", f'[ "$1" = apply ] || exec echo {REASON}\n{UNTIL_ASKED}')
    done = on_host(tmp_path, *command)
    assert (done.returncode, set(done.stdout.splitlines())) == (0, {"", REASON})


def test_the_wait_for_health_prints_it_too(tmp_path):
    check = LINKS.replace("dns", "application") % "starting"
    fake_program(tmp_path / "bin", "consul-docker-host", f"[ $1 = check ] || exec echo {REASON}\necho '{check}'")
    fake_program(tmp_path / "bin", "systemctl", "")
    assert REASON in on_host(tmp_path, "healthy.py", "0", "[]", "[]").stdout.splitlines()
