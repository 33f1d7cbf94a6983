"""A reader follows the tutorial and its sequels on bare hosts, while the server places and reads orders."""

import json
import re
import shutil
import time

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION
from consul_docker_host.testbed.speed import scaled
from tests.install.compose_kit import COPIES, SECRETS
from tests.install.shop_site import DEPLOY, DOCKER_CONFIG, ROOTS_OWN, bare_site, step_with
from tests.support.containers import bare
from tests.support.containers.application import load_application
from tests.support.containers.database import REGISTRY
from tests.support.documented import replaced
from tests.support.inventory import SUDO_USER, write_ssh_config
from tests.support.packages import NAME
from tests.support.pipelines.github import ACTOR

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(1200)]
__all__ = ["bare_site"]  # pytest finds the fixture `site` here
STATUS = "cdh deploy.status --inventory fleet.py"
ROLLBACK = "cdh deploy.rollback --inventory fleet.py"
# Prints the scripts and the files of a package without compression.
UNPACK = {
    ".deb": 'dpkg-deb --ctrl-tarfile "$1"; dpkg-deb --fsys-tarfile "$1"',
    ".rpm": 'rpm --query --package --scripts "$1"; rpm2archive --nocompression - <"$1"',
}
DOCKERS_STATE = """systemctl show --property=InvocationID docker containerd
find /etc/docker -type f | sort | xargs sha256sum
"""
HOSTS_STATE = f"""{DOCKERS_STATE}
systemctl show --property=InvocationID consul dnsmasq
docker ps --quiet | xargs -r docker inspect --format '{{{{.Id}}}} {{{{.State.StartedAt}}}}'
find /etc/apt /usr/share/keyrings /var/log/dpkg.log /etc/default/{NAME} -type f -printf '%p %T@\\n' | sort
"""


def default_log_options(host):
    """Return the options of the log that a new container gets if it names none."""
    load_application(host, tag="plain")
    container = host.output("docker create plain")
    (described,) = json.loads(host.output(["docker", "inspect", container]))
    host.run(f"docker rm {container} && docker rmi plain")
    return described["HostConfig"]["LogConfig"]["Config"]


@pytest.mark.long
def test_the_example_passes_cdh_test_with_the_consul_of_its_hosts(site):
    settings = (site.project / "cdh.toml").read_text()
    site.shell(
        f"""docker save postgres:17 {REGISTRY}/shop:1 >images.tar
        sed -i '/^directory/a images = ["images.tar"]' cdh.toml"""
    )
    try:
        tested = site.follow("cdh test", variables={VARIABLE: ""}).stdout
    finally:
        (site.project / "cdh.toml").write_text(settings)
    assert f"validated with Consul {VERSION}:" in tested
    assert re.findall(r"test_application_stays_up\[(\w+)\] PASSED", tested) == ["db", "shop"]


def test_one_deploy_brings_up_everything_on_bare_hosts(site):
    for host in (site.server, *site.clients):
        assert host.output(bare.PROGRAMS) == ""
    assert site.follow("--dry").stdout.count("shop.env: differs") == 2 * len(site.clients)
    site.open_shop()
    with site.requests("after the first deploy") as failed:
        site.server.wait_until(lambda: site.sql("SELECT shipped FROM orders WHERE id = 2") == ["t"], 20)
    assert failed == []
    assert site.containers("db-postgres-1") == ["", "postgres:17"]
    assert site.containers("shop-web-1") == site.containers("shop-worker-1") == [f"{REGISTRY}/shop:1"] * 2
    assert site.server.output("docker ps --all --quiet") == ""
    refused = site.server.run(["docker", "pull", f"{REGISTRY}/shop:1"], check=False)
    assert "no basic auth credentials" in refused.stderr


