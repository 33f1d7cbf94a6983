"""A reader follows "Deploy an application with a database" on new hosts, while the server places and reads orders."""

from __future__ import annotations

import json
import re
import shutil
import time

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed.speed import scaled
from tests.install.compose_kit import COPIES, SECRETS
from tests.install.shop_site import DEPLOY, DOCKER_CONFIG, EXAMPLE, GUIDE, ROOTS_OWN, site
from tests.support.containers.database import REGISTRY
from tests.support.documented import block_with, replaced
from tests.support.inventory import write_ssh_config
from tests.support.packages import NAME

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(1200)]
__all__ = ["site"]  # pytest finds the fixture here
# Prints the scripts and the files of a package without compression.
UNPACK = {
    ".deb": 'dpkg-deb --ctrl-tarfile "$1"; dpkg-deb --fsys-tarfile "$1"',
    ".rpm": 'rpm --query --package --scripts "$1"; rpm2archive --nocompression - <"$1"',
}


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
    assert site.follow("--dry").stdout.count("shop.env: differs") == 2 * len(site.clients)
    site.open_shop()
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


def test_two_swapped_addresses_stop_the_deploy_before_any_change(site):
    inventory = site.project / "fleet.py"
    text, web, database = inventory.read_text(), site.web.address(), site.database.address()
    inventory.write_text(replaced(text, {web: "other", database: web}).replace('"other"', f'"{database}"'))
    try:
        with site.requests("swapped addresses") as failed:
            refused = site.shell(DEPLOY, code=1).stdout
    finally:
        inventory.write_text(text)
    assert f"refused: db would start on {web} without its data, which stays on {database} (volume db_data)" in refused
    assert (failed, site.containers("db-postgres-1")) == ([], ["", "postgres:17"])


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
        assert site.follow("003-customer.sql", code=1).output.count("contains null values") == 1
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
