"""The hosts and the workstation of the tutorial, on which the inventory's user has sudo.

PostgreSQL and the registry are Debian's. Docker Hub cannot be reached, so `postgres` and `python` are stand-ins.
The workstation's Docker is that of a further host.
"""

import json
import os
import re
import secrets
import shutil
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.speed import scaled
from tests.deploy.kit import CDH
from tests.support.containers import bare, database
from tests.support.containers.application import Consumer, ready_with_ssh
from tests.support.documented import is_shown, replaced, steps
from tests.support.inventory import SUDO_USER, add_sudo_user, new_key, write_ssh_config
from tests.support.pipelines.github import ACTOR, jobs_of
from tests.support.plans import NEXT_PLAN, assert_empty, deploys_in
from tests.support.shop_example import copy_example

GUIDE = ROOT / "docs/tutorial.md"
SEQUELS = [ROOT / f"docs/{name}.md" for name in ("examples/database", "deploy/secrets", "operate/monitoring")]
DATABASE = SEQUELS[0]
CUSTOMER = ROOT / "tests/support/programs/customer.py"
PROGRAMS = """
ssh() { command ssh -F ssh_config "$@"; }
ssh-keygen() { command ssh-keygen -f known_hosts "$@"; }
docker() {
    if [ "$1" = build ]; then tar -C "$4" -c . | ssh "$ENGINE" docker "${@:1:3}" -; else ssh "$ENGINE" docker "$@"; fi
}
"""
LAUNCHER = f"""#!/bin/sh
exec "$PYTHON" {CDH[0]} '{CDH[1]}' "$@"
"""
GIT = "git -c user.name=test -c user.email=test@example.com"
DEPLOY = "cdh deploy --inventory fleet.py"
DOCKER_CONFIG = "/root/.docker/config.json"
ROOTS_OWN = {"detachKeys": "ctrl-x,x", "auths": {"other.example.com": {"auth": "b3RoZXI6b3RoZXI="}}}
TESTED_CONSUL = {"2.1, pinned": f"{VERSION}, pinned", "https://apt.releases.hashicorp.com": bare.CONSUL_MIRROR}


def step_with(text, *pages):
    """Return the only step that has this text, of these pages or else of the tutorial and its sequels."""
    (step,) = [step for page in pages or (GUIDE, *SEQUELS) for step in steps(page) if text in step.block]
    return step


