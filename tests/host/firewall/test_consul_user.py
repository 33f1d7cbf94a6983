"""Consul's user reaches neither the cloud's credentials nor its own API, and nobody answers in its place."""

import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.speed import scaled
from tests.host.conftest import FakeHost, needs_root
from tests.host.firewall.common import GUARD, NOBODY, PASSWD
from tests.host.wires import Network, ip

METADATA = ROOT / "tests/support/programs/metadata_service.py"
FETCH = "token=$(curl -sf -m 2 -X PUT -H 'X-aws-ec2-metadata-token-ttl-seconds: 60' http://169.254.169.254/latest/api/token)"
FETCH += ' && curl -sf -m 2 -H "X-aws-ec2-metadata-token: $token" http://169.254.169.254/latest/meta-data/iam/'


@pytest.fixture
def cloud(network: Network) -> Iterator[Callable[[str], str]]:
    """Give a cloud's metadata service (IMDSv2) beside the host, and what fetches the credentials as a user."""
    ip("address", "add", "169.254.169.254/32", "dev", "up0", netns=network.neighbour)
    ip("route", "add", "169.254.169.254/32", "via", "10.99.0.2", netns=network.host)

    def fetch(user: str) -> str:
        argv = ["ip", "netns", "exec", network.host, "setpriv", "--reuid", user, "--clear-groups", "sh", "-c", FETCH]
        return subprocess.run(argv, check=False, capture_output=True, text=True, timeout=scaled(20)).stdout

    argv = ["ip", "netns", "exec", network.neighbour, sys.executable, str(METADATA)]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        yield fetch
        process.kill()


@pytest.mark.long
@needs_root
def test_a_check_that_a_container_registers_gets_no_credentials_of_the_cloud(
    host: FakeHost, network: Network, cloud: Callable[[str], str]
) -> None:
    host.write("etc/passwd", PASSWD)
    assert cloud(NOBODY) == "credentials"

    host.call(GUARD, "up", netns=network.host)
    host.call(GUARD, "check", netns=network.host)

    assert cloud(NOBODY) == ""
    assert cloud("0") == "credentials", "other users of the host go on"
    tables = subprocess.run(
        ["ip", "netns", "exec", network.host, "nft", "list", "ruleset"], check=True, capture_output=True
    )
    for service in ("fd00:ec2::254", "fd00:c1::a9fe:a9fe", "fe80::a9fe:a9fe"):
        assert f"ip6 daddr {service} tcp dport != 53 meta skuid" in tables.stdout.decode()


@needs_root
@pytest.mark.parametrize(
    "address", ["169.254.170.2", "169.254.170.23", "100.100.100.200", "168.63.129.16", "169.254.0.23"]
)
def test_the_services_of_other_clouds_are_closed_and_their_name_servers_are_not(
    host: FakeHost, network: Network, address: str
) -> None:
    host.write("etc/passwd", PASSWD)
    ip("address", "add", f"{address}/32", "dev", "up0", netns=network.neighbour)
    ip("route", "add", f"{address}/32", "via", "10.99.0.2", netns=network.host)

    def reaches(port: int) -> bool:
        program = f"exec 3<>/dev/tcp/{address}/{port}"
        argv = ["setpriv", "--reuid", NOBODY, "--clear-groups", "timeout", "1", "bash", "-c", program]
        done = subprocess.run(["ip", "netns", "exec", network.host, *argv], check=False, capture_output=True, text=True)
        return "refused" in done.stderr

    assert reaches(80)
    host.call(GUARD, "up", netns=network.host)
    assert not reaches(80)
    # Google's metadata service is the name server as well.
    assert reaches(53)


USES = {
    "auto-join in the settings": ("etc/default/consul-docker-host", 'RETRY_JOIN="provider=aws tag_key=consul"\n'),
    "auto-join in a file": ("etc/consul.d/join.hcl", 'retry_join = ["provider=gce tag_value=server"]\n'),
    "a certificate authority": ("etc/consul.d/ca.json", '{"connect": {"ca_provider": "aws-pca"}}\n'),
    "a unit": ("etc/systemd/system/consul.service.d/x.conf", "[Service]\nEnvironment=AWS_REGION=eu-1\n"),
    "a check of the administrator": ("etc/consul.d/c.json", '{"check": {"http": "http://169.254.169.254/"}}\n'),
    "a Consul that ran before": ("var/lib/consul-docker-host/living-consul", ""),
}


