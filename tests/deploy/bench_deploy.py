"""Figures of a deploy to many hosts, beside bare ssh that runs the same commands; none of them fails a test.

`inv bench.deploy` runs this file. The hosts are containers with sshd and all that the package depends on, without
systemd: what is compared is the way to the hosts. One host's sshd first writes down what a deploy asks of it; bare
OpenSSH then asks as many other hosts the same, each by one connection and all at once.
"""

from __future__ import annotations

import base64
import contextlib
import hashlib
import os
import re
import secrets
import statistics
import sys
import time
import uuid
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import docker
import pytest
from docker.errors import APIError
from docker.models.containers import Container

from consul_docker_host.core.report import stage
from consul_docker_host.core.run import end_running, run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.distributions import read_distributions
from consul_docker_host.testbed.engine import LABEL
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import DEPENDENCIES, SSHD, base_image, derived_image, prepare, system_recipe
from consul_docker_host.testbed.lab import Lab
from pyinfra_deploy.data import LINKS
from tests.support.figures import OWN, compare, counted, tell
from tests.support.packages import NAME
from tests.support.tested import DIST

SHA256 = re.compile(r"\b[0-9a-f]{64}\b")
HOSTS = 50
BARE = "bare ssh"
GOALS = {"first installation": 0.9, "nothing to change": 1.25}
# What an operator would ask without a deploy. All hosts share this machine's processors, also with the deploy.
QUESTION = f"{NAME} check --json || :"
DEPLOY_SECONDS = 900.0
INSTALL_DEPENDENCIES = (
    f"apt-get install --yes --no-install-recommends {' '.join(DEPENDENCIES)}",
    "rm -rf /etc/apt/sources.list /etc/apt/sources.list.d/*",
)
# Notes each command of ssh's, an item each; what comes by standard input stays with the command.
RECORDER = r"""printf '%s\0' "$SSH_ORIGINAL_COMMAND" >>/root/commands; exec sh -c "$SSH_ORIGINAL_COMMAND" """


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
            "cdh_packages": str(DIST),
            "cdh_gossip_key": str(self.folder / "gossip.key"),
            "cdh_datacenter": "bench",
            # Without systemd nothing runs: the question is asked all the same.
            "cdh_may_break": list(LINKS),
        }
        path = self.folder / f"fleet-{count}.py"
        path.write_text(f"hosts = ({list(self.addresses[first : first + count])!r}, {data!r})\n", encoding="utf-8")
        return path

    def deploy(self, count: int, *, first: int = 0) -> float:
        """Deploy to so many hosts at once and return the seconds."""
        argv = [sys.executable, "-m", "invoke", "deploy", "--json", f"--waves={count}"]
        begin = time.perf_counter()
        run([*argv, f"--inventory={self.inventory(count, first=first)}"], cwd=ROOT, timeout=DEPLOY_SECONDS)
        return time.perf_counter() - begin

    def bare(self, count: int, commands: Sequence[str], *, first: int = 0) -> float:
        """Run the commands on so many hosts at once by OpenSSH and return the seconds."""
        package = max(DIST.glob(f"{NAME}_*_all.deb"), key=lambda path: path.stat().st_mtime)
        text = "".join(f'{key}="{value}"\n' for key, value in (("DATACENTER", "bench"), ("ROLE", "client")))
        digest = hashlib.sha256(text.encode()).hexdigest()

        def work(address: str) -> None:
            control = self.folder / f"c-{address}"
            ssh = ["ssh", "-F", "none", "-i", str(self.folder / "key"), "-o", "StrictHostKeyChecking=no"]
            ssh += ["-o", f"UserKnownHostsFile={self.folder / 'bare_hosts'}", "-o", "LogLevel=ERROR"]
            ssh += ["-o", "ControlMaster=auto", "-o", f"ControlPath={control}", "-o", "ControlPersist=60"]
            for command in commands:
                if "sftp-server" in command:
                    target = f"/var/cache/{NAME}/{package.name}"
                    scp = ["scp", "-q", *ssh[1:], str(package), f"root@{address}:{target}"]
                    run(scp, timeout=DEPLOY_SECONDS)
                else:
                    # Files are written only with the right SHA-256, and this text stands for the deploy's own.
                    line = SHA256.sub(digest, command) if "write.sh" in command else command
                    run([*ssh, f"root@{address}", line], stdin=text, timeout=DEPLOY_SECONDS)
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


