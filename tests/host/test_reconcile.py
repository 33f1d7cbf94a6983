"""`plan` lists what `apply` executes, and an apply without a change does nothing."""

import json

import pytest

from tests.host.applications.kit import WITHHELD, ship, ship_database
from tests.host.conftest import COMMAND, SCRIPTS, FakeHost, needs_root
from tests.host.inplace import calls_of, run_consul, run_in_place

# A systemd on which every unit runs, and which keeps its environment.
RUNNING = """case $1 in
    is-active) echo active ;;
    set-environment) shift; printf '%s\\n' "$@" >/run/environment ;;
    show-environment) cat /run/environment 2>/dev/null ;;
    show) for name; do printf 'Id=%s\\nLoadState=loaded\\nActiveState=active\\n\\n' "$name"; done ;;
esac"""


def planned(host: FakeHost) -> list[str]:
    return [change["text"] for change in json.loads(host.call(COMMAND, "plan", "--json").stdout)["changes"]]


def files_of(host: FakeHost) -> dict[str, tuple[bytes, int]]:
    paths = (path for name in ("etc", "run", "var") for path in (host.root / name).rglob("*") if path.is_file())
    written = (path for path in paths if path.suffix != ".lock")
    return {f"/{path.relative_to(host.root)}": (path.read_bytes(), path.stat().st_mtime_ns) for path in written}


@pytest.mark.needs("iproute2")
def test_plan_changes_nothing_and_names_the_files_that_apply_writes(host: FakeHost) -> None:
    host.call(COMMAND, "apply")
    assert planned(host) == []
    host.configure("NODE_NAME=one\nUPSTREAMS=192.0.2.1\n")
    before = files_of(host)

    texts = planned(host)

    assert files_of(host) == before
    assert {"write /run/consul-docker-host/consul.d/host.json", "write /run/consul-docker-host/dnsmasq.env"} <= {*texts}
    assert "  consul      write /run/consul-docker-host/consul.d/host.json\n" in host.call(COMMAND, "plan").stdout
    host.call(COMMAND, "apply")
    changed = {path for path, content in files_of(host).items() if before.get(path) != content}
    assert {text.removeprefix("write ") for text in texts if text.startswith("write ")} <= changed
    assert planned(host) == []


@pytest.mark.parametrize("options", [(), ("--package",), ("--upgrade",)])
def test_apply_names_a_withheld_application_and_succeeds(host: FakeHost, options: tuple[str, ...]) -> None:
    ship_database(host)
    done = host.call(f"{SCRIPTS}/apply", *options)
    assert (done.returncode, WITHHELD in done.stderr) == (0, True)


@pytest.mark.slow
@needs_root
def test_an_apply_without_a_change_asks_systemd_for_nothing(host: FakeHost) -> None:
    record = host.replace("systemctl", RUNNING)
    host.write("etc/resolv.conf", "nameserver 192.0.2.1\n")
    run_consul(host)
    first = f"consul-docker-host apply --package >/dev/null; /{SCRIPTS}/render consul >/dev/null; : >{record}"
    output = run_in_place(host, f"set -e; {first}; consul-docker-host apply; consul-docker-host plan --json").stdout
    assert json.loads(output)["changes"] == []
    assert [calls_of(record, verb) for verb in ("daemon-reload", "start", "try-restart", "reload")] == [[]] * 4


def test_shell_scripts_get_the_settings_as_python_reads_them(host: FakeHost) -> None:
    """With a broken Python they have those of the last apply."""
    library = host.root / SCRIPTS
    show = f'. {library}/shell/base.sh; load_config; printf %s "$REGISTRATOR_OPTIONS|$HOST_IP"'
    host.configure('REGISTRATOR_OPTIONS="-tags it\'s,a;b"\n')
    assert host.run(show).stdout == "-tags it's,a;b|"
    host.call(COMMAND, "apply")
    assert (host.root / "var/lib/consul-docker-host/settings.env").stat().st_mode & 0o777 == 0o600
    host.configure("HOST_IP=10.1.2.3\n")
    assert host.run(show).stdout == "|10.1.2.3"
    host.replace("python3", "exit 1")
    assert host.run(show).stdout == "-tags it's,a;b|"


@pytest.mark.slow
@needs_root
@pytest.mark.parametrize("only", ["", "1"])
def test_an_application_restarts_once_and_first_if_nothing_else_changes(host: FakeHost, only) -> None:
    finished = RUNNING.replace("ActiveState=active", "ActiveState=active\\nSubState=exited")
    record = host.replace("systemctl", f'[ "$2" != --property=Job ] || exit 0\n{finished}')
    host.write("etc/resolv.conf", "nameserver 192.0.2.1\n")
    run_consul(host)
    restart = f"restart {ship(host, {'compose.yaml': '{}'}).unit}"
    first = f"consul-docker-host apply --package; /{SCRIPTS}/render consul; : >{record}"
    run_in_place(host, f"{first}; CONSUL_DOCKER_HOST_ONLY_APPLICATIONS={only} consul-docker-host apply")
    before, _, after = record.read_text().partition("show-environment")
    assert (before.count(restart), after.count(restart)) == ((1, 0) if only else (0, 1))