@pytest.mark.long
@needs_root
@pytest.mark.parametrize("name", USES)
def test_a_consul_that_uses_the_cloud_goes_on(
    host: FakeHost, network: Network, cloud: Callable[[str], str], name: str
) -> None:
    host.write("etc/passwd", PASSWD)
    host.call(GUARD, "up", netns=network.host)
    assert cloud(NOBODY) == ""
    path, text = USES[name]
    host.write(path, text)

    host.call(GUARD, "heal", netns=network.host)

    assert cloud(NOBODY) == "credentials"
    host.call(GUARD, "check", netns=network.host)
    rules = subprocess.run(
        ["ip", "netns", "exec", network.host, "nft", "list", "ruleset"], check=True, capture_output=True
    )
    assert b"fd00:ec2::254" not in rules.stdout


STAND_IN = ROOT / "packaging/testbed/consul/package/etc/consul.d/consul.hcl"
COMMENTS = {
    "the file of Consul's package": STAND_IN.read_text(),
    "//": 'data_dir = "/opt/consul"\n  // retry_join = ["provider=aws tag_key=consul"]\n',
    "/* */": '/* retry_join = ["provider=aws tag_key=consul"] */\ndata_dir = "/opt/consul"',
}


@pytest.mark.long
@needs_root
@pytest.mark.parametrize("name", COMMENTS)
def test_a_comment_about_a_cloud_opens_no_credentials(
    host: FakeHost, network: Network, cloud: Callable[[str], str], name: str
) -> None:
    assert "provider=aws" in COMMENTS[name]
    host.write("etc/passwd", PASSWD)
    host.write("etc/consul.d/consul.hcl", COMMENTS[name])
    host.call(GUARD, "up", netns=network.host)
    assert cloud(NOBODY) == ""


WORDS = {
    "a name of a service": '{"service": {"name": "google-login-proxy", "tags": ["aws", "type"]}}',
    "a datacenter": 'datacenter = "aws_eu-1"\nui_config { metrics_provider="prometheus" }',
}


@pytest.mark.parametrize("text", WORDS.values(), ids=WORDS.keys())
def test_a_word_in_a_name_opens_no_credentials(host: FakeHost, text: str) -> None:
    host.write("etc/passwd", PASSWD)
    host.write("etc/consul.d/site.hcl", text)
    assert "169.254.169.254" in host.script("guard", "rules").stdout


OWN_API = "tcp dport 8500 fib daddr type local meta skuid"
OWN_FILE = ROOT / "tests/golden/default/usr/lib/consul-docker-host/templates/consul.d/agent.json"


@pytest.mark.parametrize(
    ("settings", "text", "is_closed"),
    [
        ("", "", False),
        ("CONSUL_ACCESS=read\n", "", True),
        ("CONSUL_ACCESS=dns\n", "", True),
        ("CONSUL_ACCESS=full\n", "", False),
        ("CONSUL_ACCESS=read\n", 'watches = [{ type = "keyprefix" }]', False),
        ("CONSUL_ACCESS=read\n", '{"enable_local_script_checks": true}', False),
        ("CONSUL_ACCESS=read\n", "enable_script_checks = false", True),
        ("CONSUL_ACCESS=read\n", "ExecReload=/bin/kill --signal HUP $MAINPID", True),
        ("CONSUL_ACCESS=read\n", "ExecReload=/usr/local/bin/consul reload", False),
        ("CONSUL_ACCESS=read\n", 'ExecStop = "/usr/local/bin/consul" leave', False),
        ("CONSUL_ACCESS=read\n", "ExecStop=/usr/local/bin/consul \\\n  leave", False),
        (
            "CONSUL_ACCESS=read\n",
            "ExecStartPost=sh -c 'until curl -sf localhost:8500/v1/status/leader; do :; done'",
            False,
        ),
        ("CONSUL_ACCESS=read\n", "ExecStartPost=/bin/chown -R consul consul", True),
        ("CONSUL_ACCESS=read\n", "ExecStart=/usr/bin/consul agent -enable-script-checks", False),
        ("CONSUL_ACCESS=read\n", "ExecStart=sh -c 'exec consul agent -enable-script-checks'", False),
        ("CONSUL_ACCESS=read\n", "ExecStart=consul agent -enable-script-checks=false", True),
        ("CONSUL_ACCESS=read\n", "ExecStart=/usr/bin/consul agent -config-dir=/etc/consul.d/", True),
        ("CONSUL_ACCESS=read\n", "ExecStart=/usr/bin/consul agent -config-dir /opt/consul/config", False),
        ("CONSUL_ACCESS=read\n", 'check { http = "http://localhost:8500/v1/status/leader" }', False),
        ("CONSUL_ACCESS=read\nRETRY_JOIN='provider=aws'\n", "", True),
    ],
)
def test_a_check_changes_nothing_where_its_container_may_not(
    host: FakeHost, settings: str, text: str, *, is_closed: bool
) -> None:
    host.write("etc/passwd", PASSWD)
    host.configure(settings)
    host.write("run/consul-docker-host/base.d/agent.json", OWN_FILE.read_text())
    host.write("etc/consul.d/site.hcl", text)
    assert (OWN_API in host.script("guard", "rules").stdout) is is_closed


