"""The command and the scripts behind it: what they print, how they end, what they start."""

import json
import shutil
import subprocess
from pathlib import Path

import hcl2
import pytest
import yaml

from consul_docker_host.package.scripts import with_shared
from host_program.cli.commands import COMMANDS
from tests.host.conftest import COMMAND, REPOSITORY, SCRIPTS, FakeHost, needs_root, render
from tests.host.inplace import calls_of, run_consul, run_in_place

SOURCES = REPOSITORY / "packaging" / "scripts"
RESTARTED = ("consul", "dnsmasq", "consul-docker-host-registrator")
# One screen of a console.
SCREEN_COLUMNS, SCREEN_LINES = 80, 26


@pytest.mark.parametrize(
    "arguments",
    [
        ["frobnicate"],
        ["apply", "--now"],
        ["apply", "--late"],
        ["apply", "--render", "x"],
        ["apply", "--start-empty"],
        ["apply", "--accept-data"],
        ["apply", "--start-empty", "shop", "x"],
        ["check", "--yaml"],
        ["docker-dns"],
        ["docker-dns", "maybe"],
        ["docker-dns", "on", "off"],
        ["env", "x"],
        ["env", "--docker", "--compose"],
        ["status", "--json"],
        ["config", "x"],
        ["plan", "--json", "--brief"],
    ],
)
def test_an_unknown_argument_is_one_line_and_exit_3(host: FakeHost, arguments: list[str]) -> None:
    done = host.call(COMMAND, *arguments, code=3)
    assert done.stdout == ""
    assert len(done.stderr.splitlines()) == 1


def assert_one_screen(output: str) -> None:
    lines = output.splitlines()
    assert max(map(len, lines)) <= SCREEN_COLUMNS
    assert len(lines) <= SCREEN_LINES


@pytest.mark.parametrize("arguments", [[], ["help"], ["-h"], ["--help"]])
def test_help_names_every_command(host: FakeHost, arguments: list[str]) -> None:
    output = host.call(COMMAND, *arguments).stdout
    assert all(f"\n  {name} " in output for name in COMMANDS)
    assert "Show this host, its units, its cluster and its services\n" in output
    assert_one_screen(output)


@pytest.mark.parametrize("name", COMMANDS)
@pytest.mark.parametrize("option", ["-h", "--help"])
@pytest.mark.long
def test_each_command_has_a_help_of_its_own(host: FakeHost, name: str, option: str) -> None:
    output = host.call(COMMAND, name, option).stdout
    assert output.startswith(f"Usage: consul-docker-host {name}")
    assert all(f"\n  {word.name} " in output for word in COMMANDS[name].words)
    assert_one_screen(output)


@pytest.mark.long
@needs_root
def test_any_user_gets_help_while_nothing_runs(host: FakeHost) -> None:
    host.root.parent.chmod(0o755)
    host.fakes.chmod(0o755)
    commands = ["consul-docker-host", *(f"consul-docker-host {name} --help" for name in COMMANDS)]
    calls = " && ".join(f"setpriv --reuid 65534 --regid 65534 --clear-groups {command}" for command in commands)
    output = run_in_place(host, calls).stdout
    assert output.count("Usage: consul-docker-host ") == len(commands)


@pytest.mark.parametrize(
    ("typed", "meant"), [("stats", "status"), ("chek", "check"), ("aply", "apply"), ("docker_dns", "docker-dns")]
)
def test_a_typo_names_the_nearest_command(host: FakeHost, typed: str, meant: str) -> None:
    output = host.call(COMMAND, typed, code=3).stderr
    assert output == f'consul-docker-host: unknown command "{typed}"; did you mean "{meant}"?\n'


def test_what_nobody_reads_any_more_is_no_fault(host: FakeHost) -> None:
    environment = {"PATH": "/usr/bin:/bin", "CONSUL_DOCKER_HOST_ROOT": str(host.root)}
    argv = ["sh", "-c", f"{{ sleep 0.5; {host.root / COMMAND} --help; }} | :"]
    assert subprocess.run(argv, env=environment, check=False, capture_output=True, text=True).stderr == ""