@dataclass(kw_only=True)
class Site:
    """The reader's hosts and project, with all that the commands have printed and every secret so far."""

    server: Host
    web: Host
    database: Host
    engine: Host
    project: Path
    password: str
    addresses: dict[str, str]
    blank_host: Callable[..., Host]
    printed: list[str] = field(default_factory=list)
    secrets: set[str] = field(default_factory=set)
    customer: Consumer | None = None

    @property
    def clients(self):
        """The hosts of the shop."""
        return self.web, self.database

    def environment(self, source=ROOT):
        """Return the variables with which `cdh` is that of this source, or of an installed release."""
        python = sys.executable if source == ROOT else str(source / ".venv/bin/python")
        environment = {"PYTHON": python, "PYTHONPATH": f"{source}/packaging:{source}", **Workspace().bytecode}
        path = f"{self.project.parent}/bin:{os.environ['PATH']}"
        return environment | {"ENGINE": self.engine.address(), VARIABLE: VERSION, "PATH": path}

    def shell(self, block, *, code=0, stdin="", source=ROOT, checkout=None, variables=None):
        """Run commands in the project or in another checkout; after a deploy, the next plan must be empty."""
        environment = self.environment(source) | (variables or {})
        (function,) = re.findall(r"^db\(\) .*\n", DATABASE.read_text(), re.MULTILINE)
        argv = ["bash", "-ec", PROGRAMS + replaced(function + block, self.addresses)]
        directory = checkout or self.project
        done = run(argv, cwd=directory, env=environment, stdin=stdin, timeout=scaled(900), check=False)
        print(f"$ {block}\n{done.output}")
        self.printed.append(done.output)
        for file in self.project.glob("secrets/*"):
            self.secrets |= {line.rpartition("=")[2] for line in file.read_text().splitlines()}
        assert done.returncode == code, done.output
        for line in deploys_in(block)[-1:] if code == 0 else ():
            assert_empty(self.shell(" ".join((line.removesuffix(" --json"), *NEXT_PLAN)), variables=variables))
        return done

    def follow(self, text, **options):
        """Run the guides' only block with this text, and compare its output with the one that the guide shows."""
        step = step_with(text)
        return self.as_shown(step, self.shell(step.block, **options))

    def as_shown(self, step, done):
        """Return the result of a step, whose output must be the one that the guide shows."""
        assert not step.output or is_shown(done.stdout, replaced(step.output, self.addresses | TESTED_CONSUL))
        return done

    def release_with(self, block):
        """Raise the version in cdh.toml, and run a block that builds and deploys."""
        settings = self.project / "cdh.toml"
        text = re.sub(r'(?<=version = "1\.)\d+', lambda minor: str(int(minor[0]) + 1), settings.read_text(), count=1)
        settings.write_text(text)
        return self.shell(block)

    def new_checkout(self, name):
        """Commit the project, and return a clone of it, which has neither dist/ nor secrets."""
        self.shell(f"git init -q . && git add -A && {GIT} commit -qm change --allow-empty && git clone -q . ../{name}")
        checkout = self.project.parent / name
        assert not any((checkout / each).exists() for each in ("dist", "secrets", "key"))
        return checkout

    def release_by_pipeline(self, text, name, *, code=0):
        """Run a block that builds and deploys; the last step of GitHub's job deploys, in a checkout of its own."""
        step = step_with(text)
        self.shell(step.block.removesuffix(f"{DEPLOY}\n"))
        checkout = self.new_checkout(name)
        shutil.copytree(self.project / "dist", checkout / "dist")
        run(["sh", "-ec", "tar -cz secrets | base64 -w0 >../packed"], cwd=self.project)
        variables = {
            "DEPLOY_INVENTORY": "fleet.py",
            "DEPLOY_SECRETS": (self.project.parent / "packed").read_text(),
            "DEPLOY_SSH_KEY": (self.project / "key").read_text(),
            "GITHUB_ACTOR": ACTOR,
        }
        script = jobs_of(ROOT / "docs/pipelines/github.yml")["deploy"]["steps"][-1]["run"]
        return self.as_shown(step, self.shell(script, code=code, checkout=checkout, variables=variables))

    def open_shop(self):
        """Place the first order, and let a customer place and read orders from now on."""
        self.follow("teapot")
        self.customer = Consumer(self.server, "3", "3600", program=CUSTOMER, timeout=scaled(5))

    def sql(self, statement):
        """Return the lines of a query's result."""
        return self.database.output(["docker", "exec", "db-postgres-1", "psql", "-Atc", statement]).splitlines()

    def lost(self, since=0):
        """Return the acknowledged writes that the database does not have."""
        written = [each for each in self.customer.since(since) if each["order"]]
        rows = set(self.sql("SELECT id, item FROM orders"))
        assert written
        return [each for each in written if "|".join(each["order"]) not in rows]

    @contextmanager
    def requests(self, event):
        """Give a list, which has the failed requests of the block afterwards. No write may be lost."""
        begin, failed = time.monotonic(), []
        yield failed
        time.sleep(3)
        seen = self.customer.since(begin)
        failed += [each for each in seen if each["error"]]
        lost, written = self.lost(), sum(bool(each["order"]) for each in self.customer.since(0))
        seconds = time.monotonic() - begin
        print(f"{event}, {seconds:.0f} s: {len(failed)} of {len(seen)} requests failed")
        print(f"{len(lost)} of {written} acknowledged writes so far are lost")
        assert len(seen) > 5 * (seconds - 3)
        assert lost == []

    @contextmanager
    def without_registry(self):
        """Let the clients find no registry during the block."""
        for host in self.clients:
            host.run(f"cp /etc/hosts /root/hosts && grep -v {database.REGISTRY} /root/hosts >/etc/hosts")
        try:
            yield
        finally:
            for host in self.clients:
                host.run("cat /root/hosts >/etc/hosts")

    def containers(self, name, field="{{.Config.Image}}"):
        """Return a field of a container on each client, or an empty text where it does not run."""
        template = f"{{{{if .State.Running}}}}{field}{{{{end}}}}"
        argv = ["docker", "inspect", "--format", template, name]
        return [host.run(argv, check=False).stdout.strip() for host in self.clients]

    def token(self):
        """Return the report's token in the local file."""
        return re.search("REPORT_TOKEN=(.*)", (self.project / "secrets/shop.env").read_text())[1]

    def reports(self, token):
        """Return each web program's answer to a request for the report."""
        curl = ["curl", "-sS", "--header", f"Authorization: Bearer {token}"]
        return [self.server.output([*curl, f"http://{host.address()}:8000/report"]) for host in self.clients]


