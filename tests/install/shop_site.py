"""The hosts and the workstation of "Deploy an application with a database".

PostgreSQL and the registry are Debian's. Docker Hub cannot be reached, so `postgres` and `python` are stand-ins that
the hosts already have. The workstation's Docker is that of a further host.
"""

from __future__ import annotations

import json
import re
import secrets
import shutil
import sys
import time
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION
from consul_docker_host.testbed.host import Host
from consul_docker_host.testbed.speed import scaled
from tests.deploy.kit import CDH
from tests.support.containers import database
from tests.support.containers.application import Consumer, ready_with_ssh
from tests.support.documented import is_shown, replaced, steps
from tests.support.inventory import new_key, write_ssh_config
from tests.support.plans import NEXT_PLAN, assert_empty, deploys_in

GUIDE = ROOT / "docs/operate/database.md"
EXAMPLE = ROOT / "docs/examples/shop"
CUSTOMER = ROOT / "tests/support/programs/customer.py"
PROGRAMS = f"""
cdh() {{ "$PYTHON" {CDH[0]} '{CDH[1]}' "$@"; }}
ssh() {{ command ssh -F ssh_config "$@"; }}
docker() {{
    if [ "$1" = build ]; then tar -C "$4" -c . | ssh "$ENGINE" docker "${{@:1:3}}" -; else ssh "$ENGINE" docker "$@"; fi
}}
"""
DEPLOY = "cdh deploy --inventory fleet.py"
DOCKER_CONFIG = "/root/.docker/config.json"
ROOTS_OWN = {"detachKeys": "ctrl-x,x", "auths": {"other.example.com": {"auth": "b3RoZXI6b3RoZXI="}}}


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
    printed: list[str] = field(default_factory=list)
    secrets: set[str] = field(default_factory=set)
    customer: Consumer | None = None

    @property
    def clients(self):
        """The hosts of the shop."""
        return self.web, self.database

    def environment(self, source=ROOT):
        """Return the variables with which `cdh` is that of this source."""
        environment = {"PYTHON": sys.executable, "PYTHONPATH": f"{source}/packaging:{source}", **Workspace().bytecode}
        return environment | {"ENGINE": self.engine.address(), VARIABLE: VERSION}

    def shell(self, block, *, code=0, stdin="", source=ROOT):
        """Run commands in the project; after a deploy, the next plan must be empty."""
        environment = self.environment(source)
        (function,) = re.findall(r"^db\(\) .*\n", GUIDE.read_text(), re.MULTILINE)
        argv = ["bash", "-ec", PROGRAMS + replaced(function + block, self.addresses)]
        done = run(argv, cwd=self.project, env=environment, stdin=stdin, timeout=scaled(900), check=False)
        print(f"$ {block}\n{done.output}")
        self.printed.append(done.output)
        for file in self.project.glob("secrets/*"):
            self.secrets |= {line.rpartition("=")[2] for line in file.read_text().splitlines()}
        assert done.returncode == code, done.output
        for line in deploys_in(block)[-1:] if code == 0 else ():
            assert_empty(self.shell(" ".join((line.removesuffix(" --json"), *NEXT_PLAN))))
        return done

    def follow(self, text, **options):
        """Run the guide's only block with this text, and compare its output with the one that the guide shows."""
        (step,) = [step for step in steps(GUIDE) if text in step.block]
        done = self.shell(step.block, **options)
        assert not step.output or is_shown(done.stdout, replaced(step.output, self.addresses))
        return done

    def open_shop(self):
        """Place the first order, and let a customer place and read orders from now on."""
        self.follow("teapot")
        self.customer = Consumer(self.server, "3", "3600", program=CUSTOMER, timeout=scaled(5))

    def sql(self, statement):
        """Return the lines of a query's result."""
        return self.database.output(["docker", "exec", "db-postgres-1", "psql", "-Atc", statement]).splitlines()

    def lost(self):
        """Return the acknowledged writes that the database does not have."""
        written = [each for each in self.customer.since(0) if each["order"]]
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


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    project, password = tmp_path_factory.mktemp("workstation") / "shop", secrets.token_hex(12)
    shutil.copytree(EXAMPLE, project)
    image, key = ready_with_ssh(lab, installer), new_key(project)
    lab = replace(lab, has_ptrace=True)
    with ExitStack() as stack:
        registry = stack.enter_context(database.running_registry(lab, password))
        hosts = {
            name: stack.enter_context(lab.host(image, name=name, resolv_conf=upstream.resolv_conf))
            for name in ("server", "web", "database", "engine")
        }
        for host in hosts.values():
            host.put("/root/.ssh/authorized_keys", key, mode=0o600)
            host.put(DOCKER_CONFIG, json.dumps(ROOTS_OWN), mode=0o600)
            database.trust(host, registry)
        database.load(registry, "postgres:17", hosts["database"], hosts["web"], hosts["engine"])
        database.load(registry, "python:3.13-slim", hosts["engine"])
        addresses = {f"10.0.0.{number}": host.address() for number, host in enumerate(hosts.values(), 1)}
        (project / "fleet.py").write_text(replaced((project / "fleet.py").read_text(), addresses))
        write_ssh_config(project)
        site = Site(**hosts, project=project, password=password, addresses=addresses)
        site.shell("for host in 10.0.0.1 10.0.0.2 10.0.0.3; do ssh $host true; done")
        site.follow("mkdir -m 700 secrets", stdin=f"{password}\n")
        site.follow("docker login")
        yield site
