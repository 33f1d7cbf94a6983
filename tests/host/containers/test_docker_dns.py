"""Docker's daemon.json keeps every foreign key, and comes back byte for byte."""

import json

import pytest

from host_program.containers import docker_dns
from host_program.settings import load_host
from host_program.system import changes
from host_program.system.output import Failure
from tests.host.conftest import COMMAND, FakeHost

FILE = "etc/docker/daemon.json"


@pytest.mark.parametrize(
    "original", ['{"log-driver":"journald",  "mtu": 1400}', "{}\n", '{\n\t"labels": ["a=1",\n"b=2"]\n}\n\n']
)
def test_on_and_off_restore_the_file_byte_for_byte(host: FakeHost, original: str) -> None:
    host.write(FILE, original).chmod(0o600)

    host.call(COMMAND, "docker-dns", "on")
    merged = json.loads(host.read(FILE))
    assert merged == json.loads(original) | {"dns": ["169.254.1.1"]}
    assert (host.root / FILE).stat().st_mode & 0o777 == 0o600
    host.call(COMMAND, "docker-dns", "off")

    assert host.read(FILE) == original
    assert not (host.root / "var/lib/consul-docker-host").exists()


SNAP_FILE = "var/snap/docker/current/config/daemon.json"


def test_the_file_of_dockers_snap_is_written_and_restored(host: FakeHost) -> None:
    original = '{"log-level": "error"}'
    host.write(SNAP_FILE, original)

    assert "snap restart docker" in host.call(COMMAND, "docker-dns", "on").stdout
    assert json.loads(host.read(SNAP_FILE)) == {"log-level": "error", "dns": ["169.254.1.1"]}
    assert not (host.root / "etc/docker").exists()
    assert host.call(COMMAND, "docker-dns", "status").stdout == "docker-dns: on\n"

    # Docker is a package now, but what was written is restored.
    host.write("usr/bin/dockerd", "")
    host.call(COMMAND, "docker-dns", "off")
    assert host.read(SNAP_FILE) == original


def test_a_package_of_docker_beside_an_old_snap_reads_its_own_file(host: FakeHost) -> None:
    host.write(SNAP_FILE, "{}")
    host.write(FILE, "{}")
    host.call(COMMAND, "docker-dns", "on")
    assert json.loads(host.read(FILE)) == {"dns": ["169.254.1.1"]}
    assert host.read(SNAP_FILE) == "{}"


def test_a_file_that_was_not_there_goes_again(host: FakeHost) -> None:
    host.call(COMMAND, "docker-dns", "on")
    assert json.loads(host.read(FILE)) == {"dns": ["169.254.1.1"]}
    host.call(COMMAND, "docker-dns", "off")
    assert not (host.root / "etc/docker").exists()
    assert not (host.root / "var/lib/consul-docker-host").exists()


def test_a_directory_that_was_there_or_is_used_since_stays(host: FakeHost) -> None:
    (host.root / "etc/docker").mkdir()
    host.call(COMMAND, "docker-dns", "on")
    host.call(COMMAND, "docker-dns", "off")
    assert list((host.root / "etc/docker").iterdir()) == []

    (host.root / "etc/docker").rmdir()
    host.call(COMMAND, "docker-dns", "on")
    host.write("etc/docker/key.json", "{}")
    host.call(COMMAND, "docker-dns", "off")
    assert host.read("etc/docker/key.json") == "{}"
    assert not (host.root / "var/lib/consul-docker-host").exists()


def test_what_was_changed_since_stays(host: FakeHost) -> None:
    host.write(FILE, "{}")
    host.call(COMMAND, "docker-dns", "on")
    host.write(FILE, '{"dns": ["169.254.1.1"], "mtu": 1400}')
    host.call(COMMAND, "docker-dns", "off")
    assert json.loads(host.read(FILE)) == {"mtu": 1400}


def test_the_administrators_servers_are_never_replaced(host: FakeHost) -> None:
    host.write(FILE, '{"dns": ["10.0.0.1"]}')
    output = host.call(COMMAND, "docker-dns", "on", code=1).stderr
    assert '/etc/docker/daemon.json:dns: the administrator has set it to ["10.0.0.1"]' in output
    assert host.read(FILE) == '{"dns": ["10.0.0.1"]}'


def test_servers_on_dockerds_command_line_are_seen(host: FakeHost) -> None:
    host.write("etc/default/docker", 'DOCKER_OPTS="--dns 10.0.0.1"\n')
    assert "command line" in host.call(COMMAND, "docker-dns", "on", code=1).stderr
    assert not (host.root / FILE).exists()