@pytest.mark.parametrize("name", ["defaults", "defaults.json", "shell/python.sh", "host_program/system/output.py"])
def test_an_incomplete_installation_is_one_line(host: FakeHost, name: str) -> None:
    (host.root / SCRIPTS / name).unlink()
    output = host.call(COMMAND, "docker-dns", "status", code=3).stderr
    assert len(output.splitlines()) == 1
    assert "installation is incomplete" in output


def test_env_can_be_evaluated(host: FakeHost) -> None:
    output = host.call(COMMAND, "env").stdout
    done = subprocess.run(
        ["sh", "-c", f'{output} echo "$CONSUL_HTTP_ADDR"'.replace("\n", ";")], check=True, capture_output=True
    )
    assert done.stdout == b"169.254.1.1:8500\n"


def test_env_gives_the_options_of_docker_run(host: FakeHost) -> None:
    output = host.call(COMMAND, "env", "--docker").stdout
    assert output == "--dns 169.254.1.1 --env-file /etc/consul-docker-host/container.env\n"
    assert (host.root / output.split()[-1].lstrip("/")).is_file()


def test_env_gives_the_lines_of_a_compose_file(host: FakeHost) -> None:
    output = yaml.safe_load(host.call(COMMAND, "env", "--compose").stdout)
    assert output == {"dns": ["169.254.1.1"], "env_file": ["/etc/consul-docker-host/container.env"]}


@pytest.mark.long
def test_env_gives_the_dns_block_of_a_job_of_nomad(host: FakeHost) -> None:
    output = host.call(COMMAND, "env", "--nomad").stdout
    values = hcl2.SerializationOptions(explicit_blocks=False, strip_string_quotes=True)
    job = f'network {{\n  mode = "bridge"\n{output}}}\n'
    (network,) = hcl2.loads(job, serialization_options=values)["network"]
    assert network["dns"] == [{"servers": ["169.254.1.1"]}]


def test_apply_render_writes_below_run_alone(host: FakeHost) -> None:
    before = {path for path in host.root.rglob("*") if host.root / "run" not in path.parents}
    host.call(COMMAND, "apply", "--render")
    assert {path for path in host.root.rglob("*") if host.root / "run" not in path.parents} - {
        host.root / "run"
    } == before
    assert (host.root / "run/consul-docker-host/base.d/host.json").exists()


def test_apply_does_what_it_can_and_ends_as_a_failure_where_a_setting_is_wrong(host: FakeHost) -> None:
    """Else cloud-init, a deploy or a script would go on as if the host were what it was told to be."""
    host.write("etc/default/consul-docker-host", "ROLE=sever\nDATACENTER=here\n")
    output = host.call(COMMAND, "apply", code=1).stderr
    assert output.startswith("/etc/default/consul-docker-host:1: ROLE: ")
    assert len(output.splitlines()) == 1
    assert '"datacenter":"here"' in host.read("run/consul-docker-host/consul.d/host.json").replace(" ", "")


@pytest.mark.needs("iproute2", "dnsmasq-base")
def test_check_says_for_each_broken_item_what_fixes_it(host: FakeHost, tmp_path: Path) -> None:
    for name in ("curl", "pidof", "docker", "getent", "bash"):
        host.replace(name, "exit 1")
    textfile = tmp_path / "consul.prom"

    report = json.loads(host.call(COMMAND, "check", "--json", "--prometheus", str(textfile), code=2).stdout)

    assert report["ok"] is False
    states = {item["name"]: item["state"] for item in report["links"]}
    assert states["settings"] == "ok"
    assert states["link"] == states["dnsmasq"] == "broken"
    assert all(item["remedy"] for item in report["links"] if item["state"] != "ok")
    assert 'consul_docker_host_link{link="dnsmasq"} 0\n' in textfile.read_text()


