"""/etc/environment belongs to the administrator: our block comes and goes, every other byte stays."""

import pytest

from tests.host.conftest import FakeHost
from tests.host.faults_existing import existing

FILE = "etc/environment"
MASK = "etc/systemd/system.conf.d/consul-docker-host.conf"
ORIGINALS = {
    "plain": b"PATH=/bin\nA=1\n",
    "no end of the last line": b"PATH=/bin\nA=1",
    "empty": b"",
    "windows lines": b"A=1\r\nB=2\r\n",
    "windows lines without end": b"A=1\r\nB=2",
    "empty lines at the end": b"A=1\n\n\n",
    "bytes that are no text": b"A=\xff\xfe\n",
    "quotes and hashes": b"# PATH\nA=\"a b\" # c\nB='x\\ny'\n",
}


def listen(host: FakeHost, sockets: str) -> None:
    host.replace("ss", f"cat {host.write('sockets', sockets)}")


@pytest.mark.parametrize("original", ORIGINALS.values(), ids=ORIGINALS.keys())
def test_apply_and_remove_give_the_same_bytes(host: FakeHost, original: bytes) -> None:
    path = host.write(FILE, original)
    path.chmod(0o640)

    host.script("environment", "apply")
    assert "CONSUL_HTTP_ADDR=169.254.1.1:8500\nCONSUL_RPC_ADDR=169.254.1.1:8400\n" in path.read_bytes().decode(
        "latin-1"
    )
    host.script("environment", "remove")

    assert path.read_bytes() == original
    assert path.stat().st_mode & 0o777 == 0o640


@pytest.mark.parametrize("original", ORIGINALS.values(), ids=ORIGINALS.keys())
def test_a_second_apply_changes_nothing(host: FakeHost, original: bytes) -> None:
    path = host.write(FILE, original)
    host.script("environment", "check", code=1)
    host.script("environment", "apply")
    host.script("environment", "check")
    once, inode = path.read_bytes(), path.stat().st_ino

    host.script("environment", "apply")

    assert path.read_bytes() == once
    assert path.stat().st_ino == inode


def test_a_file_that_was_not_there_goes_with_the_package(host: FakeHost) -> None:
    host.script("environment", "apply")
    assert host.read(FILE).startswith("# consul-docker-host: begin")

    host.script("environment", "remove")

    assert not (host.root / FILE).exists()
    assert not (host.root / "var/lib/consul-docker-host").exists()


def test_a_block_that_stands_twice_becomes_one(host: FakeHost) -> None:
    host.write(FILE, "A=1\n")
    host.script("environment", "apply")
    twice = host.read(FILE) + host.read(FILE).partition("A=1\n")[2]
    host.write(FILE, twice)

    host.script("environment", "apply")
    assert host.read(FILE).count("begin") == 1

    host.script("environment", "remove")
    assert host.read(FILE) == "A=1\n"


def test_lines_after_the_block_stay_and_get_no_other_end(host: FakeHost) -> None:
    host.write(FILE, "A=1")
    host.script("environment", "apply")
    host.write(FILE, host.read(FILE) + "B=2\n")

    host.script("environment", "remove")

    assert host.read(FILE) == "A=1\nB=2\n"


def test_a_foreign_line_within_the_block_stays(host: FakeHost) -> None:
    host.write(FILE, "A=1\n")
    host.script("environment", "apply")
    host.write(FILE, host.read(FILE).replace("CONSUL_RPC", "MINE=3\nCONSUL_RPC"))

    host.script("environment", "remove")

    assert host.read(FILE) == "A=1\nMINE=3\n"


def test_a_lost_end_of_the_block_costs_no_foreign_line(host: FakeHost) -> None:
    host.write(FILE, "A=1\n")
    host.script("environment", "apply")
    host.write(FILE, host.read(FILE).replace("# consul-docker-host: end\n", "") + "B=2\n")

    host.script("environment", "remove")

    assert host.read(FILE) == "A=1\nB=2\n"