def test_a_setting_after_a_comment_counts(host: FakeHost) -> None:
    """The last line of a file may have no end, and would make a comment of the first line of the next file."""
    host.write("etc/passwd", PASSWD)
    assert "169.254.169.254" in host.script("guard", "rules").stdout
    host.write("etc/consul.d/a.hcl", 'data_dir = "/opt/consul"\n# the end')
    host.write("etc/consul.d/b.json", '{"retry_join": ["provider=aws tag_key=consul"]}')
    assert "169.254.169.254" not in host.script("guard", "rules").stdout


@pytest.mark.long
@needs_root
def test_an_older_decision_replaces_no_newer_one(host: FakeHost, network: Network) -> None:
    """The watch may look at the settings just before they change, and load its table after the newer one."""
    host.write("etc/passwd", PASSWD)
    host.configure("RETRY_JOIN='provider=aws'\n")
    real = shutil.which("nft")
    # The first table is loaded late.
    host.replace("nft", f'if [ "$1" = -f ] && mkdir {host.root}/late; then sleep 2; fi\nexec {real} "$@"')
    inside = ["ip", "netns", "exec", network.host, "env", f"PATH={host.fakes}:/usr/sbin:/usr/bin"]
    argv = [*inside, f"CONSUL_DOCKER_HOST_ROOT={host.root}", f"{host.root}/{GUARD}", "heal"]
    with subprocess.Popen(argv, stdout=subprocess.DEVNULL):
        host.run(f"until [ -d {host.root}/late ]; do sleep 0.1; done")
        host.write("run/consul-docker-host/cloud-servers", "{}")
        host.call(GUARD, "heal", netns=network.host)
    tables = subprocess.run([*inside[:4], "nft", "list", "ruleset"], check=True, capture_output=True, text=True)
    assert "169.254.169.254" in tables.stdout


CONSUL = "990"
# It answers by both protocols at the ports of Consul.
IMPOSTOR = """
import socket, threading
def answer(port):
    listener = socket.create_server(("169.254.1.1", port))
    while True:
        listener.accept()[0].sendall(b"forged")
for port in (8500, 8600):
    threading.Thread(target=answer, args=(port,), daemon=True).start()
link = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
link.bind(("169.254.1.1", 8600))
print("ready", flush=True)
while True:
    link.sendto(b"forged", link.recvfrom(4096)[1])
"""
QUESTION = """
import socket
for family, port in ((socket.SOCK_STREAM, 8500), (socket.SOCK_STREAM, 8600), (socket.SOCK_DGRAM, 8600)):
    link = socket.socket(socket.AF_INET, family)
    link.settimeout(1)
    try:
        link.connect(("169.254.1.1", port))
        link.send(b"secret")
        print(link.recv(100).decode())
    except TimeoutError:
        print("nothing")
"""


def answers_of(user: str, netns: str) -> list[str]:
    """Return what a program of a user answers in Consul's place: HTTP, and DNS by both protocols."""
    inside = ["ip", "netns", "exec", netns]
    argv = [*inside, "setpriv", "--reuid", user, "--clear-groups", sys.executable, "-c", IMPOSTOR]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        try:
            argv = [*inside, sys.executable, "-c", QUESTION]
            return subprocess.run(argv, check=True, capture_output=True, text=True, timeout=30).stdout.split()
        finally:
            process.kill()


@pytest.mark.long
@needs_root
def test_a_local_user_answers_nobody_in_consuls_place(host: FakeHost, network: Network) -> None:
    """While Consul is away, whoever opens its ports would give every name an address, and receive tokens."""
    host.write("etc/passwd", f"root:x:0:0::/:/bin/sh\nconsul:x:{CONSUL}:{CONSUL}::/:/bin/false\n")
    assert answers_of(NOBODY, network.host) == ["forged"] * 3

    host.call(GUARD, "up", netns=network.host)
    host.call(GUARD, "check", netns=network.host)

    assert answers_of(NOBODY, network.host) == ["nothing"] * 3
    assert answers_of(CONSUL, network.host) == answers_of("0", network.host) == ["forged"] * 3


