"""With real Docker, the printed remedies for data touch nothing that is in use or that is not the application's."""

import pytest

from tests.host.applications.remedy_kit import commands_of
from tests.install import compose_kit
from tests.install.compose_kit import COPIES, Site, lines_of
from tests.support.packages import wait_for_consul

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.long, pytest.mark.timeout(1200)]
PROGRAM = b"""#!/bin/sh
trap exit TERM
sleep 3600 &
wait
"""
FIRST = """
services:
  web: {image: app, volumes: [shared:/data]}
  worker:
    image: app
    volumes: [shared:/data, outer:/outer, bound:/bound, ./files:/files, /srv/up:/up, /srv/one:/one, /var/log:/log]
volumes:
  shared: {}
  outer: {external: true}
  bound: {driver_opts: {type: none, o: bind, device: /srv/bound}}
"""
SECOND = """
services:
  web: {image: app, volumes: [shared:/data]}
  worker:
    image: app
    volumes: [own:/data, ./outer:/outer, ./bound:/bound, files:/files, /srv/up-2:/up, ./one:/one, CACHE:/cache]
    labels: {LABEL}
volumes: {shared: {}, own: {}, files: {}, CACHE: {}}
"""
PATHS = ("/data/row", "/outer/row", "/bound/row", "/files/row", "/up/row", "/one")
ORIGINALS = ("/srv/bound/row", f"{COPIES}/shop/files/row", "/srv/up/row", "/srv/one")


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    with compose_kit.host_with_docker(lab, upstream, installer, "host-1", PROGRAM) as host:
        compose_kit.load_image(host, "wiki", PROGRAM)
        host.run("mkdir /srv/bound /srv/up /srv/up-2 && touch /srv/one && docker volume create outer")
        site = Site(host, tmp_path_factory.mktemp("project"))
        site.install("1.0.0", {"shop/compose.yaml": FIRST}, ["shop"])
        wait_for_consul(host)
        site.wait_for("ok")
        yield site


def release(site, version, cache="cache", label=""):
    return site.install(
        version, {"shop/compose.yaml": SECOND.replace("CACHE", cache).replace("LABEL", label)}, ["shop"]
    )


def test_a_service_gets_a_copy_of_every_kind_of_storage_and_the_others_keep_theirs(site):
    host = site.host
    host.run(["docker", "exec", "shop-worker-1", "sh", "-c", "; ".join(f"echo order >{path}" for path in PATHS)])
    host.run("chown -R 1000:1001 /srv/up && docker run --detach --name foreign --volume outer:/outer app")
    release(site, "1.1.0")
    found = site.wait_for("broken", "worker would start with empty storage at /data")
    host.run(commands_of(found["remedy"], r"to \w+ the data"), seconds=180)
    assert host.output("docker exec shop-web-1 cat /data/row") == "order"
    assert host.output("docker exec foreign cat /outer/row") == "order"
    assert host.output(["docker", "exec", "shop-worker-1", "cat", *PATHS]).split() == ["order"] * len(PATHS)
    assert host.output(["cat", *ORIGINALS]).split() == ["order"] * len(ORIGINALS)
    assert host.output("stat -c %u:%g /srv/up-2 /srv/up-2/row").split() == ["1000:1001"] * 2
    assert "/var/log" not in found["text"]
    site.wait_for("ok")


def test_a_disposable_cache_does_not_block_the_way_back(site):
    site.host.run("docker exec shop-worker-1 sh -c 'echo 1 >/cache/a'")
    assert "shop serves" in release(site, "1.2.0", "other", "consul-docker-host.disposable: /cache")
    site.host.run("docker exec shop-worker-1 sh -c 'echo 2 >/cache/b'")
    assert "shop serves" in release(site, "1.1.0")


def test_an_unrelated_application_starts_and_only_unused_data_of_the_dropped_one_is_deleted(site):
    host = site.host
    host.run(f"docker create --volume {COPIES}/shop/bound/row:/row --volume shop_files:/files app")
    wiki = "{services: {wiki: {image: wiki, volumes: ['shared:/data']}}, volumes: {shared: {}}}"
    site.install("2.0.0", {"wiki/compose.yaml": wiki}, ["wiki"])
    site.wait_for("ok", name="wiki")
    for each in lines_of(host, "data"):
        host.run(commands_of(each["remedy"], "to delete it") or "true")
    assert host.output("docker volume ls --quiet").split() == ["outer", "shop_bound", "shop_files", "wiki_shared"]
    assert host.output(f"cd {COPIES}/shop && ls -d */").split() == ["bound/"]
    kept = ("/srv/bound/row", "/srv/up/row", "/srv/up-2/row", "/srv/one", f"{COPIES}/shop/bound/row")
    assert host.output(["cat", *kept]).split() == ["order"] * len(kept)
