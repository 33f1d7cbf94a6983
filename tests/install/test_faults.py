"""What goes wrong on an existing host is named at once, takes nothing else along, and heals when it is mended.

The faults follow each other on the shared host; each is mended by the remedy that the check gave, word for word, or by
taking back the file. Nobody restarts anything beyond that.
"""

import contextlib
import json
import subprocess
import time
from collections.abc import Iterator

import pytest

from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.speed import is_within
from tests.install.check_kit import BOUND_SECONDS, faults, wait_for_line, wait_until_healed
from tests.support.containers import upstream
from tests.support.packages import ADDRESS, DIG, DNS_ANSWERS, NAME, wait_for_consul

pytestmark = pytest.mark.runs_on("debian-13")

CONSUL_FILE = "/etc/consul.d/zz-story.json"
DNSMASQ_FILE = "/etc/dnsmasq.d/zz-story.conf"
SETTINGS = f"/etc/default/{NAME}"
# As servers do, it takes a port on which connections that Consul has closed are still in TIME-WAIT.
HOLDER = """
[Service]
ExecStart=/usr/bin/perl -MIO::Socket::INET -e '$$s = IO::Socket::INET->new(@NEW@) or die $$!; sleep'
"""
OPTIONS = 'LocalAddr => "@AT@", Listen => 5, ReuseAddr => 1'


@contextlib.contextmanager
def mended(host: Host, undo: str = "true") -> Iterator[None]:
    """Take the fault back at the end of the block and wait until the host has healed by itself."""
    try:
        yield
    finally:
        host.run(undo, check=False)
    begin = time.monotonic()
    wait_until_healed(host)
    print(f"healed after {time.monotonic() - begin:.1f} s")


@contextlib.contextmanager
def without_watch(host: Host) -> Iterator[None]:
    """Stop what would put address and guard back."""
    host.run("systemctl stop consul-docker-host-watch")
    try:
        yield
    finally:
        host.run("systemctl start consul-docker-host-watch")


@contextlib.contextmanager
def failing_lists(host: Host) -> Iterator[None]:
    """Let dnsmasq meet a vanished interface whenever it lists the host's addresses.

    Between its look at the addresses and its question for each one's interface a container may end.
    """
    processes = host.container.top(ps_args="-eo pid,comm")["Processes"]
    (pid,) = [number for number, name in processes if name == "dnsmasq"]
    argv = ["strace", "-o", "/dev/null", "-e", "trace=ioctl", "-e", "inject=ioctl:error=ENODEV", "-p", pid]
    with subprocess.Popen(argv, stderr=subprocess.PIPE, text=True) as process:
        try:
            assert process.stderr is not None
            assert "attached" in process.stderr.readline()
            yield
        finally:
            process.terminate()


@pytest.fixture(scope="module", autouse=True)
def healthy(server: Host) -> None:
    """Begin with a host on which nothing is wrong, so that each test must leave it without any fault."""
    server.wait_until(lambda: not faults(server), 30)


def test_check_is_quick_on_a_healthy_host(server: Host) -> None:
    clock = server.output(f"begin=$(date +%s%N); {NAME} check >/dev/null; echo $(($(date +%s%N) - begin))")
    print(f"the walk took {int(clock) / 1e9:.2f} s")
    assert is_within(int(clock) / 1e9, 5)


def test_dnsmasq_is_given_the_hosts_addresses_again_after_losing_them(server: Host) -> None:
    container_ends = "ip link add other type veth peer name another && ip link delete other"
    undo = f"ip address delete 192.0.2.77/32 dev lo; mv /etc/dnsmasq.conf.was /etc/dnsmasq.conf; rm {DNSMASQ_FILE}"
    with mended(server, f"{undo}; {NAME} apply"):
        # Only a dnsmasq that follows the host's addresses looks at them again.
        server.run("sed -i.was '/^bind-interfaces/d' /etc/dnsmasq.conf")
        server.put(DNSMASQ_FILE, "bind-dynamic\n")
        server.run(f"{NAME} apply")
        server.wait_until(f"pgrep -af bind-dynamic || ! grep -q bind-interfaces /run/{NAME}/dnsmasq.env", 10)
        server.wait_until(DNS_ANSWERS, 10)
        with without_watch(server):
            with failing_lists(server):
                server.run("ip address add 192.0.2.77/32 dev lo")
                server.wait_until(f"! {DNS_ANSWERS}", 20, what="its look at the addresses has failed")
            server.run(container_ends)
            assert server.run(DNS_ANSWERS, check=False).returncode != 0, "it looks again by itself"
        # The watch looks once a minute, and 5 s after its start.
        server.run(container_ends)
        server.wait_until(DNS_ANSWERS, 10, what="dnsmasq answers again")


def test_a_wrong_line_in_the_settings_is_reported_by_its_number(server: Host) -> None:
    number = len(server.file(SETTINGS).text.splitlines()) + 1
    with mended(server, f"sed -i '{number}d' {SETTINGS}"):
        server.run(f"echo 'what is this' >>{SETTINGS}")
        assert wait_for_line(server, "settings", f"{SETTINGS}:{number}: ").state == "warn"
        output = server.run([NAME, "apply"], check=False)
        assert output.returncode == 1
        assert f"{SETTINGS}:{number}: " in output.stderr
        assert faults(server) == {"settings"}


