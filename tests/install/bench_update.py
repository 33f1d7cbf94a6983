"""How long a new version of an application takes with `cdh deploy` and by hand; `./inv bench.update` runs this file.

One server runs no application, and two clients run a small one. They have its images, or else pull each from a
registry that takes some seconds. By hand, the steps of docs/deploy/proxy.md update a second project with the
same file, over ssh and on one client after the other.
"""

import os
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from tests.deploy.kit import CDH
from tests.support.containers import application
from tests.support.figures import OWN, compare, in_turn, tell
from tests.support.inventory import new_key, write_ssh_config
from tests.support.packages import NAME

BY_HAND = "by hand over ssh"
PULL_SECONDS = 15
PRESENT, PULLED = "a new version", f"a new version whose image takes {PULL_SECONDS} s to pull"
GOALS = {PRESENT: 1.3, PULLED: 1.1}
EXITS = "docker events --filter event=die --filter container=shop-web-1 --format '{{.TimeNano}} {{.Actor.ID}}'"
REGISTRY = ROOT / "tests/support/programs/slow_registry.py"
PROJECT = '[package]\nversion = "1.{0}.0"\n\n[[applications]]\nname = "shop"\ndirectory = "shop"\n'
COMPOSE = """services:
  web:
    image: {image}
    command: [/bin/sh, /bin/ordinary, "0"]
    restart: always
    ports: ["80"]
    labels:
      SERVICE_NAME: {name}
"""
PULL = "docker compose --project-directory /root/hand pull --quiet"
UP = "docker compose --project-directory /root/hand up --detach --wait"


@dataclass(kw_only=True)
class Site:
    """The workstation's project, and the clients."""

    directory: Path
    clients: list
    version: int = 0
    is_pulled: bool = False

    def image(self, project):
        """Return the image of a project's present version."""
        return f"localhost:5000/{project}:{self.version}" if self.is_pulled else f"app:{self.version}"

    @property
    def environment(self):
        """What lets Python find the builder."""
        return {"PYTHONPATH": f"{ROOT}/packaging:{ROOT}", **Workspace().bytecode}

    def cdh(self, *arguments, check=True):
        """Run the builder in the project."""
        return run(
            [sys.executable, *CDH, *arguments], cwd=self.directory, env=self.environment, timeout=900, check=check
        )

    def build(self):
        """Build the next version, and give the clients its image unless they are to pull it."""
        self.version += 1
        (self.directory / "cdh.toml").write_text(PROJECT.format(self.version))
        (self.directory / "shop/compose.yaml").write_text(COMPOSE.format(image=self.image("shop"), name="shop"))
        for host in self.clients:
            if not self.is_pulled:
                application.load_application(host, tag=f"app:{self.version}", version=str(self.version))
            host.put("/root/hand/compose.yaml", COMPOSE.format(image=self.image("hand"), name="hand"))
        self.cdh("build")

    def deploy(self):
        """Build the next version, and return the seconds of its deploy."""
        self.build()
        begin = time.monotonic()
        print(self.cdh("deploy", "--inventory=fleet.py").stdout)
        return self.seconds_since(begin, "shop")

    def fail(self):
        """Deploy a version that exits, and interrupt that at its reason; return the seconds since the first exit."""
        compose = self.directory / "shop/compose.yaml"
        compose.write_text(compose.read_text().replace("/bin/ordinary", "/bin/missing"))
        self.cdh("build", f"--version=1.{self.version}.1")
        argv = [sys.executable, *CDH, "deploy", "--inventory=fleet.py"]
        options = {"cwd": self.directory, "env": os.environ | self.environment, "start_new_session": True}
        with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True, **options) as process:
            assert any("/bin/missing" in line for line in process.stdout)
            shown = time.time()
            process.send_signal(signal.SIGINT)
            assert "deploy interrupted" in process.stdout.read()
        return shown - self.first_exit(shown)

    def first_exit(self, until):
        """Return when the first client's present container has exited for the first time."""
        ident = self.clients[0].output("docker inspect --format {{.Id}} shop-web-1")
        exits = self.clients[0].output(f"{EXITS} --since 1 --until {until}").splitlines()
        return next(int(line.split()[0]) / 1e9 for line in exits if line.endswith(ident))

    def roll_back(self):
        """Return the seconds of a rollback."""
        begin = time.monotonic()
        print(self.cdh("deploy.rollback", "--inventory=fleet.py").stdout)
        return self.seconds_since(begin, "shop")

    def by_hand(self):
        """Bring the second project to the same version, and return the seconds."""
        steps = [PULL] if self.is_pulled else []
        steps += [f"{NAME} drain hand-web-1", UP]
        begin = time.monotonic()
        for host in self.clients:
            run(["ssh", "-F", "ssh_config", host.address(), " && ".join(steps)], cwd=self.directory)
        return self.seconds_since(begin, "hand")

    def seconds_since(self, begin, project):
        """Return the seconds of an update, which must have reached both clients."""
        seconds = time.monotonic() - begin
        for host in self.clients:
            assert host.output(f"docker inspect --format {{{{.Config.Image}}}} {project}-web-1") == self.image(project)
        return seconds


