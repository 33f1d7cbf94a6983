"""Scenario: with real Docker on a small disk, a log that fills it is named, and left images are removed."""

import base64
import json
import re

import pytest

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.snippets.programs import SCRIPTS, parts, unused_parts
from tests.install import compose_kit
from tests.support.packages import NAME, wait_for_consul

pytestmark = [pytest.mark.only_on("debian-13"), pytest.mark.sequence, pytest.mark.timeout(600)]
PROGRAM = b"trap exit TERM\nsleep 3600 &\nwait\n"
IMAGE = "localhost:5000/shop"
SHOP = f'services: {{web: {{image: "{IMAGE}:${{TAG:-1}}", command: [sh, /bin/app]}}}}\n'
PRINT_70_MB = f"{IMAGE}:1 sh -c 'busybox yes {'x' * 2000} | busybox head -c 70000000'"


@pytest.fixture(scope="module")
def site(lab, upstream, installer, tmp_path_factory):
    with compose_kit.host_with_docker(lab, upstream, installer, "full-disk", PROGRAM) as host:
        host.run("systemctl stop docker.socket docker && mount -t tmpfs -o size=64m tmpfs /var/lib/docker")
        host.run(parts(SCRIPTS, "docker-logs", without=unused_parts("")))
        host.run("systemctl start docker")
        host.put("/root/registry.py", (ROOT / "tests/support/programs/slow_registry.py").read_bytes())
        host.run("systemd-run python3 /root/registry.py /var/tmp/app.tar 0")
        site = compose_kit.Site(host, tmp_path_factory.mktemp("project"))
        site.install("1.0.0", {"shop/compose.yaml": SHOP}, ["shop"])
        wait_for_consul(host)
        site.wait_for("ok")
        yield site


def update(host, tag, *, check=True):
    host.run(f"mkdir -p {compose_kit.SECRETS}")
    host.put(f"{compose_kit.SECRETS}/shop.env", f"TAG={tag}\n", mode=0o600)
    return host.run([NAME, "apply"], check=check, seconds=120).output


def tags(host):
    return sorted(host.output(["docker", "images", "--format={{.Tag}}", IMAGE]).split())


def test_an_update_removes_what_the_deploy_has_pulled_in_vain(site):
    files = {"compose.yaml": base64.b64encode(SHOP.encode()).decode()}
    project = {"files": files, "compose_files": list(files), "variables": "TAG=failed\n", "secrets": ""}
    site.host.put("/root/projects", json.dumps({"shop": project}))
    site.host.put("/root/pull.py", (ROOT / "pyinfra_deploy/remote/scripts/pull.py").read_bytes())
    site.host.run(f"python3 /root/pull.py 60 </root/projects && docker pull {IMAGE}:own")
    assert tags(site.host) == ["1", "failed", "own"]
    update(site.host, "2")
    assert tags(site.host) == ["1", "2", "own"]


def test_the_installer_s_limit_holds(site):
    site.host.run(f"docker run --detach --name limited {PRINT_70_MB} && docker wait limited")
    used = int(site.host.output("du -sm /var/lib/docker/containers").split()[0])
    site.host.run("docker rm limited")
    assert 19 <= used <= 31


def test_a_log_that_fills_the_disk_is_named_and_the_remedy_works(site):
    site.host.run(f"docker run --detach --name noisy --log-opt max-size=1g {PRINT_70_MB}")
    site.host.wait_until("df --output=avail /var/lib/docker | grep -qx ' *0'", 60)
    site.host.run("docker wait noisy")
    (line,) = compose_kit.lines_of(site.host, "disk")
    assert line["state"] == "warn"
    assert "the log of the container noisy has" in line["text"]
    assert line["text"] in site.host.output([NAME, "status"])
    remedy = re.search("truncate [^;]*", line["remedy"])[0]
    assert remedy in update(site.host, "3", check=False)
    assert remedy in site.wait_for("broken", "no space left")["remedy"]
    site.host.run(remedy)
    site.wait_for("ok")
    assert compose_kit.lines_of(site.host, "disk") == []
