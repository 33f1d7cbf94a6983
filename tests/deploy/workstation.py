"""An operator's machine for the tests of ssh: keys, an agent, an ssh_config, and hosts with a real sshd."""

import contextlib
import json
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from consul_docker_host.core.run import base_environment, run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.speed import scaled
from tests.deploy.kit import DEPLOY_SECONDS
from tests.deploy.ssh_setups import JUMP_PASSWORD, KEY, PASSPHRASE, PASSWORD, Setup
from tests.deploy.sshd import deploy_data, removing_hosts, sshd_image, start_sshd

USER = """
useradd --create-home --shell /bin/sh ops
echo 'ops:{password}' | chpasswd
echo 'ops ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/ops
install -d -o ops /home/ops/.ssh
install -o ops /root/key.pub /home/ops/.ssh/authorized_keys
"""
DEFAULTS = "Host *\nUser ops\nUserKnownHostsFile {dir}/known_hosts\nGlobalKnownHostsFile /dev/null\n"
# The jump host drops every login beyond ten unfinished ones, and is slow enough for them to add up.
GATE = Setup(
    sshd="MaxStartups 10\nAuthorizedKeysFile none\nAuthorizedKeysCommand /usr/bin/keys\nAuthorizedKeysCommandUser root",
    script=f"""
        printf '#!/bin/sh\\nsleep 1\\ncat /root/key.pub\\n' >/usr/bin/keys
        chmod 0755 /usr/bin/keys
        echo 'ops:{JUMP_PASSWORD}' | chpasswd
    """,
    config=KEY,
)
# Only the processes of a deploy have this variable.
OF_THE_DEPLOY = "CONSUL_DOCKER_HOST_TEST_DEPLOY"


@dataclass(kw_only=True)
class Workstation:
    """The operator's directory, and the hosts by name.

    Hosts accept the keys "key", "open_key" (the same, readable by all), "locked" (with a passphrase) and "agent_key"
    (only in the agent). "ca" has signed the hosts' key, and "key" as "signed.pub".
    """

    lab: Lab
    image: str
    directory: Path
    hosts: dict[str, Host] = field(default_factory=dict)
    setups: dict[str, Setup] = field(default_factory=dict)

    def start(self, setups: Mapping[str, Setup]) -> None:
        """Start a host for each set-up, and add it to ssh_config and known_hosts."""
        with ThreadPoolExecutor(max_workers=4) as pool:
            self.hosts |= zip(setups, pool.map(self.start_host, setups.values()), strict=True)
        self.setups |= setups
        host_key = (self.directory / "host.pub").read_text()
        for name, setup in setups.items():
            address = self.hosts[name].address()
            self.append("known_hosts", f"{address},[{address}]:2222 {host_key}")
            self.append(
                "hosts", f"Host {name} {name}.*\nHostName {address}\n{setup.config}\n".format(dir=self.directory)
            )

    def start_host(self, setup: Setup) -> Host:
        """Start the host of a set-up."""
        keys = "".join((self.directory / f"{name}.pub").read_text() for name in ("key", "locked", "agent_key"))
        files = {
            f"/root/{name}": (self.directory / name).read_text()
            for name in ("ca.pub", "agent_key.pub", "host-cert.pub")
        }
        files["/etc/ssh/sshd_config.d/test.conf"] = setup.sshd
        writing = [f"cat >{path} <<'END'\n{text}\nEND" for path, text in files.items()]
        return start_sshd(
            self.lab, self.image, keys, "\n".join([*writing, USER.format(password=PASSWORD), setup.script])
        )

    def append(self, name: str, text: str) -> None:
        """Add to one of the operator's files."""
        with (self.directory / name).open("a") as file:
            file.write(text)

    def ssh(self, *words: str, typed: str = "") -> subprocess.CompletedProcess[str]:
        """Run ssh without a terminal; ``typed`` answers its prompts."""
        variables = self.askpass(typed) if typed else {}
        return subprocess.run(
            ["ssh", "-F", str(self.directory / "config"), *words],
            env=base_environment(variables),
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=scaled(60),
            start_new_session=True,
            check=False,
        )

    def askpass(self, answer: str) -> dict[str, str]:
        """Return the variables with which a program answers ssh's prompts, and notes them in the file "asked"."""
        return {"SSH_ASKPASS": str(self.directory / "askpass"), "SSH_ASKPASS_REQUIRE": "force", "ANSWER": answer}

    def command(self, task: str, names: Mapping[str, Mapping[str, Any]], *options: str) -> list[str]:
        """Write an inventory of these hosts with their own data, and return the command for a task."""
        shared = {**deploy_data(self.directory), "ssh_config_file": str(self.directory / "config"), "_sudo": True}
        inventory = self.directory / "fleet.py"
        inventory.write_text(f"hosts = ({list(names.items())!r}, {shared!r})\n".replace("{dir}", str(self.directory)))
        return [sys.executable, "-m", "invoke", task, f"--inventory={inventory}", *options]

    def environment(self, **variables: str) -> dict[str, str]:
        """Return the environment of a deploy."""
        return base_environment(
            {OF_THE_DEPLOY: str(self.directory), "TMPDIR": str(self.directory / "tmp"), **variables}
        )

    def report(
        self, task: str, names: Mapping[str, Mapping[str, Any]], *options: str, **variables: str
    ) -> dict[str, Any]:
        """Run a task without a terminal, and return each host's part of its report."""
        done = subprocess.run(
            self.command(task, names, "--json", *options),
            cwd=ROOT,
            env=self.environment(**variables),
            capture_output=True,
            text=True,
            timeout=scaled(DEPLOY_SECONDS),
            start_new_session=True,
            check=False,
        )
        assert "Traceback" not in done.stderr, done.stderr
        hosts = json.loads(done.stdout)["hosts"]
        assert hosts, done.stdout
        return {each["host"]: each for each in hosts}

    def processes(self) -> dict[int, str]:
        """Return the command line of each process that a deploy has started."""
        found = {}
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if f"{OF_THE_DEPLOY}={self.directory}\0".encode() in (process / "environ").read_bytes():
                    found[int(process.name)] = (process / "cmdline").read_bytes().decode().replace("\0", " ")
        return found

    def leftovers(self) -> list[str]:
        """Return the processes and the temporary files of a deploy."""
        return [*self.processes().values(), *map(str, (self.directory / "tmp").iterdir())]


