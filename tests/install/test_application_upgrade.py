"""Hosts of a release with a running application and its data are upgraded under load, and lose nothing."""

import time

import pytest

from tests.install import compose_kit
from tests.install.compose_kit import COPIES, SECRETS, lines_of
from tests.support import members
from tests.support.containers.application import Consumer
from tests.support.packages import NAME, wait_for_consul
from tests.support.releases import FIFTH, SIXTH, export_release

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.timeout(1200),
    pytest.mark.needs("history"),
]
PROGRAM = b"""#!/bin/sh
trap exit TERM
mkdir -p /www && echo web >/www/index.html && httpd -p 80 -h /www
sleep 3600 &
wait
"""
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


def start_of(host, service):
    return host.output(f"docker inspect --format '{{{{.Id}}}} {{{{.State.StartedAt}}}}' shop-{service}-1")


def files_of(host):
    return host.output(f"{DATA} -exec sha256sum {{}} + -printf '%p %u %m\\n' | sort")


@pytest.fixture(scope="module")
def project(tmp_path_factory):
    project = tmp_path_factory.mktemp("project")
    compose_kit.write_files(project / "shop", FILES)
    return project


@pytest.fixture(scope="module", params=[FIFTH, pytest.param(SIXTH, marks=pytest.mark.long)])
def hosts(request, lab, upstream, installer, project, tmp_path_factory):
    source = export_release(request.param, tmp_path_factory.mktemp("release") / "source")
    package = compose_kit.build(project, "1.0.0", ["shop"], source=source)
    with (
        compose_kit.host_with_docker(lab, upstream, installer, "server", PROGRAM, "APPLICATIONS=none") as server,
        compose_kit.host_with_docker(lab, upstream, installer, "client", PROGRAM, "APPLICATIONS=none") as client,
    ):
        for host in (server, client):
            compose_kit.install(host, package)
            wait_for_consul(host)
            host.run(f"{members.MAKE_FRESH}\nmkdir -p {SECRETS}", seconds=members.SECONDS)
        members.form([server], [client])
        for host in (server, client):
            set_word(host, "one")
            host.run([NAME, "set", "APPLICATIONS=all"], seconds=120)
            host.run("docker exec shop-db-1 sh -c 'echo 2 >/data/base/1; echo 2 >/data/base/3; echo 2 >/kept/rows'")
        set_word(client, "two")
        if request.param == FIFTH:
            # That release does not pass the new secret on to the container.
            assert client.output("docker exec shop-web-1 cat /run/secrets/word") == "one"
            assert not client.file(f"{COPIES}/shop.memory").exists
        yield server, client


def test_the_upgrade_loses_no_request_and_no_file_and_replaces_only_a_container_with_a_former_secret(hosts, project):
    server, client = hosts
    package = compose_kit.build(project, "1.1.0", ['shop\nexclude = ["data", "uploads"]'])
    before = [(files_of(host), start_of(host, "db")) for host in hosts], start_of(server, "web")
    consumers = [Consumer(host, "10", "600", "web=web@SRV") for host in hosts]
    time.sleep(2)
    begin = time.monotonic()
    for host in hosts:
        assert "shop serves" in compose_kit.install(host, package)
    time.sleep(2)
    requests = [each for consumer in consumers for each in consumer.since(begin)]
    assert len(requests) > 100
    assert [each for each in requests if each["answers"] != ["web"] or each["error"]] == []
    assert ([(files_of(host), start_of(host, "db")) for host in hosts], start_of(server, "web")) == before
    assert client.output("docker exec shop-web-1 cat /run/secrets/word") == "two"
    assert [each["state"] for host in hosts for each in lines_of(host)] == ["ok", "ok"]


def test_a_later_secret_replaces_only_the_container_that_has_it(hosts):
    server, _ = hosts
    before = start_of(server, "db")
    set_word(server, "three")
    assert (server.output("docker exec shop-web-1 cat /run/secrets/word"), start_of(server, "db")) == ("three", before)