def test_our_address_in_front_of_other_servers_is_on(host: FakeHost) -> None:
    host.write(FILE, '{"dns": ["169.254.1.1", "192.0.2.1"]}')
    assert host.call(COMMAND, "docker-dns", "on").stdout == "docker-dns: already on\n"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_another_encoding_is_read_without_a_loss_and_restored(host: FakeHost, encoding: str) -> None:
    original = '{\r\n"labels": ["a=ü\\ud800"]}\r\n'.encode(encoding)
    file, loaded = host.write(FILE, original), load_host(str(host.root))
    assert docker_dns.find_fault(loaded) == ""
    docker_dns.turn_on(loaded)
    assert json.loads(host.read(FILE)) == {"labels": ["a=ü\ud800"], "dns": ["169.254.1.1"]}
    docker_dns.turn_off(loaded)
    assert file.read_bytes() == original


def test_apply_turns_it_on_once_and_only_warns(host: FakeHost, capsys: pytest.CaptureFixture[str]) -> None:
    plain = load_host(str(host.root))
    daemon = plain._replace(built_in=plain.built_in._replace(docker_dns="daemon"))
    assert list(docker_dns.changes(daemon)) == []
    host.write(FILE, "[]")
    assert list(docker_dns.changes(plain)) == []
    assert changes.execute(docker_dns.changes(daemon))
    assert "is not a JSON object" in capsys.readouterr().err
    host.write(FILE, "{}")
    (change,) = docker_dns.changes(daemon)
    assert (change.path, host.read(FILE)) == (f"/{FILE}", "{}")
    change.execute()
    assert json.loads(host.read(FILE)) == {"dns": ["169.254.1.1"]}
    assert list(docker_dns.changes(daemon)) == []


def test_a_new_docker_gets_the_key_also_when_its_installer_is_repeated(host):
    for _ in range(2):
        host.call(COMMAND, "docker-dns", "new")
        assert json.loads(host.read(FILE)) == {"dns": ["169.254.1.1"]}


def test_a_new_docker_keeps_a_file_that_was_put_there_for_it(host):
    host.write(FILE, '{"mtu": 1400}')
    assert "consul-docker-host docker-dns on" in host.call(COMMAND, "docker-dns", "new", code=1).stdout
    assert host.read(FILE) == '{"mtu": 1400}'


def test_the_setting_keeps_the_key_from_a_new_docker(host):
    plain = load_host(str(host.root))
    assert docker_dns.main(plain._replace(built_in=plain.built_in._replace(docker_dns_if_new=False)), action="new") == 1
    assert not (host.root / FILE).exists()


def test_dockerd_judges_the_file_before_it_is_put_in_place(host: FakeHost) -> None:
    host.write(FILE, '{"mtu": "x"}')
    host.fake(
        "dockerd",
        'case $1 in --help) echo " --validate" ;; *) ! grep -q mtu "$3" || { echo "bad mtu"; exit 1; } ;; esac',
    )
    assert "dockerd refuses the file: bad mtu" in host.call(COMMAND, "docker-dns", "on", code=1).stderr
    assert host.read(FILE) == '{"mtu": "x"}'


def test_a_dockerd_that_refuses_any_file_does_not_judge_ours(host: FakeHost) -> None:
    """It misses what its unit gives it on the command line, such as --userland-proxy-path."""
    host.fake("dockerd", 'case $1 in --help) echo " --validate" ;; *) echo "the path is not set"; exit 1 ;; esac')
    host.call(COMMAND, "docker-dns", "on")
    assert json.loads(host.read(FILE)) == {"dns": ["169.254.1.1"]}
    assert sorted(path.name for path in (host.root / "var/lib/consul-docker-host").iterdir()) == [
        "daemon.json.written",
        "docker-made",
    ]


WRONG = {
    ":1: is empty": b"",
    ":1: is not a JSON object": b"[]",
    ":1: Expecting property name": b"{broken",
    ":2: NaN is not a JSON number": b'{\n"mtu": NaN}',
    ":1: 1e999 is not a JSON number": b'{"mtu": 1e999}',
    ":1: Extra data": b"{} {}",
    ":2: JSON has no comma after the last item": b'{\n"mtu": 1,\n}',
    ":2: JSON has no comments": b"{\n// mtu\n}",
    ':2: "log-opts" is set twice': b'{"log-opts": {"a": "1"},\n"log-opts": {}}',
    ":2: is not valid UTF-8": b'{\n"labels": ["\xe9"]}',
    ": is nested too deeply": b"[" * 100_000,
    " is larger than 16 MB": b"{}" + b" " * 2**24,
}