def test_the_administrators_own_value_wins_and_is_reported(host: FakeHost) -> None:
    host.write(FILE, "CONSUL_HTTP_ADDR=https://consul.example:8501\n")

    output = host.script("environment", "apply").stderr

    assert output.startswith("/etc/environment: CONSUL_HTTP_ADDR=https://consul.example:8501 is kept")
    assert host.read(FILE).count("CONSUL_HTTP_ADDR=") == 1
    host.script("environment", "remove")
    assert host.read(FILE) == "CONSUL_HTTP_ADDR=https://consul.example:8501\n"


def test_unmarked_lines_of_a_host_made_by_hand_stay_and_are_not_repeated(host: FakeHost) -> None:
    by_hand = "CONSUL_HTTP_ADDR=169.254.1.1:8500\nCONSUL_RPC_ADDR=169.254.1.1:8400\n"
    host.write(FILE, by_hand)

    done = host.script("environment", "apply")

    assert host.read(FILE) == by_hand
    assert done.stderr == ""


def test_a_symlink_stays_a_symlink(host: FakeHost) -> None:
    target = host.write("etc/environment.real", "A=1\n")
    (host.root / FILE).symlink_to("environment.real")

    host.script("environment", "apply")

    assert (host.root / FILE).is_symlink()
    assert "CONSUL_HTTP_ADDR" in target.read_text()


# The sockets of a Consul that ran before the package: whether the variables lead to it.
LISTENING = {
    "LISTEN 0 4096 127.0.0.1:8500 0.0.0.0:*\n": False,
    "LISTEN 0 4096 169.254.1.1:8500 0.0.0.0:*\nLISTEN 0 4096 127.0.0.1:8500 0.0.0.0:*\n": True,
    "LISTEN 0 4096 *:8500 *:*\n": True,
    "LISTEN 0 4096 127.0.0.1:8600 0.0.0.0:*\n": False,
    "": True,
}


@pytest.mark.parametrize("sockets", LISTENING)
def test_programs_find_a_consul_that_does_not_listen_at_our_address(host: FakeHost, sockets: str) -> None:
    """Nomad, Vault and Consul's own command ask 127.0.0.1 if nothing else is set."""
    host.write("var/lib/consul-docker-host/living-consul", "")
    listen(host, sockets)
    mark, mask = (host.root / path for path in ("var/lib/consul-docker-host/api-elsewhere", MASK))

    host.script("environment", "apply")

    assert ("CONSUL_HTTP_ADDR=" in host.read(FILE)) is LISTENING[sockets]
    assert mark.exists() is mask.is_symlink() is not LISTENING[sockets]
    host.script("environment", "check")
    listen(host, "LISTEN 0 4096 169.254.1.1:8500 0.0.0.0:*\n")
    host.script("environment", "check", code=0 if LISTENING[sockets] else 1)
    host.script("environment", "apply")
    assert "CONSUL_HTTP_ADDR=" in host.read(FILE)
    assert not mark.exists()
    assert not mask.parent.exists()


def test_a_host_whose_variables_demand_tls_keeps_its_address(host: FakeHost) -> None:
    host.write(FILE, "CONSUL_HTTP_SSL=true\n")
    host.script("environment", "apply")
    assert host.read(FILE) == "CONSUL_HTTP_SSL=true\n"
    host.script("environment", "remove")
    assert not (host.root / MASK).parent.exists()


