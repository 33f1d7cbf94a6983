"""Figures of a deploy to many hosts, beside bare ssh that runs the same commands; none of them fails a test.

`inv bench.deploy` runs this file. The hosts are containers with sshd and all that the package depends on, without
systemd: what is compared is the way to the hosts. One host's sshd first writes down what a deploy asks of it; bare
OpenSSH then asks as many other hosts the same, each by one connection and all at once.
"""

import re
import statistics
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from consul_docker_host.core.report import stage
from consul_docker_host.core.run import end_running, run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from tests.deploy.sshd import deploy_data, removing_hosts, sshd_image, start_sshd
from tests.support.figures import OWN, compare, counted, tell
from tests.support.inventory import new_key
from tests.support.packages import NAME
from tests.support.tested import DIST

HOSTS = 50
BARE = "bare ssh"
GOALS = {"first installation": 0.9, "nothing to change": 1.25}
# What an operator would ask without a deploy. All hosts share this machine's processors, also with the deploy.
QUESTION = f"{NAME} check --json || :"
DEPLOY_SECONDS = 900.0
RECORDER = "echo 'ForceCommand tee -a /root/input | sh' >/etc/ssh/sshd_config.d/recorder.conf"
# A command in the input of the deploy's shell, with the size of its own input.
JOB = re.compile(rb"job\(\) \{\n(.*?)\n\}\nrun \S+ ([0-9]*)\n", re.DOTALL)
# A command and its input, which is None for the package.
Command = tuple[str, str | None]


@dataclass(frozen=True, slots=True, kw_only=True)
class Farm:
    """Hosts with sshd by address, the folder with the operator's files, and what a deploy asks of a host."""

    hosts: tuple[Host, ...]
    addresses: tuple[str, ...]
    folder: Path

    def inventory(self, count: int, *, first: int = 0) -> Path:
        """Write an inventory of so many hosts."""
        data = {
            "ssh_user": "root",
            "ssh_key": str(self.folder / "key"),
            "ssh_known_hosts_file": str(self.folder / "known_hosts"),
            "ssh_strict_host_key_checking": "accept-new",
            **deploy_data(self.folder),
        }
        path = self.folder / f"fleet-{count}.py"
        path.write_text(f"hosts = ({list(self.addresses[first : first + count])!r}, {data!r})\n")
        return path

    def deploy(self, count: int, *, first: int = 0) -> float:
        """Deploy to so many hosts at once and return the seconds."""
        argv = [sys.executable, "-m", "invoke", "deploy", "--json", f"--waves={count}"]
        begin = time.perf_counter()
        run([*argv, f"--inventory={self.inventory(count, first=first)}"], cwd=ROOT, timeout=DEPLOY_SECONDS)
        return time.perf_counter() - begin

    def bare(self, count: int, commands: Sequence[Command], *, first: int = 0) -> float:
        """Run the commands on so many hosts at once by OpenSSH and return the seconds."""
        package = max(DIST.glob(f"{NAME}_*_all.deb"), key=lambda path: path.stat().st_mtime)

        def work(address: str) -> None:
            control = self.folder / f"c-{address}"
            ssh = ["ssh", "-F", "none", "-i", str(self.folder / "key"), "-o", "StrictHostKeyChecking=no"]
            ssh += ["-o", f"UserKnownHostsFile={self.folder / 'bare_hosts'}", "-o", "LogLevel=ERROR"]
            ssh += ["-o", "ControlMaster=auto", "-o", f"ControlPath={control}", "-o", "ControlPersist=60"]
            for command, text in commands:
                if text is None:
                    target = f"/var/cache/{NAME}/{package.name}"
                    scp = ["scp", "-q", *ssh[1:], str(package), f"root@{address}:{target}"]
                    run(scp, timeout=DEPLOY_SECONDS)
                else:
                    run([*ssh, f"root@{address}", command], stdin=text, timeout=DEPLOY_SECONDS)
            run([*ssh, "-O", "exit", f"root@{address}"], check=False)

        begin = time.perf_counter()
        with ThreadPoolExecutor(max_workers=count) as pool:
            try:
                list(pool.map(work, self.addresses[first : first + count]))
            except BaseException:
                # The pool waits for its threads, whose next command fails at once without the key.
                (self.folder / "key").unlink()
                end_running()
                raise
        return time.perf_counter() - begin


@contextmanager
def new_farm(lab: Lab, folder: Path) -> Iterator[Farm]:
    """Give hosts for the deploy, as many for bare ssh, and last the one that writes down what is asked."""
    key = new_key(folder)
    scripts = [""] * 2 * HOSTS + [RECORDER]
    with removing_hosts(lab):
        with stage(f"starting {len(scripts)} hosts"):
            image = sshd_image(lab.client)
            hosts = tuple(start_sshd(lab, image, key, script) for script in scripts)
            addresses = tuple(host.address() for host in hosts)
        yield Farm(hosts=hosts, addresses=addresses, folder=folder)


def recorded_commands(farm: Farm) -> list[Command]:
    """Return what a first deploy asks of a host, in order, without its probes of the connection."""
    farm.deploy(1, first=2 * HOSTS)
    recorded = farm.hosts[-1].output_bytes("cat /root/input")
    commands = []
    while job := JOB.search(recorded):
        end = job.end() + int(job[2] or 0)
        given = recorded[job.end() : end]
        commands.append((job[1].decode(), None if given.startswith(b"!<arch>") else given.decode()))
        recorded = recorded[end:]
    assert [text for _, text in commands].count(None) == 1, commands
    return [each for each in commands if each != ("true", "")]


@pytest.mark.timeout(3600)
def test_a_first_and_an_unchanged_deploy_beside_bare_ssh(lab, tmp_path_factory, rounds):
    taken = {}
    for _ in counted(rounds, "deploy"):
        with new_farm(lab, tmp_path_factory.mktemp("farm")) as farm:
            for work, commands in zip(GOALS, (recorded_commands(farm), [(QUESTION, "")]), strict=True):
                with stage(f"{work}: the deploy"):
                    taken.setdefault((work, OWN), []).append(farm.deploy(HOSTS))
                with stage(f"{work}: {BARE}"):
                    taken.setdefault((work, BARE), []).append(farm.bare(HOSTS, commands, first=HOSTS))
    for work, goal in GOALS.items():
        seconds = {name: statistics.median(taken[work, name]) for name in (OWN, BARE)}
        compare(f"Seconds for {HOSTS} hosts, {work}", seconds)
        tell(f"{work}: `./inv deploy` / {BARE}", f"{seconds[OWN] / seconds[BARE]:.2f}", f"<= {goal}")