@contextmanager
def new_site(lab, upstream, installer, tmp_path):
    """Give a cluster on which both projects serve."""
    image, key = application.ready_with_ssh(lab, installer), new_key(tmp_path)
    write_ssh_config(tmp_path)
    (tmp_path / "shop").mkdir()
    with ExitStack() as stack:
        server, *clients = hosts = [
            stack.enter_context(lab.host(image, name=f"{tmp_path.name}-{name}", resolv_conf=upstream.resolv_conf))
            for name in ("server", "client-1", "client-2")
        ]
        for host in hosts:
            host.put("/root/.ssh/authorized_keys", key, mode=0o600)
            run(["ssh", "-F", "ssh_config", host.address(), "true"], cwd=tmp_path)
        made = Site(directory=tmp_path, clients=clients)
        made.build()
        addresses = ",".join(host.address() for host in clients)
        made.cdh("deploy.init", f"--servers={server.address()}", f"--clients={addresses}")
        print(made.cdh("deploy", "--inventory=fleet.py").stdout)
        for host in clients:
            host.run(UP)
            host.put("/root/registry.py", REGISTRY.read_bytes())
            host.run(["systemd-run", "python3", "/root/registry.py", "/var/tmp/app.tar", str(PULL_SECONDS)])
        yield made


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    with new_site(lab, upstream, installer, tmp_path_factory.mktemp("own")) as made:
        yield made


def report(case, seconds):
    compare(f"Seconds for {case}", seconds)
    tell(f"{case}: `cdh deploy` / {BY_HAND}", f"{seconds[OWN] / seconds[BY_HAND]:.2f}", f"<= {GOALS[case]}")


@pytest.mark.timeout(3600)
def test_a_new_version_beside_the_steps_by_hand(site, rounds):
    report(PRESENT, in_turn(rounds, PRESENT, {OWN: site.deploy, BY_HAND: site.by_hand}))


@pytest.mark.timeout(3600)
def test_a_bad_version_and_its_rollback(site, rounds):
    seconds = in_turn(rounds, "a bad version", {"deploy": site.deploy, "reason": site.fail, "back": site.roll_back})
    tell("seconds from a container's first exit until the deploy prints its log", f"{seconds['reason']:.1f}", "<= 15")
    tell("the rollback after Ctrl-C at that line / a deploy", f"{seconds['back'] / seconds['deploy']:.2f}", "<= 1.0")


@pytest.mark.timeout(3600)
def test_a_slow_pull_beside_the_steps_by_hand(site, rounds):
    site.is_pulled = True
    report(PULLED, in_turn(rounds, PULLED, {OWN: site.deploy, BY_HAND: site.by_hand}))
