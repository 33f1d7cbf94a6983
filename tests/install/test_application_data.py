"""An application's data, jobs and images on one host: an update never leaves data behind, and `check` is right."""

import json

import pytest

from tests.host.applications.remedy_kit import commands_of
from tests.install import compose_kit
from tests.install.compose_kit import COPIES, ELSEWHERE, SECRETS, Site, lines_of
from tests.support.packages import NAME, wait_for_consul

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(1200)]
PROGRAM = b"""#!/bin/sh
trap exit TERM
httpd -p 80 -h /
sleep 3600 &
wait
"""
SHOP = """
services:
  web:
    image: ${IMAGE:-app}
    user: "1000:1000"
    container_name: front
    ports: ["8080:80", "5044"]
    sysctls: {net.ipv4.ip_unprivileged_port_start: 0}
    labels: {SERVICE_80_NAME: web, SERVICE_5044_IGNORE: "yes"}
    volumes: [./conf:/conf]
    depends_on: {migrate: {condition: service_completed_successfully}}
  db:
    image: app
    volumes: [./data:/data, kept:/kept]
  migrate:
    image: app
    command: [sh, -c, "${JOB:-true}"]
  tool:
    build: .
    profiles: [tools]
volumes: {kept: {}}
"""
LAST_WEEK = {"shop/data/PG_VERSION": "17", "shop/data/base/1": "last week", "shop/data/base/dropped": "last week"}
FILES = {"shop/compose.yaml": SHOP, "shop/conf/a": "1", **LAST_WEEK}
# The host hides each line of a value in the secrets file, so the job's log must differ from them.
FAILING_JOB = r"""JOB='printf "%s: no column x\n%s 1: select x\n  ^\n\nHINT: 1\nHINT: 2\n" ERROR LINE; exit 3'"""
EXCLUDING, STORE = (f'{name}\nexclude = ["data"]' for name in ("shop", "store"))


@pytest.fixture(
    scope="module",
    params=[
        compose_kit.COMPOSES[0],
        pytest.param(compose_kit.COMPOSES[1], marks=[pytest.mark.long, pytest.mark.needs("micromamba")]),
    ],
)
def site(request, lab, upstream, installer, tmp_path_factory):
    with compose_kit.host_with_docker(lab, upstream, installer, "host-1", PROGRAM) as host:
        compose_kit.use_compose(host, request.param)
        host.run(f"mkdir -p {SECRETS} /root/shop/conf /root/shop/data/base")
        for name, text in {**FILES, "shop/data/base/1": "today"}.items():
            host.put(f"/root/{name}", text)
        host.run("cd /root/shop && rm data/base/dropped && docker compose up --detach")
        host.run("docker exec shop-db-1 sh -c 'echo rows >/kept/table'")
        yield Site(host, tmp_path_factory.mktemp("project"))


def apply(site, secrets, *, check=True):
    site.host.put(f"{SECRETS}/shop.env", f"{secrets}\n", mode=0o600)
    return site.host.run([NAME, "apply"], check=check, seconds=120).output


def read(site, path, container="shop-db-1"):
    return site.host.output(f"docker cp {container}:{path} - | tar --extract --to-stdout")


def started(site, container):
    return site.host.output(f"docker inspect --format '{{{{.Id}}}} {{{{.State.StartedAt}}}}' {container}")


def copy_data(site, remedy):
    site.host.run(remedy.partition("to copy the data: ")[2].partition("; to start without")[0], seconds=180)


def images(site):
    return sorted(site.host.output("docker images --format '{{.Repository}}:{{.Tag}}'").split())


def test_a_project_is_not_taken_over_while_its_database_is_in_the_former_directory(site):
    before = started(site, "shop-db-1")
    site.install("1.0.0", FILES, ["shop"])
    wait_for_consul(site.host)
    found = site.wait_for("broken", "at /data, while its data is in /root/shop/data")
    assert started(site, "shop-db-1") == before
    copy_data(site, found["remedy"])


def test_the_database_of_the_package_does_not_replace_that_of_the_host(site):
    assert "exclude" in site.wait_for("warn", f"keeps its PostgreSQL database in {COPIES}/shop/data")["remedy"]
    assert (read(site, "/data/base/1"), read(site, "/kept/table")) == ("today", "rows")
    assert site.host.output(f"ls {COPIES}/shop/data/base") == "1"
    assert lines_of(site.host, "data") == []


def test_exclude_ends_the_warning_and_leaves_the_database_running(site):
    before = started(site, "shop-db-1")
    site.install("1.0.1", {}, [EXCLUDING])
    site.wait_for("ok")
    assert (started(site, "shop-db-1"), read(site, "/data/PG_VERSION")) == (before, "17")


