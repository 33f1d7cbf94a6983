"""Scenario: a reader copies the commands of "Getting started" to two hosts, and sees what the page shows.

Commands and output are read from the page. The hosts are plain ones: Consul comes from an archive that has the name of
HashiCorp's and a key of its own, and Docker from Debian's.
"""

import re
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.bases import Bases
from consul_docker_host.testbed.consul_binary import VERSION
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import execute, put_file, temporary_container
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.speed import is_within
from tests.support.containers.upstream import Upstream
from tests.support.containers.with_docker import load_images
from tests.support.documented import Step, is_shown, replaced, shell_blocks, steps
from tests.support.observing import reading
from tests.support.packages import ADDRESS, NAME, Installer
from tests.support.programs.consul_archive import ConsulArchive, consul_archive
from tests.support.tested import DIST

pytestmark = [
    pytest.mark.family("deb"),
    pytest.mark.runs_on("debian-13"),
    pytest.mark.long_also_on("debian-12"),
    pytest.mark.sequence,
    pytest.mark.timeout(900),
]

PAGE = ROOT / "docs" / "getting-started.md"
SHOWN = {"host-1": "10.0.0.1", "host-2": "10.0.0.2"}
GUIDE = ROOT / "docs" / "operate" / "own-secrets.md"
KEY = "/etc/consul-secrets/gossip.key"
BOTH_ALIVE = f'[ "$(consul members -http-addr=http://{ADDRESS}:8500 | grep -c " alive ")" = 2 ]'
PROMISED_SECONDS = 600.0
# How long Consul may need to start, to join and to elect a leader.
ANSWER_SECONDS = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Reader:
    """The two hosts, and their addresses by those that the page has for them."""

    hosts: tuple[Host, Host]
    addresses: dict[str, str]
    clipboard: list[str] = field(default_factory=list)

    def run(self, host: Host, command: str, *, check: bool = True) -> str:
        """Run a command; a join token is copied from its output, and pasted where one is asked for."""
        if command == f"{NAME} join -":
            host.put("/root/pasted", self.clipboard[-1], mode=0o600)
            command += " </root/pasted"
        output = run(host, command, check=check)
        if command == f"{NAME} token":
            self.clipboard.append(output)
        return output

    def follow(self, step: Step) -> None:
        """Run the commands of a step; the last one prints what the page shows, at once or soon."""
        host = next(host for host in self.hosts if host.name == step.host)
        shown = replaced(step.output, self.addresses)
        if "docker run" in step.block:
            load_images(host)
        *first, last = (replaced(command, self.addresses) for command in step.commands)
        for command in first:
            self.run(host, command)
        if not shown:
            self.run(host, last)
            return
        printed: list[str] = []

        def is_as_shown() -> bool:
            printed.append(self.run(host, last, check=False))
            return is_shown(printed[-1], shown)

        try:
            host.wait_until(is_as_shown, ANSWER_SECONDS)
        except AssertionError:
            pytest.fail(f"{PAGE.name}: {last}\nis to print\n{shown}\nand prints\n{printed[-1]}", pytrace=False)


def run(host: Host, command: str, *, check: bool = True) -> str:
    """Run a command as root does in a login shell, and return what it prints."""
    line = f"cd /root; yes '' | {{ {command}\n}}"
    return host.run(["bash", "-lc", line], check=check, seconds=180).stdout


@pytest.fixture(scope="session")
def image(bases: Bases) -> str:
    """Give the image of a host as the page asks for it."""
    return bases.docker_host()


@pytest.fixture(scope="module")
def archive(lab: Lab, image: str) -> Iterator[ConsulArchive]:
    """Give the archive of Consul, at this machine's address in the network of the hosts."""
    with temporary_container(lab.client, image) as container:
        _, codename, _ = execute(container, ["sh", "-c", '. /etc/os-release; printf %s "$VERSION_CODENAME"'])
    lab.network.reload()
    with consul_archive(lab.network.attrs["IPAM"]["Config"][0]["Gateway"], codename.decode()) as running:
        yield running