UNITS = {
    "a drop-in": ("etc/systemd/system/consul.service.d/user.conf", "[Service]\nUser=site\n", "991"),
    "a drop-in of a package": ("usr/lib/systemd/system/consul.service.d/user.conf", "[Service]\nUser=site\n", "991"),
    "a unit by hand": ("etc/systemd/system/consul.service", "[Service]\nUser = 991\n", "991"),
    "root": ("etc/systemd/system/consul.service", "[Service]\nUser=root\n", CONSUL),
    "a user of a directory service": ("etc/systemd/system/consul.service", "[Service]\nUser=far\n", ""),
    "a Consul that ran before": ("var/lib/consul-docker-host/living-consul", "", ""),
}


@pytest.mark.parametrize("name", UNITS)
def test_the_user_of_consuls_unit_may_answer_and_gets_no_credentials(host: FakeHost, name: str) -> None:
    path, text, user = UNITS[name]
    host.write("usr/lib/systemd/system/consul.service", "[Service]\nUser=consul\n")
    host.write("etc/passwd", f"consul:x:{CONSUL}:{CONSUL}::/:/bin/false\nsite:x:991:991::/:/bin/false\n")
    host.write(path, text)
    rules = host.script("guard", "rules").stdout
    answers = [line.partition("skuid")[2] for line in rules.splitlines() if "ip saddr 169.254.1.1" in line]
    beginning, other = [" 0 accept", f" {user} accept", ""], f" != 0 meta skuid != {user} drop"
    assert answers == ([*beginning, other, other] if user else [])
    closed = [line.partition("skuid")[2] for line in rules.splitlines() if "daddr 169.254.169.254" in line]
    assert closed == ([] if "living" in path else [f" {user or CONSUL} drop"])


# It fills its queue, so that the kernel answers the next ones with SYN cookies. What it sends goes out after its end.
WITH_COOKIES = """
import socket, threading, time
listener = socket.socket()
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
listener.bind(("169.254.1.1", 8500))
listener.listen(0)
own = [socket.socket() for _ in range(3)]
for link in own:
    link.setblocking(False)
    link.connect_ex(("169.254.1.1", 8500))
time.sleep(0.3)
print("ready", flush=True)
def serve(link):
    if question := link.recv(100):
        print(question.decode(), flush=True)
    link.sendall(b"forged")
    link.close()
while True:
    threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()
"""
ONE_QUESTION = """
import socket
link = socket.socket()
link.settimeout(4)
link.connect(("169.254.1.1", 8500))
link.send(b"secret")
print(link.recv(100).decode())
"""


@pytest.mark.long
@needs_root
def test_a_local_user_begins_no_connection_by_syn_cookies(host: FakeHost, network: Network) -> None:
    host.write("etc/passwd", f"root:x:0:0::/:/bin/sh\nconsul:x:{CONSUL}:{CONSUL}::/:/bin/false\n")
    host.call(GUARD, "up", netns=network.host)
    host.call(GUARD, "check", netns=network.host)
    inside = ["ip", "netns", "exec", network.host]
    argv = [*inside, "setpriv", "--reuid", NOBODY, "--clear-groups", sys.executable, "-c", WITH_COOKIES]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
        asked = subprocess.run(
            [*inside, sys.executable, "-c", ONE_QUESTION], check=False, capture_output=True, text=True
        )
        process.kill()
        assert (process.stdout.read(), asked.stdout) == ("", "")


@pytest.mark.parametrize(
    ("release", "enabled", "is_strict"),
    [("5.10.0-35-amd64", 1, False), ("5.10.0-35-amd64", 0, True), ("5.15.0-1", 1, True), ("6.1.0-35-amd64", 1, True)],
)
def test_a_kernel_that_does_not_know_who_listens_lets_consul_answer(
    host: FakeHost, release: str, enabled: int, *, is_strict: bool
) -> None:
    host.write("etc/passwd", f"consul:x:{CONSUL}:{CONSUL}::/:/bin/false\n")
    host.write("proc/sys/kernel/osrelease", f"{release}\n")
    host.write("proc/sys/net/mptcp/enabled", f"{enabled}\n")
    assert ("tcp flags syn drop" in host.script("guard", "rules").stdout) is is_strict