def write_files(directory: Path, host_key: str) -> None:
    """Write the operator's keys and configuration."""
    for name, passphrase in (("key", ""), ("locked", PASSPHRASE), ("agent_key", ""), ("ca", "")):
        run(["ssh-keygen", "-q", "-t", "ed25519", "-N", passphrase, "-f", name], cwd=directory)
    shutil.copyfile(directory / "key", directory / "open_key")
    (directory / "open_key").chmod(0o666)
    (directory / "host.pub").write_text(host_key)
    run(["ssh-keygen", "-s", "ca", "-I", "host", "-h", "host.pub"], cwd=directory)
    run(["ssh-keygen", "-s", "ca", "-I", "operator", "-n", "ops", "key.pub"], cwd=directory)
    (directory / "key-cert.pub").rename(directory / "signed.pub")
    (directory / "authority").write_text(f"@cert-authority * {(directory / 'ca.pub').read_text()}")
    (directory / "hashed hosts").write_text(f"gold {host_key}")
    run(["ssh-keygen", "-H", "-f", "hashed hosts"], cwd=directory)
    (directory / "config").write_text(f"Include {directory}/hosts\n{DEFAULTS.format(dir=directory)}")
    (directory / "askpass").write_text(f'#!/bin/sh\necho "$1" >>{directory}/asked\nprintf "%s\\n" "$ANSWER"\n')
    (directory / "askpass").chmod(0o755)
    (directory / "tmp").mkdir()


@contextlib.contextmanager
def running_agent(directory: Path) -> Iterator[None]:
    """Run an agent that has the only copy of "agent_key"."""
    argv = ["ssh-agent", "-D", "-a", str(directory / "agent")]
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as agent:
        try:
            agent.stdout.readline()
            run(["ssh-add", "agent_key"], cwd=directory, env={"SSH_AUTH_SOCK": str(directory / "agent")})
            (directory / "agent_key").unlink()
            yield
        finally:
            agent.terminate()


@contextlib.contextmanager
def new_workstation(lab: Lab) -> Iterator[Workstation]:
    """Give a workstation with the jump host "gate"."""
    image = sshd_image(lab.client, "zsh", "fish", "libpam-ssh-agent-auth")
    # The path of a socket is limited to about 100 bytes, which pytest's directories exceed.
    with tempfile.TemporaryDirectory(dir="/tmp") as name, removing_hosts(lab):
        directory = Path(name)
        host_key = start_sshd(lab, image, "").output("cat /etc/ssh/ssh_host_ed25519_key.pub")
        write_files(directory, f"{host_key}\n")
        with running_agent(directory):
            workstation = Workstation(lab=lab, image=image, directory=directory)
            workstation.start({"gate": GATE})
            yield workstation