def test_an_invalid_file_ends_consul_alone_and_its_removal_repairs_it(server: Host) -> None:
    with mended(server, f"rm {CONSUL_FILE}"):
        server.put(CONSUL_FILE, '{"service":\n  {"name": x}}\n')
        server.run("systemctl restart consul")
        line = wait_for_line(server, "consul", f"{CONSUL_FILE}:2: ")
        assert (line.state, line.remedy) == ("broken", "fix that file; Consul then starts by itself")
        assert f"{CONSUL_FILE}:2: " in server.output("journalctl --no-pager -u consul -n 50")
        assert faults(server) == {"consul", "dns", "resolver"}
        assert server.output(f"{DIG} {upstream.NAME}") == upstream.ADDRESS


def restart_with_edit(host, edit):
    """Restart Consul, and run a command after the package's steps but before the agent reads its files."""
    drop_in = "/run/systemd/system/consul.service.d/zzz-edit.conf"
    host.run(f"printf '[Service]\\nExecStartPre=+{edit}\\n' | install -D -m 644 /dev/stdin {drop_in}")
    host.run("systemctl daemon-reload && systemctl restart consul")
    host.run(f"rm {drop_in} && systemctl daemon-reload")
    wait_for_consul(host)


def test_an_invalid_file_that_is_removed_during_the_start_leaves_no_warning(server):
    with mended(server, f"{NAME} apply"):
        server.put(CONSUL_FILE, '{"service": {"name": x}}\n')
        restart_with_edit(server, f"/bin/rm {CONSUL_FILE}")
        wait_until_healed(server)


def test_an_edit_needs_a_restart_only_if_it_comes_after_the_agent_has_read_the_file(server):
    with mended(server, f"rm {CONSUL_FILE}; {NAME} apply"):
        server.put("/etc/early.json", '{"leave_on_terminate": false}\n')
        restart_with_edit(server, f"/bin/mv /etc/early.json {CONSUL_FILE}")
        assert "restart consul" not in server.run([NAME, "plan"], check=False).stdout
        server.run("systemctl restart consul")
        wait_for_consul(server)
        server.put(CONSUL_FILE, "{}\n")
        assert "restart consul" in server.run([NAME, "plan"], check=False).stdout


@pytest.mark.long
def test_an_unknown_key_of_consul_is_named_with_its_file(server: Host) -> None:
    with mended(server, f"rm {CONSUL_FILE}"):
        server.put(CONSUL_FILE, '{"servce": {"name": "x"}}\n')
        assert wait_for_line(server, "consul", "is running, but would fail to restart").state == "warn"
        server.run("systemctl restart consul")
        line = wait_for_line(server, "consul", "cannot start")
        assert CONSUL_FILE in line.text
        assert "servce" in line.text


@pytest.mark.long
def test_check_reports_missing_consul_hcl(server: Host) -> None:
    """HashiCorp's unit wants its main file."""
    with mended(server, "mv /etc/consul.d/consul.away /etc/consul.d/consul.hcl; systemctl restart consul"):
        server.run("mv /etc/consul.d/consul.hcl /etc/consul.d/consul.away; systemctl restart consul")
        line = wait_for_line(server, "consul", "does not start without /etc/consul.d/consul.hcl")
        server.run(line.remedy)
        wait_until_healed(server)


@pytest.mark.long
def test_a_file_that_consul_may_not_read_is_named(server: Host) -> None:
    with mended(server, f"rm {CONSUL_FILE}"):
        server.put(CONSUL_FILE, "{}\n", mode=0o600)
        server.run("systemctl restart consul")
        assert "permission denied" in wait_for_line(server, "consul", CONSUL_FILE).text


def test_a_broken_fragment_ends_dnsmasq_alone_and_its_removal_repairs_it(server: Host) -> None:
    with mended(server, f"rm {DNSMASQ_FILE}"):
        server.put(DNSMASQ_FILE, "# story\nfrobnicate=1\n")
        assert wait_for_line(server, "dnsmasq", "would fail to restart").state == "warn"
        server.run("systemctl restart dnsmasq", check=False)
        line = wait_for_line(server, "dnsmasq", "cannot start")
        assert f"line 2 of {DNSMASQ_FILE}" in line.text
        # By its name: the journal does not always learn the unit of a process that ends at once.
        assert f"line 2 of {DNSMASQ_FILE}" in server.output("journalctl --no-pager -t dnsmasq -n 400")
        assert server.output(f"curl --silent http://{ADDRESS}:8500/v1/status/leader") != ""


def test_bind_interfaces_is_named_with_its_file(server: Host) -> None:
    with mended(server, f"rm {DNSMASQ_FILE}"):
        server.put(DNSMASQ_FILE, "bind-interfaces\nbind-dynamic\n")
        server.run("systemctl restart dnsmasq", check=False)
        server.wait_until(lambda: not server.service("dnsmasq").is_active, 5)
        line = wait_for_line(server, "dnsmasq", f"bind-dynamic in {DNSMASQ_FILE}")
        assert line.state == "broken"


