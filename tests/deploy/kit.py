"""A fleet for the scenarios: hosts with sshd, an inventory for them, and `inv deploy` as a user types it."""

import contextlib
import json
import re
import shutil
import sys
from collections.abc import Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from consul_docker_host.core.run import Result, run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.testbed.consul import consul_image
from consul_docker_host.testbed.distributions import Family, read_distributions
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.images import SSHD, base_image, put_file, system_recipe
from consul_docker_host.testbed.lab import Lab
from consul_docker_host.testbed.rpm import rpm_image
from consul_docker_host.testbed.speed import scaled
from tests.support.containers.settled import ready_image
from tests.support.inventory import new_key, write_inventory
from tests.support.packages import NAME, Installer, built_package
from tests.support.plans import NEXT_PLAN, assert_empty
from tests.support.tested import DIST
from tests.support.variants import build_variant

USER = "ops"  # has no rights of its own, and may use sudo
DEPLOY_SECONDS = 400.0
INVOKE, CDH = ("-m", "invoke"), ("-c", "from consul_docker_host.commands.cdh import main; main()")
# An address of documentation answers no question, so the names outside Consul are not resolved.
NO_ANSWER = {"cdh_may_break": ["upstreams"]}
# No two hosts have one key, as they would by their image.
HOST_KEY = """
rm -f /etc/ssh/ssh_host_*
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
systemctl reset-failed ssh
systemctl restart ssh
"""


def ssh_image(lab: Lab, name: str, *more: str) -> str:
    """Return the image of a distribution's host with Consul, sshd and ``more``."""
    distribution = next(each for each in read_distributions() if each.name == name)
    if distribution.family is Family.RPM:
        return consul_image(lab.client, rpm_image(lab.client, distribution, *SSHD, *more), distribution)
    return consul_image(lab.client, base_image(lab.client, system_recipe(distribution, *SSHD, *more)), distribution)


def ready_ssh_image(lab: Lab, name: str) -> str:
    """Return such an image on which all that the package depends on is installed."""
    family = next(distribution.family for distribution in read_distributions() if distribution.name == name)
    installer = Installer(package=built_package(family), family=family)
    return ready_image(lab, ssh_image(lab, name), f"{name}-ssh", installer)


@dataclass(frozen=True, slots=True, kw_only=True)
class Fleet:
    """Hosts and the folder with their inventory, keys and secrets; those with server in their name are servers."""

    hosts: tuple[Host, ...]
    folder: Path
    addresses: Mapping[str, str]  # taken at the start: a host that was killed cannot be asked

    @property
    def servers(self) -> tuple[Host, ...]:
        """The hosts that form the cluster."""
        return tuple(host for host in self.hosts if "server" in host.name)

    @property
    def server(self) -> Host:
        """The first of them."""
        return self.servers[0]

    @property
    def clients(self) -> tuple[Host, ...]:
        """All others."""
        return tuple(host for host in self.hosts if host not in self.servers)

    def write(self, shared: Mapping[str, Any] | None = None, **own: Mapping[str, Any]) -> Path:
        """Write the inventory: ``shared`` data for all, and further data by host's name (- is _)."""

        def data(hosts: tuple[Host, ...]) -> dict[str, dict[str, Any]]:
            return {
                host.name: {"ssh_hostname": self.addresses[host.name], **own.get(host.name.replace("-", "_"), {})}
                for host in hosts
            }

        join = {"cdh_join": [self.addresses[host.name] for host in self.servers], "cdh_patience": round(scaled(60))}
        return write_inventory(
            self.folder,
            servers=data(self.servers),
            clients=data(self.clients),
            shared={**join, **(shared or {})},
            packages=DIST,
        )

    def inv(self, *words: str, check: bool = False, environment: Mapping[str, str] | None = None) -> Result:
        """Run a task on the inventory and return what it printed; with a cdh.toml beside it, as cdh in that project."""
        is_project = (self.folder / "cdh.toml").exists()
        argv = [sys.executable, *(CDH if is_project else INVOKE), *words, f"--inventory={self.folder / 'fleet.py'}"]
        if is_project:
            environment = {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}", **Workspace().bytecode, **(environment or {})}
        cwd = self.folder if is_project else ROOT
        result = run(argv, cwd=cwd, timeout=scaled(DEPLOY_SECONDS), check=check, env=environment)
        if words[0] == "deploy" and "--dry" not in words and result.returncode == 0:
            same = [word for word in words if word not in NEXT_PLAN]
            assert_empty(self.inv(*same, *NEXT_PLAN, environment=environment))
        return result

    def report(self, *words: str) -> dict[str, Any]:
        """Run a task with --json and return its report."""
        result = self.inv(*words, "--json")
        try:
            report: dict[str, Any] = json.loads(result.stdout)
        except ValueError:
            raise AssertionError(result.output) from None
        assert report["ok"] is (result.returncode == 0), result.output
        return report