@contextmanager
def _running_site(lab, upstream, installer, project, downloads=None):
    """Give a site whose package is built. With ``downloads``, the reader's hosts are bare."""
    copy_example(project, consul=VERSION)
    password, key = secrets.token_hex(12), new_key(project)
    prepared = ready_with_ssh(lab, installer)
    readers = bare.bare_image(lab.client) if downloads else prepared
    with ExitStack() as stack:
        registry = stack.enter_context(database.running_registry(lab, password))

        def blank_host(name, image=readers):
            host = stack.enter_context(lab.host(image, name=name, resolv_conf=upstream.resolv_conf))
            host.put("/root/.ssh/authorized_keys", key, mode=0o600)
            add_sudo_user(host, key)
            host.put(DOCKER_CONFIG, json.dumps(ROOTS_OWN), mode=0o600)
            database.trust(host, registry)
            if image != prepared:
                downloads.introduce(host)
            elif name != "server":
                database.load(registry, "postgres:17", host)
            return host

        hosts = {name: blank_host(name) for name in ("server", "web", "database")}
        hosts["engine"] = blank_host("engine", prepared)
        database.load(registry, "python:3.13-slim", hosts["engine"])
        addresses = {f"10.0.0.{number}": host.address() for number, host in enumerate(hosts.values(), 1)}
        _set_up_workstation(project, addresses)
        if downloads:
            database.publish(registry, "postgres:17", hosts["engine"], downloads.www)
            (project / "cdh.toml").write_text((project / "cdh.toml").read_text() + downloads.settings)
        site = Site(**hosts, project=project, password=password, addresses=addresses, blank_host=blank_host)
        site.shell("for host in 10.0.0.1 10.0.0.2 10.0.0.3; do ssh $host true; done")
        site.follow("mkdir -m 700 secrets", stdin=f"{password}\n")
        site.follow("docker login")
        yield site


def _set_up_workstation(project, addresses):
    login = {'"ssh_user": "root",': f'"ssh_user": "{SUDO_USER}", "_sudo": True,'}
    (project / "fleet.py").write_text(replaced((project / "fleet.py").read_text(), addresses | login))
    (project / ".gitignore").write_text(f"{(project / '.gitignore').read_text()}/key\n")
    (project.parent / "bin").mkdir()
    (project.parent / "bin/cdh").touch(mode=0o755)
    (project.parent / "bin/cdh").write_text(LAUNCHER)
    write_ssh_config(project)


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    """Give a site whose hosts have Docker, Compose, Consul and PostgreSQL's image, which saves minutes."""
    with _running_site(lab, upstream, installer, tmp_path_factory.mktemp("workstation") / "shop") as running:
        yield running


@pytest.fixture(scope="module", name="site")
def bare_site(lab, upstream, installer, tmp_path_factory):
    """Give a site whose hosts are as bare as the tutorial's."""
    project = tmp_path_factory.mktemp("workstation") / "shop"
    with (
        bare.serving_downloads(lab, tmp_path_factory.mktemp("downloads")) as downloads,
        _running_site(lab, upstream, installer, project, downloads) as running,
    ):
        yield running