@pytest.mark.parametrize(
    ("unit", "link", "at"),
    [
        ("consul", "consul", f"{ADDRESS}:8500"),
        pytest.param("consul", "consul", f"{ADDRESS}:8600", marks=pytest.mark.long),
        ("dnsmasq", "dnsmasq", f"{ADDRESS}:53"),
    ],
)
def test_a_port_that_another_holds_is_named_with_its_holder(server: Host, unit: str, link: str, at: str) -> None:
    server.put("/etc/systemd/system/holder.service", HOLDER.replace("@NEW@", OPTIONS).replace("@AT@", at))
    with mended(server, "systemctl stop holder; rm /etc/systemd/system/holder.service; systemctl daemon-reload"):
        server.run(f"systemctl daemon-reload; systemctl stop {unit}; systemctl start holder")
        server.wait_until(f"ss -Hlnt | grep -qF {at}", 5)
        server.run(f"systemctl start --no-block {unit}")
        line = wait_for_line(server, link, f"{at} is held by perl")
        assert line.command == "systemctl disable --now holder.service"
        server.run(line.command)
        wait_until_healed(server)


@pytest.mark.parametrize(
    ("name", "damage", "text"),
    [
        ("address", f"ip address del {ADDRESS}/32 dev dummy0", "not on dummy0"),
        pytest.param("link", "ip link set dummy0 down", "is down", marks=pytest.mark.long),
        pytest.param("link", "ip link del dummy0", "is missing", marks=pytest.mark.long),
        ("guard", "nft delete table ip consul_docker_host", "reachable from the network"),
        ("environment", "sed -i /^CONSUL/d /etc/environment", "missing"),
        pytest.param("consul", "systemctl stop consul", "is stopped", marks=pytest.mark.long),
        pytest.param("dnsmasq", "systemctl stop dnsmasq", "is stopped", marks=pytest.mark.long),
        pytest.param("dnsmasq", "systemctl mask --now dnsmasq", "is masked", marks=pytest.mark.long),
        pytest.param("consul", "systemctl mask --now consul", "is masked", marks=pytest.mark.long),
    ],
)
def test_the_remedy_fixes_the_fault(server: Host, name: str, damage: str, text: str) -> None:
    with without_watch(server), mended(server):
        server.run(damage)
        line = wait_for_line(server, name, text)
        server.run(line.command)


def test_a_sandboxed_unit_renders_what_the_start_of_consul_did(server):
    """Any difference would restart Consul whenever Docker or dnsmasq is upgraded."""
    files = f"cat /run/{NAME}/base.d/* /run/{NAME}/consul.d/*"
    before = server.output(files)
    server.run(f"systemctl start {NAME}-late.service")
    assert server.output(files) == before


def test_an_uninstalled_consul_is_reported_and_starts_once_reinstalled(server: Host) -> None:
    with mended(server, "mv /usr/bin/consul.away /usr/bin/consul"):
        server.run("mv /usr/bin/consul /usr/bin/consul.away")
        assert wait_for_line(server, "consul", "would fail to restart").state == "warn"
        server.run("systemctl restart consul")
        line = wait_for_line(server, "consul", "not installed")
        assert line.state == "broken"
        assert "install consul" in line.remedy
        assert server.output(f"{DIG} {upstream.NAME}") == upstream.ADDRESS


@pytest.mark.long
def test_check_ends_in_time_when_all_services_hang(server: Host) -> None:
    with mended(server, "systemctl kill --signal=CONT consul dnsmasq"):
        server.run("systemctl kill --signal=STOP consul dnsmasq")
        # A check that times out looks a second time.
        for command, bound in (("check", 2 * BOUND_SECONDS), ("status", BOUND_SECONDS)):
            begin = time.monotonic()
            output = server.run([NAME, command], check=False, seconds=bound + 10).stdout
            assert command == "status" or ("timed out" in output and "restart" not in output), output
            print(f"{command}: {time.monotonic() - begin:.1f} s")
            assert is_within(time.monotonic() - begin, bound)


def test_check_works_for_an_unprivileged_user(server: Host) -> None:
    user = "setpriv --reuid=65534 --regid=65534 --clear-groups"
    result = server.run(f"{user} {NAME} check --json", check=False)
    lines = {item["name"]: item for item in json.loads(result.stdout)["links"]}
    assert {name for name, line in lines.items() if line["state"] == "broken"} == set()
    assert lines["guard"]["text"] == "only root can check this"
    assert {lines[name]["state"] for name in ("link", "address", "consul", "api", "joined", "dns", "dnsmasq")} == {"ok"}


def test_status_shows_the_node_and_its_cluster(server: Host) -> None:
    server.run(f"for one in 1 2 3 4; do {DIG} {upstream.NAME} @{ADDRESS}; done")
    output = server.output([NAME, "status"])
    print(output)
    assert f"server in dc1, advertises {server.address()}" in output
    assert "1: 1 alive, 0 failed" in output
    assert "% of " in output
    assert "consul.service             active for" in output