def test_a_replaced_file_keeps_its_owner_and_a_new_one_gets_that_of_its_directory(site):
    site.host.run(f"chown -R 1000:1000 {COPIES}/shop/conf && chown 1001 {COPIES}/shop/conf/a")
    site.install("1.1.0", {"shop/conf/a": "2", "shop/conf/new/b": "2"}, [EXCLUDING])
    owners = site.host.output(f"cd {COPIES}/shop/conf && stat -c '%n %u:%g' a new new/b")
    assert owners.splitlines() == ["a 1001:1000", "new 1000:1000", "new/b 1000:1000"]


def test_a_file_of_a_container_is_kept_and_the_remedy_installs_that_of_the_package(site):
    site.host.run(f"echo own >{COPIES}/shop/conf/c")
    assert f"keeps {COPIES}/shop/conf/c" in site.install("1.2.0", {"shop/conf/c": "shipped"}, [EXCLUDING])
    assert read(site, "/conf/c", "front") == "own"
    site.host.run(site.wait_for("warn", "did not install it")["remedy"].rpartition(": ")[2])
    site.wait_for("ok")
    assert (read(site, "/conf/c", "front"), read(site, "/conf/c.saved", "front")) == ("shipped", "own")


def test_check_says_starting_and_names_the_job_until_it_ends(site):
    site.host.put(f"{SECRETS}/shop.env", "JOB='until test -e /dev/shm/go; do sleep 0.2; done'\n", mode=0o600)
    site.host.run(f"systemd-run --unit=applying --remain-after-exit {NAME} apply")
    site.host.wait_until("journalctl -u applying | grep -q . && sleep 1", 10)
    states = set()

    def is_awaited():
        (line,) = lines_of(site.host)
        states.add(line["state"])
        return line["text"] == "shop: its unit waits for the job shop-migrate-1"

    site.host.wait_until(is_awaited, 45)
    assert "broken" not in states
    site.host.run("docker exec shop-migrate-1 sh -c ': >/dev/shm/go'")
    site.wait_for("ok")


def test_a_job_that_has_succeeded_may_be_pruned(site):
    assert "Deleted Containers" in site.host.output("docker system prune --force")
    assert [each["state"] for each in lines_of(site.host)] == ["ok"]


def test_a_failed_job_shows_its_error(site):
    compose_kit.stop_retries(site.host)
    output = apply(site, FAILING_JOB, check=False)
    assert "shop-migrate-1 has stopped: it exited with 3; its log: ERROR: no column x | LINE 1" in output
    assert "docker logs shop-migrate-1" in site.wait_for("broken", "ERROR: no column x")["remedy"]
    assert "shop serves" in apply(site, "")


@pytest.mark.parametrize(
    ("secrets", "cause", "remedy"),
    [
        ("IMAGE=localhost:1/app:2", "connection refused", "make the registry reachable"),
        ("COMPOSE_PROFILES=tools", "the service tool needs an image", "COMPOSE_PROFILES"),
    ],
)
def test_a_version_that_cannot_start_is_explained_before_anything_is_drained(site, secrets, cause, remedy):
    site.host.run(["curl", "-sf", "-X", "PUT", "-d", json.dumps(ELSEWHERE), "169.254.1.1:8500/v1/catalog/register"])
    before = started(site, "front")
    assert cause in apply(site, secrets, check=False)
    assert remedy in site.wait_for("broken", "the former version still serves")["remedy"]
    assert started(site, "front") == before
    assert site.host.address() in site.host.output("dig +short web.service.consul").split()
    assert "Traceback" not in site.host.output(f"journalctl -u {NAME}-application@shop")


def test_a_variable_of_compose_that_has_no_effect_is_reported(site):
    assert f"shop: ignores COMPOSE_FILE in {SECRETS}/shop.env" in apply(site, "COMPOSE_FILE=compose.yaml:tls.yaml")
    site.wait_for("warn", "serves, but ignores COMPOSE_FILE")


def test_a_release_that_renames_a_volume_leaves_the_former_version_serving_until_the_remedy_has_copied_it(site):
    apply(site, "")
    before = started(site, "shop-db-1")
    renamed = SHOP.replace("kept:/", "pgdata:/").replace("{kept:", "{pgdata:")
    output = site.install("1.3.0", {"shop/compose.yaml": renamed}, [EXCLUDING])
    assert "db would start with empty storage at /kept, while its data is in the volume shop_kept" in output
    remedy = site.wait_for("broken", "the former version still serves")["remedy"]
    assert started(site, "shop-db-1") == before
    copy_data(site, remedy)
    site.wait_for("ok")
    assert read(site, "/kept/table") == "rows"
    assert "shop_pgdata" in site.host.output("docker inspect --format '{{.Mounts}}' shop-db-1")
    site.host.run("docker volume rm shop_kept")