@pytest.fixture(scope="module")
def reader(
    lab: Lab,
    image: str,
    archive: ConsulArchive,
    upstream: Upstream,
    installer: Installer,
) -> Iterator[Reader]:
    """Give a reader with the package and install.sh in root's home directory on both hosts."""
    file = re.findall(r"dist/(\S+\.deb)", PAGE.read_text())[0]
    script = archive.trusted_by((DIST / "install.sh").read_text())
    with (
        lab.host(image, name="host-1", resolv_conf=upstream.resolv_conf) as first,
        lab.host(image, name="host-2", resolv_conf=upstream.resolv_conf) as second,
    ):
        hosts = (first, second)
        for host in hosts:
            put_file(host.container, f"/root/{file}", installer.package)
            host.put("/root/install.sh", script)
            archive.introduce(host)
        addresses = {SHOWN[host.name]: host.address() for host in hosts}
        yield Reader(hosts=hosts, addresses={**addresses, "VERSION": VERSION})


def test_the_commands_lead_to_a_cluster_in_ten_minutes(reader: Reader) -> None:
    begin = time.monotonic()
    for step in steps(PAGE):
        before = time.monotonic()
        reader.follow(step)
        print(f"{time.monotonic() - before:5.1f} s  {step}")
    took = time.monotonic() - begin
    print(f"{took:5.1f} s  from the first command to the last answer")
    assert is_within(took, PROMISED_SECONDS)


def test_install_sh_again_keeps_the_programs_and_the_settings(reader: Reader) -> None:
    host = reader.hosts[0]
    state = f"dpkg-query --show; cat /etc/default/{NAME}; systemctl show --property=MainPID consul docker"
    before = host.output(state)
    run(host, "sh install.sh")
    assert host.output(state) == before


def test_consul_is_pinned_and_the_package_pins_it_on_a_host_without_a_pin(reader: Reader) -> None:
    host = reader.hosts[1]
    assert host.output(reading("read_pin")) == "2.1"
    host.run(f"rm /etc/apt/preferences.d/consul.pref; dpkg --install /root/{NAME}_*.deb", seconds=180)
    assert host.output(reading("read_pin")) == "2.1"
    assert "Installed: 2.1.0-1" in host.output("apt-cache policy consul")


def test_both_hosts_leave_and_make_a_cluster_by_hand(reader: Reader) -> None:
    server, client = reader.hosts
    for host in (client, server):
        run(host, f"{NAME} leave --yes")
    run(server, f"{NAME} set ROLE=server BOOTSTRAP_EXPECT=1 OPEN_GOSSIP=yes")
    run(client, f"{NAME} set RETRY_JOIN={server.address()} OPEN_GOSSIP=yes")
    for host in reader.hosts:
        host.wait_until(BOTH_ALIVE, 60, what="both hosts are members")


def test_the_guide_s_gossip_key_encrypts_the_cluster(reader: Reader) -> None:
    server, client = reader.hosts
    first, others = (block for block in shell_blocks(GUIDE) if "GOSSIP_KEY_FILE=" in block)
    *commands, copy = first.splitlines()
    assert copy == f"scp {KEY} root@{SHOWN['host-2']}:"
    server.run(["bash", "-lec", "\n".join(commands)])
    client.put("/root/gossip.key", server.file(KEY).text)
    client.run(["bash", "-lec", f"cd /root\n{others}"])
    encrypted = f'curl -s http://{ADDRESS}:8500/v1/agent/self | grep -q \'"encrypted": *"true"\''
    for host in reader.hosts:
        host.wait_until(encrypted, 60, what="gossip is encrypted")
        host.wait_until(BOTH_ALIVE, 60, what="both hosts are members")


@pytest.mark.long
def test_the_guide_s_rounds_encrypt_a_cluster_without_dividing_it(reader: Reader) -> None:
    file = "/etc/consul.d/gossip.json"
    rounds = re.findall(r"^\| \d \| (?:`({.+?})`|no file)", GUIDE.read_text(), re.MULTILINE)
    assert [bool(text) for text in rounds] == [True, True, False]
    for host in reader.hosts:
        host.run([NAME, "unset", "GOSSIP_KEY_FILE"])
    for host in reader.hosts:
        host.wait_until(BOTH_ALIVE, 60, what="both hosts are members")

    for number, text in enumerate(rounds):
        for host in reader.hosts:
            host.run(f"echo '{text}' >{file}" if text else f"rm {file}")
            host.run([NAME, "apply"] if number else [NAME, "set", f"GOSSIP_KEY_FILE={KEY}"])
            for each in reader.hosts:
                each.wait_until(BOTH_ALIVE, 60, what=f"both hosts are members after round {number + 1} on {host.name}")
                # Consul takes some seconds to notice that another member no longer understands it.
                each.run(f"for second in $(seq 15); do {BOTH_ALIVE} || exit 1; sleep 1; done")