def of(report: Mapping[str, Any], host: Host) -> dict[str, Any]:
    """Return a host's part of a report."""
    part: dict[str, Any] = next(each for each in report["hosts"] if each["host"] == host.name)
    return part


def trouble(report: Mapping[str, Any]) -> str:
    """Return what a failed assertion is to show of a report."""
    return "\n".join(
        [report["stopped"], *(f"{each['host']} {each['state']}: {each['reason']}" for each in report["hosts"])]
    )


def changes(fleet: Fleet, *words: str) -> list[list[str]]:
    """Run a task that must succeed, and return the changed steps of each host."""
    report = fleet.report(*words)
    assert report["ok"], trouble(report)
    return [each["changed"] for each in report["hosts"]]


def pyinfra(fleet: Fleet, *options: str) -> str:
    """Run the steps with pyinfra's own command and return all that it prints."""
    argv = [sys.executable, "-m", "pyinfra", "-y", *options, str(fleet.folder / "fleet.py"), "pyinfra_deploy/deploy.py"]
    return run(argv, cwd=ROOT, timeout=DEPLOY_SECONDS).output


def waves(result: Result) -> list[str]:
    """Return the hosts of each wave, as it was told."""
    return re.findall(r"^== [^:]*: (.*)$", result.stdout, re.MULTILINE)


def rebuilt(folder: Path, settings: str) -> Path:
    """Build the deb and the rpm with these settings into a directory, and return it."""
    for package_format in ("deb", "rpm"):
        shutil.copy(build_variant(folder / package_format, package_format, settings=settings), folder)
    return folder


def install_by_hand(fleet: Fleet, folder: Path) -> None:
    """Install a directory's packages without a deploy; hosts with rpm in their name get the rpm."""
    for host in fleet.hosts:
        suffix, command = ("rpm", "rpm --reinstall") if "rpm" in host.name else ("deb", "dpkg -i")
        (package,) = folder.glob(f"*.{suffix}")
        put_file(host.container, f"/root/{package.name}", package)
        host.run(f"{command} /root/{package.name}")


def pids(host: Host) -> dict[str, str]:
    """Return the main process of each program that a setting may restart."""
    return {name: host.output(f"systemctl show --property=MainPID --value {name}") for name in ("consul", "dnsmasq")}


def keyring(host: Host) -> str:
    """Return the gossip keys of all members, which these hosts do not store.

    Gossip does not promise delivery. As the deploy does, this asks again if a member has not answered, and only then.
    """
    for _ in range(4):
        done = host.run(f"{NAME} consul keyring -list", check=False)
        if "nodes reported success" not in done.output:
            break
    assert done.returncode == 0, done.output
    return done.stdout


@contextlib.contextmanager
def fleet_of(lab: Lab, folder: Path, *images: tuple[str, str]) -> Iterator[Fleet]:
    """Give a fleet of booted hosts by name and image; one key opens all of them."""
    key = new_key(folder)
    with contextlib.ExitStack() as stack:
        # A boot is mostly waiting: those of a fleet go side by side.
        with ThreadPoolExecutor(max_workers=len(images)) as pool:
            booting = [pool.submit(stack.enter_context, lab.host(image, name=name)) for name, image in images]
        hosts = [future.result() for future in booting]
        for host in hosts:
            host.run(HOST_KEY)
            host.run(f"mkdir -p -m 0700 /root/.ssh && useradd --create-home --shell /bin/sh {USER}")
            host.put("/root/.ssh/authorized_keys", key, mode=0o600)
            host.run(f"cp -r /root/.ssh /home/{USER}/ && chown -R {USER}: /home/{USER}/.ssh")
            host.put(f"/etc/sudoers.d/{USER}", f"{USER} ALL=(ALL) NOPASSWD: ALL\n", mode=0o440)
            host.wait_until("systemctl is-active ssh", 20)
        yield Fleet(hosts=tuple(hosts), folder=folder, addresses={host.name: host.address() for host in hosts})