@pytest.mark.long
def test_only_images_from_before_the_previous_version_are_removed(site):
    for tag in ("web:1", "web:2", "web:3", "web:4", "web:preloaded"):
        compose_kit.load_image(site.host, tag, PROGRAM)
    site.host.run("docker create --name foreign web:2")
    apply(site, "IMAGE=web:1")
    apply(site, "IMAGE=web:2")
    assert "web:1" in images(site)
    apply(site, "IMAGE=web:3")
    apply(site, "IMAGE=web:4")
    apply(site, "IMAGE=web:4\nJOB=:")
    assert images(site) == ["app:latest", "web:2", "web:3", "web:4", "web:preloaded"]


@pytest.mark.long
def test_a_renamed_application_serves_under_its_former_name_until_the_remedy_has_copied_its_data(site):
    before = started(site, "shop-db-1")
    (site.project / "shop").rename(site.project / "store")
    output = site.install("2.0.0", {}, [STORE])
    assert "db would start with empty storage at /kept, while shop's data is in the volume shop_pgdata" in output
    assert started(site, "shop-db-1") == before
    assert site.host.address() in site.host.output("dig +short web.service.consul").split()
    copy_data(site, site.wait_for("broken", "empty storage", name="store")["remedy"])
    assert (read(site, "/kept/table", "store-db-1"), read(site, "/data/base/1", "store-db-1")) == ("rows", "today")
    site.wait_for("ok", name="store")
    for each in lines_of(site.host, "data"):
        site.host.run(commands_of(each["remedy"], "to delete it") or "rm -r /root/shop/data")
    assert lines_of(site.host, "data") == []
    assert (read(site, "/kept/table", "store-db-1"), read(site, "/data/base/1", "store-db-1")) == ("rows", "today")


@pytest.mark.long
def test_the_administrator_lets_a_release_start_without_the_data_which_stays(site):
    compose_kit.load_image(site.host, "store", PROGRAM, "VOLUME /rows")
    site.install("3.0.0", {"store/compose.yaml": "services: {db: {image: store}}"}, ["store"])
    remedy = site.wait_for("broken", "the former version still serves", name="store")["remedy"]
    command = remedy.partition("to start without that data: ")[2].partition("; to go back: ")[0]
    assert "store serves" in site.host.run(command, seconds=120).output
    assert site.host.output("cat $(docker volume inspect --format {{.Mountpoint}} store_pgdata)/table") == "rows"
    assert lines_of(site.host, "data") == []


@pytest.mark.long
def test_the_volume_of_an_image_stays_with_its_service_and_moves_to_a_named_one(site):
    site.host.run("docker exec store-db-1 sh -c 'echo rows >/rows/table'")
    versions = {
        "3.1.0": ("services: {db: {image: store, init: false}}", "store serves"),
        "3.2.0": ("services: {pg: {image: store}}", "first mount a named volume at /rows"),
        "3.3.0": ("{services: {pg: {image: store, volumes: ['rows:/rows']}}, volumes: {rows: {}}}", "to copy the data"),
    }
    for version, (compose, said) in versions.items():
        assert said in site.install(version, {"store/compose.yaml": compose}, ["store"])
        assert read(site, "/rows/table", "store-db-1") == "rows"
    copy_data(site, site.wait_for("broken", "empty storage", name="store")["remedy"])
    assert read(site, "/rows/table", "store-pg-1") == "rows"


@pytest.mark.long
def test_the_variables_of_the_package_reach_the_containers_and_the_host_overrides_them(site):
    compose = "services: {web: {image: 'web:${TAG}', env_file: .env, volumes: ['./.env:/env:ro']}}"
    site.host.put(f"{SECRETS}/store.env", "B=host\n", mode=0o600)
    for version, tag in (("4.0.0", 3), ("4.1.0", 4), ("4.0.0", 3)):
        keys = f"""store\nvariables = {{ TAG = {tag}, A = 'a$b "c"', B = "package" }}"""
        assert "store serves" in site.install(version, {"store/compose.yaml": compose}, [keys])
        shown = site.host.output("""docker exec store-web-1 sh -c 'echo "$(cat /tag) $A $B"'""")
        assert (shown, f'TAG="{tag}"' in read(site, "/env", "store-web-1")) == (f'web:{tag} a$b "c" host', True)
    assert site.host.run(f"cat {COPIES}/store/.env", user="nobody", check=False).returncode == 1


@pytest.mark.long
def test_applications_start_in_the_order_of_the_package(site):
    job = """services:
      job: {image: "web:preloaded", command: [sh, -c, "%s"], volumes: [/run/order:/order]}
      web: {image: "web:preloaded", depends_on: {job: {condition: service_completed_successfully}}}"""
    files = {"zebra/compose.yaml": job % "sleep 4; : >/order/zebra", "ant/compose.yaml": job % "test -e /order/zebra"}
    assert "has not come up" not in site.install("5.0.0", files, ["zebra", "ant"])
    # On a busy machine, a removal and two starts outlast the minute for which apt waits.
    site.wait_for("ok", name="ant")
    assert site.host.output(f"systemctl show --property=NRestarts --value {NAME}-application@ant") == "0"
