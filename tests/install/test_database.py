"""A reader follows "Deploy an application with a database" on new hosts, while the server places and reads orders.

PostgreSQL and the registry are Debian's. Docker Hub cannot be reached, so `postgres` and `python` are stand-ins that
the hosts already have. The workstation's Docker is that of a further host, so `cdh test` gets the images as a file.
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
from tests.install.compose_kit import COPIES, SECRETS
from tests.support.containers import database
from tests.support.containers.application import Consumer, ready_with_ssh
from tests.support.containers.database import REGISTRY
from tests.support.documented import block_with, is_shown, replaced, steps
from tests.support.inventory import new_key, write_ssh_config
from tests.support.packages import NAME

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(1200)]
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
# Prints the scripts and the files of a package without compression.
UNPACK = {
    ".deb": 'dpkg-deb --ctrl-tarfile "$1"; dpkg-deb --fsys-tarfile "$1"',
    ".rpm": 'rpm --query --package --scripts "$1"; rpm2archive --nocompression - <"$1"',
}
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

    def shell(self, block, *, code=0, stdin=""):
        """Run commands in the project."""
        environment = {"PYTHON": sys.executable, "PYTHONPATH": f"{ROOT}/packaging:{ROOT}", **Workspace().bytecode}
        environment |= {"ENGINE": self.engine.address(), VARIABLE: VERSION}
        (function,) = re.findall(r"^db\(\) .*\n", GUIDE.read_text(), re.MULTILINE)
        argv = ["bash", "-ec", PROGRAMS + replaced(function + block, self.addresses)]
        done = run(argv, cwd=self.project, env=environment, stdin=stdin, timeout=scaled(900), check=False)
        print(f"$ {block}\n{done.output}")
        self.printed.append(done.output)
        for file in self.project.glob("secrets/*"):
            self.secrets |= {line.rpartition("=")[2] for line in file.read_text().splitlines()}
        assert done.returncode == code, done.output
        return done

    def follow(self, text, **options):
        """Run the guide's only block with this text, and compare its output with the one that the guide shows."""
        (step,) = [step for step in steps(GUIDE) if text in step.block]
        done = self.shell(step.block, **options)
        assert not step.output or is_shown(done.stdout, replaced(step.output, self.addresses))
        return done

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
        database.load(registry, "postgres:17", hosts["database"], hosts["engine"])
        database.load(registry, "python:3.13-slim", hosts["engine"])
        addresses = {f"10.0.0.{number}": host.address() for number, host in enumerate(hosts.values(), 1)}
        (project / "fleet.py").write_text(replaced((project / "fleet.py").read_text(), addresses))
        write_ssh_config(project)
        site = Site(**hosts, project=project, password=password, addresses=addresses)
        site.shell("for host in 10.0.0.1 10.0.0.2 10.0.0.3; do ssh $host true; done")
        site.follow("mkdir -m 700 secrets", stdin=f"{password}\n")
        site.follow("docker login")
        yield site


@pytest.mark.long
def test_the_example_passes_cdh_test(site):
    site.shell(
        f"""docker save postgres:17 {REGISTRY}/shop:1 >images.tar
        sed -i '/^directory/a images = ["images.tar"]' cdh.toml"""
    )
    try:
        tested = site.follow("cdh test").stdout
    finally:
        shutil.copy(EXAMPLE / "cdh.toml", site.project)
    assert re.findall(r"test_application_stays_up\[(\w+)\] PASSED", tested) == ["db", "shop"]


def test_one_deploy_brings_up_everything_on_new_hosts(site):
    for host in (site.server, *site.clients):
        assert host.run(["dpkg", "--status", NAME], check=False).returncode == 1
    refused = site.web.run(["docker", "pull", f"{REGISTRY}/shop:1"], check=False)
    assert "no basic auth credentials" in refused.stderr
    assert site.follow("--dry").stdout.count("shop.env: differs") == len(site.clients)
    site.follow("teapot")
    site.customer = Consumer(site.server, "3", "3600", program=CUSTOMER, timeout=scaled(5))
    with site.requests("after the first deploy") as failed:
        site.server.wait_until(lambda: site.sql("SELECT shipped FROM orders WHERE id = 2") == ["t"], 20)
    assert failed == []
    assert site.containers("db-postgres-1") == ["", "postgres:17"]
    assert site.containers("shop-web-1") == site.containers("shop-worker-1") == [f"{REGISTRY}/shop:1"] * 2
    assert site.server.output("docker ps --all --quiet") == ""


def test_a_new_version_with_a_migration_fails_no_request(site):
    database = site.containers("db-postgres-1", "{{.State.StartedAt}}")
    with site.requests("new version") as failed:
        site.follow("002-note.sql")
    assert failed == []
    assert site.containers("shop-web-1") == site.containers("shop-worker-1") == [f"{REGISTRY}/shop:2"] * 2
    assert site.sql("SELECT count(note) FROM orders") == ["0"]
    assert site.containers("db-postgres-1", "{{.State.StartedAt}}") == database


@pytest.fixture
def _short_timeout(site):
    """Let a deploy that is meant to fail give up early."""
    write_ssh_config(site.project, cdh_patience=min(90, round(scaled(30))))
    yield
    write_ssh_config(site.project)