@pytest.mark.needs("iproute2", "dnsmasq-base")
@pytest.mark.long
def test_check_names_two_keys_that_exclude_each_other(host: FakeHost) -> None:
    host.write("etc/dnsmasq.d/lan.conf", "bind-interfaces\n")
    host.write("etc/dnsmasq.d/old.conf.rpmsave", "bind-dynamic\n")
    assert "bind-interfaces" not in host.call(COMMAND, "check", code=2).stdout

    host.write("etc/dnsmasq.d/old.conf", "  bind-dynamic # as it was\n")
    output = host.call(COMMAND, "check", code=2).stdout
    assert "bind-interfaces in /etc/dnsmasq.d/lan.conf and bind-dynamic in /etc/dnsmasq.d/old.conf" in output


def test_registrator_waits_for_its_image_instead_of_failing_again_and_again(host: FakeHost) -> None:
    host.fake("systemctl")
    # Whoever looks every minute whether Registrator still works ends here at once.
    host.replace("sleep", '[ "$1" != 60 ]')
    calls = host.fake(
        "docker",
        'count=$(grep -c "^pull" "$0.calls")\n'
        'case $1 in image) [ "$count" -ge 2 ] ;; pull) [ "$count" -ge 2 ] ;; *) exit 0 ;; esac',
    )
    host.configure("REGISTRATOR_ENGINE=image\nHOST_IP=10.1.2.3\n")

    host.script("registrator", "run")

    asked = [line.split()[0] for line in calls.read_text().splitlines()]
    assert [word for word in asked if word in {"pull", "run"}] == ["pull", "pull", "run"]


def test_a_cache_size_of_the_administrator_is_not_given_twice(host: FakeHost) -> None:
    host.write("usr/lib/systemd/system/dnsmasq.service", "[Service]\nExecStart=/usr/sbin/dnsmasq -k -c 500\n")
    host.script("dnsmasq")
    assert "--cache-size" not in host.read("run/consul-docker-host/dnsmasq.env")


@pytest.mark.parametrize(
    ("file", "text", "is_given"),
    [
        ("etc/dnsmasq.conf", "interface=eth1\n", True),
        ("etc/dnsmasq.conf", "interface=eth1\n#bind-interfaces\n", True),
        ("etc/dnsmasq.conf", "interface=eth1\nbind-interfaces\n", False),
        ("etc/dnsmasq.d/lan.conf", " bind-interfaces # own\n", False),
        ("etc/dnsmasq.d/lan.conf.rpmsave", "bind-interfaces\n", False),
    ],
)
def test_bind_dynamic_gives_way_to_bind_interfaces(host: FakeHost, file: str, text: str, is_given: bool) -> None:
    """Enterprise Linux 9 ships the other key, and dnsmasq ends at its start where both are given."""
    host.write(file, text)
    host.script("dnsmasq")
    assert ("--bind-dynamic" in host.read("run/consul-docker-host/dnsmasq.env")) is is_given


@pytest.mark.needs("iproute2", "dnsmasq-base")
def test_dnsmasq_takes_our_fragment_beside_one_that_sets_the_same_keys(tmp_path: Path) -> None:
    tree = render(tmp_path / "tree", '[dns]\nreverse_zones = ["10.1.0.0/16"]\n[consul]\nalt_domain = "site"\n')
    (tree / "etc/dnsmasq.d/own.conf").write_text("cache-size=5\nedns-packet-max=4096\ndns-forward-max=7\n")
    argv = [
        "dnsmasq",
        "--test",
        "-C",
        "/dev/null",
        "-7",
        str(tree / "etc/dnsmasq.d"),
        "--cache-size=10",
        "--dns-forward-max=10000",
        "--edns-packet-max=65535",
        "--proxy-dnssec",
    ]
    subprocess.run(argv, check=True, capture_output=True)


def restarts(record: Path, unit: str) -> int:
    return len([call for call in calls_of(record, "try-restart") if call.endswith(f" {unit}")])


