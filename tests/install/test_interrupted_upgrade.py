"""dpkg is killed while it replaces an application's files, and the host serves one whole release at all times."""

import random
from pathlib import Path

import pytest

from consul_docker_host.testbed.images import put_file
from pyinfra_deploy.remote import script
from tests.install import compose_kit
from tests.install.compose_kit import Site, lines_of
from tests.support.containers.application import reboot
from tests.support.packages import NAME, wait_for_consul
from tests.support.releases import export_last_release

pytestmark = [
    pytest.mark.only_on("debian-13"),
    pytest.mark.sequence,
    pytest.mark.long,
    pytest.mark.needs("history"),
    pytest.mark.timeout(1200),
]
KILLER = Path(__file__).parents[1] / "support/programs/kill_dpkg.py"
PROGRAM = b"""#!/bin/sh
trap exit TERM
httpd -p 80 -h /
sleep 3600 &
wait
"""
# Without a restart policy, only the unit starts it after a boot.
SHOP = """
services:
  web:
    image: app
    ports: ["80"]
    labels: {SERVICE_NAME: web}
    environment: {FROM_COMPOSE: "RELEASE", FROM_VARIABLES: "${NUMBER}"}
    volumes: ["./www:/www:ro"]
"""
FILES = 600
UNIT = f"{NAME}-application@shop.service"
SERVED = "docker exec shop-web-1 sh -c '{ cat /www/*; echo $FROM_COMPOSE; echo $FROM_VARIABLES; } | sort -u'"


def build(site, number, **source):
    """Build the release with this number, and return its path on the host."""
    files = {f"www/{each:03}": f"{number}\n" for each in range(FILES)} | {
        "compose.yaml": SHOP.replace("RELEASE", number)
    }
    compose_kit.write_files(site.project / "shop", files)
    version = f"{'1' if source else '2'}.{number}.0"
    package = compose_kit.build(site.project, version, [f"shop\nvariables = {{ NUMBER = {number} }}"], **source)
    put_file(site.host.container, f"/var/tmp/{version}.deb", package)
    return f"/var/tmp/{version}.deb"


def kill_dpkg(host, package, event, count):
    output = host.run(["python3", "/root/kill_dpkg.py", package, event, str(count)], seconds=120).output
    assert "dpkg ended with -9" in output


def served(host):
    return host.run(SERVED, check=False).stdout.split()


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    with compose_kit.host_with_docker(lab, upstream, installer, "host-1", PROGRAM) as host:
        host.put("/root/kill_dpkg.py", KILLER.read_bytes())
        yield Site(host, tmp_path_factory.mktemp("project"))


@pytest.fixture(scope="module")
def packages(site):
    return {number: build(site, number) for number in "12"}


def test_the_upgrade_repairs_a_host_on_which_the_last_release_has_mixed_two_versions(site, packages, tmp_path):
    host, source = site.host, export_last_release(tmp_path / "source")
    first, second = (build(site, number, source=source) for number in "12")
    host.run(["apt-get", "install", "--yes", first], seconds=300)
    wait_for_consul(host)
    site.wait_for("ok")
    kill_dpkg(host, second, "placed", 20)
    host.run(["systemctl", "restart", UNIT])
    host.wait_until(lambda: served(host) == ["1", "2"], 90, what="the mix of both versions")
    host.run(f"dpkg --configure -a; apt-get install --yes {packages['2']}", seconds=300)
    site.wait_for("ok")
    assert (served(host), host.output("find /var/lib/*-applications -name '*.saved'")) == (["2"], "")


@pytest.mark.parametrize(
    ("event", "most", "then"),
    [
        ("placed", FILES // 2, "boot"),
        ("placed", 3, "start"),
        ("unpacked", FILES // 2, "start"),
        ("cleaned", FILES // 2, "start"),
    ],
)
def test_one_whole_version_serves_after_a_kill_and_the_remedy_completes_the_update(site, packages, event, most, then):
    host, count = site.host, random.SystemRandom().randint(1, most)
    (old,) = served(host)
    (new,) = packages.keys() - {old}
    print(f"dpkg is killed when it has {event} {count} files")
    kill_dpkg(host, packages[new], event, count)
    reboot(host) if then == "boot" else host.run(["systemctl", "restart", UNIT])
    if event == "placed":
        line = site.wait_for("broken", "the former version still serves" if most > 3 else "the package is incomplete")
        assert "the package is incomplete" in line["text"]
        assert not any("changed on this host" in each["text"] for each in lines_of(host))
        host.wait_until(lambda: host.run("getent hosts web.service.consul", check=False).stdout, 60)
        assert "dpkg --install FILE" in line["remedy"]
    else:
        site.wait_for("ok")
    assert served(host) == [new if event == "cleaned" else old]
    as_deploy = script.command("install.sh", "deb", packages[new])
    host.run(as_deploy if then == "boot" else ["dpkg", "--install", packages[new]], seconds=300)
    site.wait_for("ok")
    assert served(host) == [new]