@pytest.mark.usefixtures("_short_timeout")
def test_a_failing_migration_stops_at_one_host_and_keeps_trying(site):
    def attempts():
        return site.database.run("docker logs db-postgres-1").output.count("contains null values")

    with site.requests("failing migration") as failed:
        assert "contains null values" in site.follow("003-customer.sql", code=1).stdout
        assert sorted(site.containers("shop-web-1")) == ["", f"{REGISTRY}/shop:2"]
        before = attempts()
        site.database.wait_until(lambda: attempts() > before, 60, what="the migration is tried again")
    assert failed == []
    assert site.sql("SELECT max(name) FROM migrations") == ["002-note.sql"]


def test_the_kept_package_rolls_back_and_fails_no_request(site):
    with site.requests("rollback") as failed:
        site.follow('"kept/1.1.0"')
    assert failed == []
    assert site.containers("shop-web-1") == site.containers("shop-worker-1") == [f"{REGISTRY}/shop:2"] * 2
    assert json.loads(site.shell("cdh deploy.status --inventory fleet.py --json").stdout)["ok"]


@pytest.mark.long
def test_a_changed_secret_reaches_both_hosts_and_fails_no_request(site):
    former, database = site.token(), site.containers("db-postgres-1", "{{.State.StartedAt}}")
    assert all(map(str.isdecimal, site.reports(former)))
    block = block_with(GUIDE, "/^REPORT_TOKEN=/d")
    with site.requests("changed secret") as failed:
        site.shell(block.replace(DEPLOY, f"{DEPLOY} --dry --json\n{DEPLOY}"))
    assert failed == []
    assert site.reports(former) == ["wrong token"] * 2
    assert all(map(str.isdecimal, site.reports(site.token())))
    assert site.containers("db-postgres-1", "{{.State.StartedAt}}") == database


@pytest.mark.long
def test_a_dump_fails_no_request(site):
    with site.requests("dump") as failed:
        site.follow("db() {")
    assert failed == []
    shutil.copy(site.project / "shop.dump", site.project / "early.dump")


@pytest.mark.long
def test_a_planned_restore_loses_no_write_and_requests_fail_only_meanwhile(site):
    identity = "SELECT oid FROM pg_database WHERE datname = 'shop'"
    former = site.sql(identity)
    with site.requests("restore") as failed:
        begin = time.monotonic()
        site.follow("read_only")
        site.follow("pg_restore")
        end = time.monotonic()
    assert site.sql(identity) != former
    assert failed
    assert [each for each in failed if each["end"] < begin or each["at"] > end or " 503 " not in each["error"]] == []


@pytest.mark.long
def test_a_new_password_of_the_database_loses_no_write_and_the_shop_recovers(site):
    with site.requests("new password of the database") as failed:
        site.follow("ALTER ROLE")
        end = time.monotonic()
    assert failed
    assert [each for each in failed if each["at"] > end] == []


def test_secrets_are_only_in_roots_files_on_the_hosts_that_need_them(site):
    for host, names in ((site.server, []), (site.web, ["shop"]), (site.database, ["db", "shop"])):
        found = host.run(f"stat --format '%n %U %a' {SECRETS}/*.env {DOCKER_CONFIG}", check=False).stdout.splitlines()
        assert found == [f"{path} root 600" for path in (*(f"{SECRETS}/{name}.env" for name in names), DOCKER_CONFIG)]
        config = json.loads(host.file(DOCKER_CONFIG).text)
        login = config["auths"].pop(REGISTRY, None)
        assert (config, bool(login)) == (ROOTS_OWN, bool(names))
        site.secrets |= {login["auth"]} if login else set()


def test_only_root_reads_the_copy_of_the_secrets_that_has_the_variables_of_the_package(site):
    read = f"cat {COPIES}/shop/.env"
    for host in site.clients:
        assert site.token() in host.output(read)
        assert "Permission denied" in host.run(read, user="nobody", check=False).stderr


def test_no_secret_is_in_a_journal_or_in_the_output_of_a_command(site, request):
    for host in (site.server, *site.clients):
        site.printed += [host.output("journalctl --all --output=export | tr -d '\\0'")]
        site.printed += [host.run([NAME, "check", "--json"], seconds=120).output]
    # The database's password, the token, and the registry's password as it is typed and as Docker stores it.
    # The long tests have replaced the first two.
    assert len(site.secrets) == (6 if request.config.getoption("long") else 4)
    assert [secret for secret in site.secrets if any(secret in text for text in site.printed)] == []


def test_no_secret_is_in_a_built_package(site, tmp_path):
    packages = [
        path for pattern in ("dist/*", "kept/*/*") for path in site.project.glob(pattern) if path.suffix in UNPACK
    ]
    assert {package.suffix for package in packages} == set(UNPACK)
    for package in packages:
        run(["sh", "-ec", f"exec >content; {UNPACK[package.suffix]}", "sh", str(package)], cwd=tmp_path)
        content = (tmp_path / "content").read_bytes()
        assert b"DB_PASSWORD" in content, "the Compose files are not among what is searched"
        assert [secret for secret in site.secrets if secret.encode() in content] == [], package.name


@pytest.mark.long
def test_an_earlier_dump_does_lose_the_later_writes(site):
    shutil.copy(site.project / "early.dump", site.project / "shop.dump")
    site.follow("pg_restore")
    lost = site.lost()
    print(f"earlier dump: {len(lost)} acknowledged writes are lost")
    assert lost
    assert site.sql("SELECT item FROM orders WHERE id = 1") == ["teapot"]