def test_each_host_has_the_chosen_consul_from_the_signed_repository_and_a_pin(site):
    for host in (site.server, *site.clients):
        assert host.output("consul version").startswith(f"Consul v{VERSION}\n")
        assert bare.CONSUL_MIRROR in host.output("apt-cache policy consul")
        assert "[signed-by=" in host.file("/etc/apt/sources.list.d/hashicorp.list").text
        assert re.search(rf"Pinned packages:\n +consul -> {VERSION}-", host.output("apt-cache policy"))


def test_the_docker_that_the_deploy_has_installed_limits_its_logs(site):
    for host in (site.server, *site.clients):
        assert "max-size" in default_log_options(host)


def test_a_second_deploy_changes_nothing(site):
    hosts = (site.server, *site.clients)
    before = [host.output(HOSTS_STATE) for host in hosts]
    assert "plan: change nothing" in site.shell(DEPLOY).stdout
    assert [host.output(HOSTS_STATE) for host in hosts] == before


def test_a_new_version_with_a_migration_fails_no_request(site):
    database = site.containers("db-postgres-1", "{{.State.StartedAt}}")
    with site.requests("new version") as failed:
        site.release_by_pipeline("002-note.sql", "first-job")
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
        stopped = site.release_by_pipeline("003-customer.sql", "second-job", code=1)
        early, _, late = stopped.stdout.partition(f"you can interrupt with Ctrl-C, and roll back with: {ROLLBACK}\n")
        assert (early.count("contains null values"), late.count("contains null values")) == (1, 1)
        assert sorted(site.containers("shop-web-1")) == ["", f"{REGISTRY}/shop:2"]
        before = attempts()
        site.database.wait_until(lambda: attempts() > before, 60, what="the migration is tried again")
    assert failed == []
    assert site.sql("SELECT max(name) FROM migrations") == ["002-note.sql"]
    (advice,) = re.findall(r"(?m)^  (ssh .* check)$", stopped.stdout)
    assert f"{SUDO_USER}@{site.database.address()} sudo" in advice
    assert "contains null values" in site.shell(advice, code=2).stdout


def test_without_root_the_check_calls_nothing_broken(site):
    for host in (site.server, site.web):
        done = site.shell(f"ssh {SUDO_USER}@{host.address()} {NAME} check --json || :")
        assert [line for line in json.loads(done.stdout)["links"] if line["state"] == "broken"] == []


@pytest.fixture(scope="module")
def fresh(site):
    return site.new_checkout("fresh")


def test_a_fresh_checkout_sees_what_runs_and_why_it_fails(site, fresh):
    shown = site.follow("cdh deploy.status", code=1, checkout=fresh).stdout
    assert "contains null values" in shown
    assert shown.count("  package and secrets not compared") == 3
    hosts = json.loads(site.shell(f"{STATUS} --json", code=1, checkout=fresh).stdout)["hosts"]
    assert [(each["health"], each["joined"]) for each in hosts[:2]] == [("ok", True)] * 2
    shops = [each for host in hosts for each in host["applications"] if each["name"] == "shop"]
    assert [{image["name"] for image in each["images"]} for each in shops] == [{f"{REGISTRY}/shop:{n}"} for n in "23"]
    installed = [each for host in hosts for each in host["deploys"] if each["is_installed"]]
    assert [(each["version"], each["result"]) for each in installed] == [("1.1.0", "served")] * 2 + [
        ("1.2.0", "failed")
    ]
    assert {each["who"].partition("@")[0] for each in installed} == {ACTOR}


def test_a_fresh_checkout_rolls_back_without_the_registry_and_fails_no_request(site, fresh):
    database = site.containers("db-postgres-1", "{{.State.StartedAt}}")
    with site.without_registry(), site.requests("rollback") as failed:
        done = site.follow("cdh deploy.rollback", checkout=fresh)
    assert failed == []
    assert "data, migrations, secrets and host settings stay" in done.stdout
    assert site.containers("shop-web-1") == site.containers("shop-worker-1") == [f"{REGISTRY}/shop:2"] * 2
    assert site.containers("db-postgres-1", "{{.State.StartedAt}}") == database
    assert json.loads(site.shell(f"{STATUS} --json", checkout=fresh).stdout)["ok"]
    assert "plan: change nothing" in site.shell(ROLLBACK, checkout=fresh).stdout
    site.shell("cdh build --version 1.1.0 --set applications.shop.variables.TAG=2")
    assert json.loads(site.shell(f"{STATUS} --json").stdout)["ok"]