OURS = "169.254.1.1,.consul"
PROXIES = [f"{name}=http://proxy.example:3128\n" for name in ("http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("own", "added"),
    [
        ("", f"no_proxy={OURS}\nNO_PROXY={OURS}\n"),
        ('no_proxy=""\n', f"no_proxy={OURS}\nNO_PROXY={OURS}\n"),
        ("no_proxy=localhost,.corp\n", f"no_proxy=localhost,.corp,{OURS}\n"),
        ('export NO_PROXY="localhost, .corp"\n', f'NO_PROXY="localhost, .corp,{OURS}"\n'),
        ("no_proxy=a\nNO_PROXY=b\n", f"no_proxy=a,{OURS}\nNO_PROXY=b,{OURS}\n"),
        ("no_proxy=a,169.254.1.1\n", f"no_proxy=a,{OURS}\n"),
        ("no_proxy='a, .consul, 169.254.1.1'\n", ""),
        ("no_proxy='*'\n", ""),
        ("no_proxy=169.254.1.10\n", f"no_proxy=169.254.1.10,{OURS}\n"),
        ("no_proxy=*.consul\n", f"no_proxy=*.consul,{OURS}\n"),
        ("no_proxy=localhost # not 169.254.1.1\n", f"no_proxy=localhost,{OURS}\n"),
    ],
)
@pytest.mark.parametrize("proxy", PROXIES)
def test_where_a_proxy_is_set_our_address_is_an_exception(host: FakeHost, proxy: str, own: str, added: str) -> None:
    host.write(FILE, proxy + own)

    host.script("environment", "apply")

    _, _, block = host.read(FILE).partition("CONSUL_RPC_ADDR=169.254.1.1:8400\n")
    assert block == f"{added}# consul-docker-host: end\n"
    host.script("environment", "apply")
    assert host.read(FILE).count("consul-docker-host: begin") == 1
    host.script("environment", "remove")
    assert host.read(FILE) == proxy + own


def test_a_block_with_only_the_address_gets_the_domain_at_an_upgrade(host: FakeHost) -> None:
    host.write(FILE, PROXIES[0])
    host.script("environment", "apply")
    new = host.read(FILE)
    host.write(FILE, new.replace(",.consul", ""))

    host.script("environment", "check", code=1)
    host.script("environment", "apply")

    assert host.read(FILE) == new


def test_without_a_proxy_there_is_no_exception(host: FakeHost) -> None:
    host.write(FILE, "no_proxy=localhost\n")
    host.script("environment", "apply")
    assert host.read(FILE).count("no_proxy=") == 1


@pytest.mark.parametrize(
    ("before", "after"),
    [
        ("", "[][]"),
        ("export http_proxy=http://proxy:1", f"[{OURS}][{OURS}]"),
        ("export HTTP_PROXY=http://proxy:1 no_proxy='a, *.b'", f"[a, *.b,{OURS}][]"),
        ("export http_proxy=http://proxy:1 no_proxy=a NO_PROXY=169.254.1.1", f"[a,{OURS}][{OURS}]"),
        ("export http_proxy=http://proxy:1 no_proxy='*'", "[*][]"),
    ],
)
def test_a_login_shell_with_a_proxy_has_the_exception(host: FakeHost, before: str, after: str) -> None:
    profile = host.root / "etc/profile.d/consul-docker-host.sh"
    text = profile.read_text().replace("-e /usr/lib", f"-e {host.root}/usr/lib")
    profile.write_text(text)
    for strict in ("", "set -eu; "):
        done = host.run(f'{strict}{before}\n. {profile}\nprintf "[%s][%s]" "${{no_proxy:-}}" "${{NO_PROXY:-}}"')
        assert done.stdout == after


@pytest.mark.parametrize(
    ("text", "obstacle"),
    [
        ("ports { http = -1, https = 8500 }\n", "only with TLS"),
        ("ports { http = 8321 }\n", "at port 8321"),
        ('addresses { http = "unix:///run/consul.sock" }\n', "at a Unix socket"),
        ('addresses { http = "unix:///run/consul.sock 127.0.0.1" }\n', ""),
        ('client_addr = "0.0.0.0"\n', ""),
    ],
)
@pytest.mark.parametrize("ran_before", [True, False])
def test_programs_are_not_sent_to_a_port_with_another_service(
    host: FakeHost, text: str, obstacle: str, ran_before: bool
) -> None:
    if ran_before:
        host.write("var/lib/consul-docker-host/living-consul", "")
    for path, content in existing(text):
        host.write(path, content)
    listen(host, "LISTEN 0 0 0.0.0.0:8500 0.0.0.0:*\n")
    host.script("render", "consul", "--now")
    host.script("environment", "apply")
    assert ("CONSUL_HTTP_ADDR" in host.read(FILE)) is (not obstacle)
    mark = host.root / "var/lib/consul-docker-host/api-elsewhere"
    assert obstacle in (mark.read_text() if mark.exists() else "")