@pytest.mark.parametrize("reason", WRONG)
def test_a_wrong_file_is_named_with_its_line_and_left_alone(host: FakeHost, reason: str) -> None:
    file = host.write(FILE, WRONG[reason])
    with pytest.raises(Failure, match=f"^/{FILE}{reason}"):
        docker_dns.turn_on(load_host(str(host.root)))
    assert file.read_bytes() == WRONG[reason]
    assert not (host.root / "var/lib/consul-docker-host").exists()


def test_the_order_of_keys_and_every_character_is_kept(host: FakeHost) -> None:
    """As jq wrote the file before: two spaces for each level, nothing escaped that need not be."""
    # Like Docker 20.10, it has no --validate, which would refuse these keys.
    host.fake("dockerd", "")
    host.write(FILE, '{"z": ["a"], "labels": {"b": "ü\\u0001", "a": {}}, "n": 9007199254740993, "x": [], "y": false}')
    host.call(COMMAND, "docker-dns", "on")
    assert host.read(FILE) == (
        '{\n  "z": [\n    "a"\n  ],\n  "labels": {\n    "b": "ü\\u0001",\n    "a": {}\n  },\n  "n": 9007199254740993,\n'
        '  "x": [],\n  "y": false,\n  "dns": [\n    "169.254.1.1"\n  ]\n}\n'
    )


def test_a_second_time_changes_nothing(host: FakeHost) -> None:
    assert host.call(COMMAND, "docker-dns", "off").stdout == "docker-dns: already off\n"
    host.call(COMMAND, "docker-dns", "on")
    before = host.read(FILE)
    assert host.call(COMMAND, "docker-dns", "on").stdout == "docker-dns: already on\n"
    assert host.read(FILE) == before


def test_a_copy_of_an_earlier_file_is_never_restored(host: FakeHost) -> None:
    host.write(FILE, '{"mtu": 1}')
    host.call(COMMAND, "docker-dns", "on")
    (host.root / FILE).unlink()
    host.call(COMMAND, "docker-dns", "on")
    host.call(COMMAND, "docker-dns", "off")
    assert not (host.root / FILE).exists()


def test_a_link_is_followed_and_a_dangling_one_is_reported(host: FakeHost) -> None:
    host.write("srv/daemon.json", "{}")
    (host.root / "etc/docker").mkdir()
    (host.root / FILE).symlink_to(host.root / "srv/daemon.json")
    host.call(COMMAND, "docker-dns", "on")
    assert (host.root / FILE).is_symlink()
    assert json.loads(host.read("srv/daemon.json")) == {"dns": ["169.254.1.1"]}
    host.call(COMMAND, "docker-dns", "off")
    assert host.read("srv/daemon.json") == "{}"


def test_docker_is_told_of_and_never_restarted(host: FakeHost) -> None:
    calls = host.fake("systemctl")
    assert "restart docker" in host.call(COMMAND, "docker-dns", "on").stdout
    assert not calls.exists()
    assert host.call(COMMAND, "docker-dns", "status").stdout == "docker-dns: on\n"


def test_containers_are_not_led_to_a_dnsmasq_that_does_not_answer(host: FakeHost) -> None:
    host.write("run/consul-docker-host/dnsmasq.limits", "port port=0 in /etc/dnsmasq.d/pxe.conf:1\n")
    output = host.call(COMMAND, "docker-dns", "on", code=1).stderr
    assert "dnsmasq does not answer containers at port 53: port=0 in /etc/dnsmasq.d/pxe.conf:1" in output
    assert not (host.root / FILE).exists()


def test_a_firewall_that_would_leave_containers_without_names_is_reported(host: FakeHost) -> None:
    rules = "*filter\n:INPUT DROP [0:0]\n:FORWARD ACCEPT [0:0]\n:OUTPUT ACCEPT [0:0]\nCOMMIT\n"
    host.write("srv/rules", rules)
    host.fake("iptables-save", f"cat {host.root}/srv/rules")
    warning = host.call(COMMAND, "docker-dns", "on").stderr
    assert "containers would get no answer: packets are dropped by chain INPUT of iptables (policy DROP)" in warning
    assert "before Docker restarts: iptables -I INPUT -d 169.254.1.1 -j ACCEPT" in warning
    assert json.loads(host.read(FILE)) == {"dns": ["169.254.1.1"]}


def test_a_removal_reports_that_docker_still_gives_out_the_address(host: FakeHost) -> None:
    """A running Docker has read the file, and new containers would ask where nothing answers any more."""
    assert host.call(COMMAND, "docker-dns", "remove").stdout == ""
    host.call(COMMAND, "docker-dns", "on")
    output = host.call(COMMAND, "docker-dns", "remove").stdout
    assert output == (
        "docker-dns: off; new containers may get 169.254.1.1, where nothing answers, until Docker is restarted:"
        " systemctl restart docker\n"
    )