@pytest.mark.long
@needs_root
def test_an_apply_right_behind_another_restarts_nothing_again(host: FakeHost) -> None:
    """A restart that is only asked for has not rendered anew yet; a server needs 10 s to come back from it."""
    # Programs as they are just after the first apply's request: still the old ones.
    record = host.fake("systemctl", "case $1 in is-active) echo active ;; esac")
    run_consul(host)
    run_in_place(host, "consul-docker-host apply & consul-docker-host apply; wait; consul-docker-host apply")
    assert [restarts(record, f"{name}.service") for name in RESTARTED] == [1, 1, 1]


@pytest.mark.long
@needs_root
def test_a_change_between_two_applies_is_taken_up(host: FakeHost) -> None:
    record = host.fake("systemctl", "case $1 in is-active) echo active ;; esac")
    run_consul(host)
    change = "echo NODE_NAME=other >>/etc/default/consul-docker-host"
    run_in_place(host, f"consul-docker-host apply; {change}; consul-docker-host apply")
    assert [restarts(record, f"{name}.service") for name in RESTARTED] == [2, 1, 1]


@pytest.mark.long
@needs_root
def test_a_restart_that_could_not_be_asked_for_is_asked_for_again(host: FakeHost) -> None:
    record = host.fake("systemctl", 'case "$*" in is-active*) echo active ;; *try-restart*consul*) exit 1 ;; esac')
    run_consul(host)
    done = run_in_place(host, "consul-docker-host apply; consul-docker-host apply", code=1)
    assert "cannot restart consul" in done.stderr
    assert restarts(record, "consul.service") == 2


@needs_root
def test_an_ordinary_user_is_told_that_only_root_sees_the_guard(host: FakeHost) -> None:
    host.root.parent.chmod(0o755)
    host.fakes.chmod(0o755)
    script = "setpriv --reuid 65534 --regid 65534 --clear-groups consul-docker-host check"
    output = run_in_place(host, f"/usr/lib/consul-docker-host/guard up; {script} || :").stdout.splitlines()
    (line,) = [number for number, text in enumerate(output) if " guard " in text]
    assert output[line].split(maxsplit=2) == ["warn", "guard", "only root can check this"]
    assert output[line + 1].split() == ["->", "sudo", "consul-docker-host", "check"]


def test_a_login_shell_finds_consul_only_while_the_package_is_there(host: FakeHost) -> None:
    path = host.root / "etc/profile.d/consul-docker-host.sh"
    # The script has no prefix of its own.
    path.write_text(path.read_text().replace("/usr/lib/", f"{host.root}/usr/lib/"))
    argv = ["env", "-i", "sh", "-euc", f'. {path}; echo "${{CONSUL_HTTP_ADDR-}} ${{CONSUL_RPC_ADDR-}}"']
    output = [subprocess.run(argv, check=True, capture_output=True, text=True).stdout]
    shutil.rmtree(host.root / SCRIPTS)
    output.append(subprocess.run(argv, check=True, capture_output=True, text=True).stdout)
    assert output == ["169.254.1.1:8500 169.254.1.1:8400\n", " \n"]


@needs_root
@pytest.mark.parametrize("is_running", [True, False])
@pytest.mark.parametrize("step", ["deb/postrm remove", "rpm/postun 0"])
def test_networkmanager_learns_of_the_removal_where_it_runs(
    host: FakeHost, tmp_path: Path, step: str, *, is_running: bool
) -> None:
    answer = 0 if is_running else 3
    record = host.fake("systemctl", f'case "$*" in *is-active*) exit {answer} ;; esac')
    host.fake("deb-systemd-helper")
    name, argument = step.split()
    complete = with_shared({"script": SOURCES / name}, tmp_path, sources=[SOURCES, host.root / SCRIPTS], values={})[
        "script"
    ]
    run_in_place(host, f"sh {complete} {argument}")
    reloads = calls_of(record, "reload")
    assert reloads == ["--no-block reload NetworkManager.service"] * is_running