def test_the_commands_for_logs_and_one_off_commands_work(site):
    assert "web-1" in site.follow("logs --tail").stdout
    site.follow("exec web")
    site.follow("run --rm")


@pytest.mark.long
def test_a_rollback_to_a_chosen_version_and_a_deploy_back_fail_no_request(site, fresh):
    assert "among the versions that the hosts have kept: 1.0.0, 1.1.0" in (
        site.shell(f"{ROLLBACK} --to 0.9.0", code=1, checkout=fresh).stdout
    )
    with site.requests("rollback to the first version") as failed:
        done = site.shell(f"{ROLLBACK} --to 1.0.0", checkout=fresh)
        assert site.containers("shop-web-1") == [f"{REGISTRY}/shop:1"] * 2
        site.shell(DEPLOY)
    assert failed == []
    assert "1 host on which nothing restarts" in done.stdout
    assert f"rollback: to {NAME} 1.0.0" in site.shell(f"{ROLLBACK} --dry", checkout=fresh).stdout


@pytest.mark.long
def test_a_changed_secret_reaches_both_hosts_and_fails_no_request(site):
    former, database = site.token(), site.containers("db-postgres-1", "{{.State.StartedAt}}")
    assert all(map(str.isdecimal, site.reports(former)))
    block = step_with("/^REPORT_TOKEN=/d").block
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
        site.follow("db pg_restore")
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
    packages = [path for path in site.project.parent.glob("*/dist/*") if path.suffix in UNPACK]
    assert {package.suffix for package in packages} == set(UNPACK)
    for package in packages:
        run(["sh", "-ec", f"exec >content; {UNPACK[package.suffix]}", "sh", str(package)], cwd=tmp_path)
        content = (tmp_path / "content").read_bytes()
        assert b"DB_PASSWORD" in content, "the Compose files are not among what is searched"
        assert [secret for secret in site.secrets if secret.encode() in content] == [], package.name


def test_a_further_host_keeps_its_docker_ce_and_its_running_container(site, lab):
    host = site.blank_host("existing", bare.docker_ce_image(lab.client))
    load_application(host)
    host.run("docker run --detach --name own app")
    state = f"{DOCKERS_STATE} docker inspect --format '{{{{json .State}}}}' own"
    before = host.output(state)
    with (site.project / "fleet.py").open("a") as inventory:
        inventory.write(f'clients[0].append(("{host.address()}", {{"cdh_applications": ["shop"]}}))\n')
    with site.requests("a further host") as failed:
        done = site.shell(f"ssh {host.address()} true\n{DEPLOY}")
    assert failed == []
    assert "plan: change 1 host" in done.stdout
    assert site.server.output(f"curl -sS http://{host.address()}:8000/orders/1") == "teapot"
    assert '"Running":true' in before
    assert host.output(state) == before
    assert default_log_options(host) == {}
    packages = re.findall(r"(?m)^ii +(\S+)", host.output("dpkg --list 'docker*'"))
    assert packages == ["docker-ce", "docker-ce-cli", "docker-compose-plugin"]


# This test is the last one, because each one with requests fails for any write that has been lost so far.
@pytest.mark.long
def test_an_earlier_dump_does_lose_the_later_writes(site):
    shutil.copy(site.project / "early.dump", site.project / "shop.dump")
    site.follow("db pg_restore")
    lost = site.lost()
    print(f"earlier dump: {len(lost)} acknowledged writes are lost")
    assert lost
    assert site.sql("SELECT item FROM orders WHERE id = 1") == ["teapot"]
