"""Hosts of release 0.4.0 are upgraded with a running application, and keep its containers and its data."""

from functools import partial

import pytest

from tests.install import compose_kit
from tests.install.compose_kit import COPIES, SECRETS, lines_of
from tests.support.packages import NAME, wait_for_consul
from tests.support.releases import STORED

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.timeout(1200),
]
PROGRAM = b"""#!/bin/sh
trap exit TERM
mkdir -p /www && echo web >/www/index.html && httpd -p 80 -h /www
sleep 3600 &
wait
"""
# The stored package has this application with these files.
SHOP = """
services:
  web:
    image: app
    restart: always
    ports: ["80"]
    labels: {SERVICE_NAME: web}
    secrets: [word]
    volumes: [./uploads:/uploads]
    depends_on: {migrate: {condition: service_completed_successfully}}
  db:
    image: app
    restart: always
    secrets: [password]
    volumes: [./data:/data, kept:/kept]
  migrate: {image: app, command: [sleep, "0"]}
volumes: {kept: {}}
secrets: {word: {environment: WORD}, password: {environment: PASSWORD}}
"""
FILES = {"compose.yaml": SHOP, "data/PG_VERSION": "17", "data/base/1": "1", "data/base/2": "1", "uploads/a.png": "1"}
DATA = f"find {COPIES}/shop/data {COPIES}/shop/uploads /var/lib/docker/volumes/shop_kept -type f"


def set_word(host, word):
    host.put(f"{SECRETS}/shop.env", f"PASSWORD='pa$s'\nWORD={word}\n", mode=0o600)
    host.run([NAME, "apply"], seconds=120)


def word_of(host):
    return host.output("docker exec shop-web-1 cat /run/secrets/word")


def start_of(host, service):
    return host.output(f"docker inspect --format '{{{{.Id}}}} {{{{.State.StartedAt}}}}' shop-{service}-1")


def files_of(host):
    return host.output(f"{DATA} -exec sha256sum {{}} + -printf '%p %u %m\\n' | sort")


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = tmp_path_factory.mktemp("project")
    compose_kit.write_files(project / "shop", FILES)
    return project


@pytest.fixture(scope="module")
def hosts(lab, upstream, installer):
    """Give two hosts; on the second one, a container still has a secret that has been changed since."""
    start = partial(compose_kit.host_with_docker, lab, upstream, installer, is_former=True)
    with (
        start("current", PROGRAM, "APPLICATIONS=none") as current,
        start("outdated", PROGRAM, "APPLICATIONS=none") as outdated,
    ):
        for host in (current, outdated):
            compose_kit.install(host, STORED / "0.4.0-shop.deb")
            wait_for_consul(host)
            host.run(["mkdir", "-p", SECRETS])
            set_word(host, "one")
            host.run([NAME, "set", "APPLICATIONS=all"], seconds=120)
            host.run("docker exec shop-db-1 sh -c 'echo 2 >/data/base/1; echo 2 >/data/base/3; echo 2 >/kept/rows'")
        set_word(outdated, "two")
        # That release does not pass the new secret on to the container.
        assert word_of(outdated) == "one"
        assert not outdated.file(f"{COPIES}/shop.memory").exists
        yield current, outdated


def test_the_upgrade_loses_no_file_and_replaces_only_a_container_with_a_former_secret(hosts, project):
    current, outdated = hosts
    package = compose_kit.build(project, "1.1.0", ['shop\nexclude = ["data", "uploads"]'])
    before = [(files_of(host), start_of(host, "db")) for host in hosts], start_of(current, "web")
    for host in hosts:
        assert "shop serves" in compose_kit.install(host, package)
    assert ([(files_of(host), start_of(host, "db")) for host in hosts], start_of(current, "web")) == before
    assert word_of(outdated) == "two"
    assert [each["state"] for host in hosts for each in lines_of(host)] == ["ok", "ok"]


def test_a_later_secret_replaces_only_the_container_that_has_it(hosts):
    host, _ = hosts
    before = start_of(host, "db")
    set_word(host, "three")
    assert (word_of(host), start_of(host, "db")) == ("three", before)
