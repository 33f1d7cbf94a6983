"""A host without a setting starts a database only if it has its data."""

import re

import pytest

from tests.install import compose_kit
from tests.install.compose_kit import lines_of
from tests.support.packages import NAME, wait_for_consul

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.timeout(600)]
PROGRAM = b"#!/bin/sh\ntrap exit TERM\nsleep 3600 &\nwait\n"
WEB = "services: {web: {image: app, restart: always}}\n"
DATABASE = "services: {db: {image: app, restart: always, volumes: [rows:/rows]}}\nvolumes: {rows: {}}\n"
FILES = {"web/compose.yaml": WEB} | {f"{name}/compose.yaml": DATABASE for name in ("cache", "db", "own")}
START = f"{NAME} set APPLICATIONS=web,cache,db,own"


def offered(output):
    return re.findall(r"to start it here: (.*\S)", output)


def running(host):
    return host.output("docker ps --format '{{.Names}} {{.ID}}' | sort").splitlines()


def test_a_database_waits_for_the_printed_command_and_then_needs_no_setting(lab, upstream, installer, tmp_path):
    compose_kit.write_files(tmp_path, FILES)
    package = compose_kit.build(tmp_path, "1.1.0", ["web", "cache\ndata_per_host = true", "db", "own"])
    with compose_kit.host_with_docker(lab, upstream, installer, "host-1", PROGRAM, "") as host:
        host.run("mkdir /root/own")
        host.put("/root/own/compose.yaml", DATABASE)
        host.run("cd /root/own && docker compose up --detach && docker exec own-db-1 sh -c 'echo order >/rows/1'")
        host.run("docker compose --project-name own down")

        assert offered(compose_kit.install(host, package)) == [START]
        wait_for_consul(host)
        host.wait_until(lambda: [each["state"] for each in lines_of(host)] == ["ok"] * 4, 90)
        before = running(host)
        assert [each.split()[0] for each in before] == ["cache-db-1", "own-db-1", "web-web-1"]
        assert host.output("docker exec own-db-1 cat /rows/1") == "order"
        for command in ("apply", "status", "check"):
            assert offered(host.run([NAME, command], seconds=120).output) == [START]

        host.run(START, seconds=180)
        after = running(host)
        assert [each.split()[0] for each in after if each not in before] == ["db-db-1"]
        host.run([NAME, "unset", "APPLICATIONS"], seconds=120)
        assert running(host) == after
