"""An application with data has its name only with the storage from which it has served last."""

import pytest

from consul_docker_host.testbed.lab import power_on, shut_down
from tests.install import compose_kit
from tests.install.compose_kit import Site
from tests.support.packages import NAME, wait_for_consul

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(1200)]
# As a database does, it fills an empty directory before anybody can look.
PROGRAM = b"""#!/bin/sh
trap exit TERM
mkdir -p /data
test -e /data/index.html || echo new >/data/index.html
httpd -p 80 -h /data
sleep 3600 &
wait
"""
DB = """
services:
  db: {image: app, restart: always, ports: ["5432:80"], labels: {SERVICE_NAME: db}, volumes: [/mnt/db/data:/data]}
  cache:
    image: app
    restart: always
    ports: ["6379:80"]
    labels: {SERVICE_NAME: cache, consul-docker-host.disposable: /data}
    volumes: [/mnt/cache:/data, memory:/memory]
volumes: {memory: {driver_opts: {type: tmpfs, device: tmpfs}}}
"""
STORE = 'services: {db: {image: store, restart: always, ports: ["5433:80"], labels: {SERVICE_NAME: store}}}'
MOUNT = "/srv/disk /mnt/db none bind 0 0"
CHANGED = "is not the storage from which it has served last"


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    with compose_kit.host_with_docker(lab, upstream, installer, "host-1", PROGRAM, "") as host:
        compose_kit.load_image(host, "store", PROGRAM, "VOLUME /data")
        host.run(f"mkdir -p /srv/disk /mnt/db && echo '{MOUNT}' >/etc/fstab && mount /mnt/db")
        yield Site(host, tmp_path_factory.mktemp("project"))


def wait_for_name(site, name, port, content):
    """Wait until a request by the name gets this content, or until the name is gone if that is None."""
    request = f"curl --silent --max-time 3 http://{name}.service.consul:{port}/"
    is_gone = f"! curl --silent --fail http://169.254.1.1:8500/v1/agent/services | grep -F '\"{name}\"'"
    site.host.wait_until(f'test "$({request})" = {content}' if content else is_gone, 45)


def registrations(site, name):
    """Return how often Consul has written a service into the catalog since the boot."""
    log = site.host.output("journalctl --unit=consul _SYSTEMD_INVOCATION_ID=$(systemctl show -P InvocationID consul)")
    assert "Synced node info" in log
    return sum("Synced service" in line and name in line for line in log.splitlines())


def reboot(site, fstab):
    site.host.put("/etc/fstab", f"{fstab}\n")
    shut_down(site.host)
    power_on(site.host)
    wait_for_consul(site.host)


def run_last_command(site, found):
    site.host.run(found["remedy"].rpartition(": ")[2], seconds=120)


def test_an_image_with_a_volume_starts_only_where_a_setting_names_it(site):
    site.install("1.0.0", {"db/compose.yaml": DB, "store/compose.yaml": STORE}, ["db", "store"])
    wait_for_consul(site.host)
    found = site.wait_for("broken", "db:/data", "store")
    assert site.host.output("docker ps --all --quiet") == ""
    run_last_command(site, found)
    wait_for_name(site, "store", 5433, "new")
    site.host.run(f"{NAME} set APPLICATIONS=db,store", seconds=120)
    site.host.run("for name in db store; do docker exec $name-db-1 sh -c 'echo rows >/data/index.html'; done")
    wait_for_name(site, "db", 5432, "rows")


def test_after_a_boot_without_the_disk_it_never_has_its_name(site):
    reboot(site, "")
    site.wait_for("broken", f"/mnt/db/data {CHANGED}", "db")
    wait_for_name(site, "store", 5433, "rows")
    assert site.host.output("curl --silent localhost:5432") == "new"
    assert (registrations(site, ":db-db-1:"), registrations(site, ":store-db-1:") > 0) == (0, True)
    wait_for_name(site, "cache", 6379, None)


def test_a_disk_that_is_mounted_late_counts_once_the_container_has_it(site):
    site.host.run("mount --bind /srv/disk /mnt/db")
    found = site.wait_for("broken", CHANGED, "db")
    site.host.run(found["remedy"].partition("then: ")[2].partition(";")[0])
    wait_for_name(site, "db", 5432, "rows")
    wait_for_name(site, "cache", 6379, "new")


def test_it_keeps_its_name_after_a_boot_from_a_copy_without_attributes(site):
    site.host.run(f"systemctl stop {NAME}-application@db && docker stop db-db-1 db-cache-1 && rm -r /mnt/cache")
    site.host.run("mkdir /srv/larger && tar -C /srv/disk -c . | tar -C /srv/larger -x")
    reboot(site, MOUNT.replace("disk", "larger"))
    wait_for_name(site, "db", 5432, "rows")
    site.wait_for("ok", name="db")


def test_a_replica_may_rebuild_its_files(site):
    site.host.run("rm /mnt/db/data/index.html && docker restart db-db-1")
    wait_for_name(site, "db", 5432, "new")


def test_a_deleted_volume_of_an_image_needs_the_printed_command(site):
    site.host.run(f"docker rm --force --volumes store-db-1 && systemctl restart {NAME}-application@store")
    found = site.wait_for("broken", f"the volume at /data {CHANGED}", "store")
    wait_for_name(site, "store", 5433, None)
    run_last_command(site, found)
    wait_for_name(site, "store", 5433, "new")
    site.wait_for("ok", name="store")
