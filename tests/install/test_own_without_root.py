"""`cdh test` as a pipeline runs it: without root, on a running engine that has the distribution's image."""

import os
import shutil
import sys
from pathlib import Path

import pytest

from consul_docker_host.acceptance import runner
from consul_docker_host.core.run import network_environment, run
from consul_docker_host.core.workspace import ROOT, cache_path
from consul_docker_host.testbed.consul_binary import VARIABLE, VERSION, consul_binary
from tests.install import as_nobody
from tests.install.own_kit import CDH_TEST, save_image, with_secret, write

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.timeout(2400)]

# The stand-in keeps its name: the tag debian:13 would hide the real image from other users of the engine.
WITH_STAND_IN = """
import dataclasses, sys
from consul_docker_host.commands import acceptance
(debian,) = acceptance.distributions_of("debian-13")
acceptance.distributions_of = lambda _: [dataclasses.replace(debian, image=sys.argv[1])]
"""
OWN_TEST = """
import os

def test_own(server, client):
    assert os.geteuid() != 0
    for host in (server, client):
        assert "-official-" in host.container.attrs["Config"]["Image"]
        assert host.output("stat -c %a:%u /etc/shop /etc/shop/key").split() == ["700:0", "600:1000"]
        assert host.run("docker exec shop-web-1 busybox cat /run/secrets/key").stdout == "given\\n"
"""


def without_root(home, address):
    """Return what precedes a command, so that a user with this home and with the engine's group runs it."""
    if os.geteuid() != 0:
        return []
    run(["chown", "--recursive", str(as_nobody.NOBODY), str(home)])
    sockets = [Path(address.removeprefix("unix://"))] if address.startswith("unix://") else []
    group = sockets[0].stat().st_gid if sockets else as_nobody.NOBODY
    paths = (ROOT, sys.prefix, sys.base_prefix, home, *sockets)
    return ["unshare", "--mount", sys.executable, "-P", as_nobody.__file__, str(group), *map(str, paths), "--"]


def test_a_user_tests_a_container_that_owns_its_secret(tmp_path, bases):
    project = tmp_path / "project"
    settings = 'secret_owners = { "/etc/shop/key" = 1000 }\n[test]\nfiles = { "/etc/shop/key" = "key" }\n'
    write(
        project, with_secret("shop", archive=""), {"cdh.toml": settings, "key": "given", "tests/test_own.py": OWN_TEST}
    )
    consul = tmp_path / "cache" / consul_binary().relative_to(cache_path().parent)
    consul.parent.mkdir(parents=True)
    shutil.copy(consul_binary(), consul)
    with runner.engine() as (client, url):
        save_image(client, tmp_path / "unused.tar")
        address = url or os.environ.get("DOCKER_HOST") or "unix:///var/run/docker.sock"
        environment = network_environment() | {
            "HOME": str(tmp_path),
            "TMPDIR": str(tmp_path),
            "XDG_CACHE_HOME": str(tmp_path / "cache"),
            "PATH": os.defpath,
            "PYTHONPATH": f"{ROOT}/packaging:{ROOT}",
            "DOCKER_HOST": address,
            VARIABLE: VERSION,
        }
        argv = [*without_root(tmp_path, address), sys.executable, "-c", WITH_STAND_IN + CDH_TEST, bases.host()]
        done = run(argv, cwd=project, env=environment, timeout=2000, check=False)
    print(done.output)
    assert done.returncode == 0
    assert "test_own PASSED" in done.stdout
    assert "not tested: test_application" not in done.stdout