def sshd_image(client: docker.DockerClient) -> str:
    """Return the image of a host with sshd and the package's dependencies."""
    distribution = next(each for each in read_distributions() if each.name == "debian-12")
    base = base_image(client, system_recipe(distribution, *SSHD))

    def change(container: Container) -> None:
        for line in INSTALL_DEPENDENCIES:
            prepare(container, f"export DEBIAN_FRONTEND=noninteractive; {line}")

    return derived_image(client, base, "bench-deploy", key=INSTALL_DEPENDENCIES, change=change)


def sshd(lab: Lab, image: str, key: str) -> Host:
    """Start a host that runs sshd and nothing else."""
    script = (
        "mkdir -p -m 0700 /root/.ssh /run/sshd && cat >/root/.ssh/authorized_keys <<END\n"
        f"{key}\nEND\nexec /usr/sbin/sshd -D -e"
    )
    container = lab.client.containers.run(
        image,
        ["sh", "-c", script],
        name=f"cdh-bench-{uuid.uuid4().hex[:8]}",
        network=lab.network.name,
        labels={LABEL: str(os.getpid())},
        init=True,
        detach=True,
    )
    return Host(container=container, name=container.name or "")


def remove(container: Container) -> None:
    with contextlib.suppress(APIError):
        container.remove(force=True, v=True)


@contextlib.contextmanager
def new_farm(lab: Lab, folder: Path) -> Iterator[Farm]:
    """Give hosts for the deploy, as many for bare ssh, and last the one that writes down what is asked."""
    run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", str(folder / "key")])
    key = (folder / "key.pub").read_text().strip()
    gossip_key = folder / "gossip.key"
    gossip_key.touch(mode=0o600)
    gossip_key.write_text(base64.b64encode(secrets.token_bytes(32)).decode())
    recorder = RECORDER.replace("\\", "\\\\").replace('"', r"\"")
    keys = [key] * 2 * HOSTS + [f'command="{recorder}" {key}'.replace("$", r"\$")]
    try:
        with stage(f"starting {len(keys)} hosts"):
            image = sshd_image(lab.client)
            hosts = tuple(sshd(lab, image, each) for each in keys)
            addresses = tuple(host.address() for host in hosts)
        yield Farm(hosts=hosts, addresses=addresses, folder=folder)
    finally:
        # By their label, because an interruption may come before the engine has named a new one.
        with ThreadPoolExecutor(max_workers=8) as pool:
            list(pool.map(remove, lab.client.containers.list(all=True, filters={"label": f"{LABEL}={os.getpid()}"})))


def recorded_commands(farm: Farm) -> list[str]:
    """Return what a first deploy asks of a host, in order."""
    farm.deploy(1, first=2 * HOSTS)
    found = farm.hosts[-1].file("/root/commands").text.split("\0")[:-1]
    assert [each for each in found if "sftp-server" in each], found
    return found


@pytest.mark.timeout(3600)
def test_a_first_and_an_unchanged_deploy_beside_bare_ssh(lab, tmp_path_factory, rounds):
    taken = {}
    for _ in counted(rounds, "deploy"):
        with new_farm(lab, tmp_path_factory.mktemp("farm")) as farm:
            for work, commands in zip(GOALS, (recorded_commands(farm), [QUESTION]), strict=True):
                with stage(f"{work}: the deploy"):
                    taken.setdefault((work, OWN), []).append(farm.deploy(HOSTS))
                with stage(f"{work}: {BARE}"):
                    taken.setdefault((work, BARE), []).append(farm.bare(HOSTS, commands, first=HOSTS))
    for work, goal in GOALS.items():
        seconds = {name: statistics.median(taken[work, name]) for name in (OWN, BARE)}
        compare(f"Seconds for {HOSTS} hosts, {work}", seconds)
        tell(f"{work}: `./inv deploy` / {BARE}", f"{seconds[OWN] / seconds[BARE]:.2f}", f"<= {goal}")
