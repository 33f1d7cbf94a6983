"""Scenario: a project's declared image runs its applications without a registry, or its build fails."""

import re
from pathlib import Path

import pytest

from consul_docker_host.image.manifest import read_manifest
from tests.image.kit import cdh_image, manifest_of, write_shop
from tests.install.own_kit import write

pytestmark = [pytest.mark.long, pytest.mark.timeout(5400)]

SETTINGS = """
[overlay]
directory = "files"
[consul]
join_token_command = "VAULT_ADDR=x vault kv get secret/consul | own-filter"
[docker]
applications = ["shop", "sync"]
[image]
format = "raw"
files = ["image-files"]
[test]
needs_network = ["sync", "mirror"]
variables = { GREETING = "a $b" }
[[applications]]
name = "sync"
directory = "sync"
[[applications]]
name = "blog"
directory = "blog"
"""
# It is not among the default applications, and serves only with the values of the test.
BLOG = """services:
  web:
    image: shop:1
    init: true
    ports: ["81:80"]
    environment: {SERVICE_NAME: blog, GREETING: "${GREETING}", KEY: "${KEY}"}
    command:
      - /bin/sh
      - -c
      - '[ "$$GREETING" = "a \\$$b" ] && [ -n "$$KEY" ] && exec /bin/httpd -f -h /www; echo wrong values; exit 1'
"""
UNITS = "files/etc/systemd/system"
FILES = {
    "blog/compose.yaml": BLOG,
    "sync/compose.yaml": f"services:\n  job:\n    image: localhost:1/sync@sha256:{'0' * 64}\n",
    # It fails unless the loading has ended, and has no line that says so.
    f"{UNITS}/acme.service": "[Service]\nType=oneshot\nExecStart=docker image inspect --format=ok shop:1\n",
    f"{UNITS}/mirror.service": "[Service]\nExecStart=/bin/false\n",
    f"{UNITS}/consul-docker-host.target.d/acme.conf": "[Unit]\nWants=acme.service mirror.service\n",
    "image-files/usr/local/bin/own-filter": "#!/bin/sh\ncat\n",
}


def test_applications_with_a_large_image_serve_and_resolve_at_two_boots(tmp_path: Path) -> None:
    write_shop(tmp_path, megabytes=150)
    write(tmp_path, FILES, {"cdh.toml": SETTINGS})
    (tmp_path / "image-files/usr/local/bin/own-filter").chmod(0o755)
    done = cdh_image(tmp_path, seconds=5000)
    assert done.returncode == 0, done.output
    checks = {
        check: state for state, check in re.findall(r"^  \d+ of \d+: (\w+) +([^:\n]*)", done.stdout, re.MULTILINE)
    }
    for name in ("shop", "blog"):
        for check in ("serves", "resolves by name"):
            assert (checks[f"{name} {check}"], checks[f"{name} {check} after another boot"]) == ("ok", "ok")
    assert {check for check, state in checks.items() if state != "ok"} == {"sync", "mirror.service"}
    assert f"  {len(checks)} of {len(checks)}: " in done.stdout
    assert re.findall(r"join_token_command runs (\S+),", done.stderr) == ["vault"]
    (image,) = tmp_path.glob("dist/images/*-trixie-*.raw")
    files = read_manifest(manifest_of(image)).files
    assert not [path for path in files if re.match(r"etc/consul-docker-host/applications/|var/lib/proof", path)]


def test_a_broken_application_fails_the_build_with_its_cause_and_leaves_no_image(tmp_path: Path) -> None:
    write_shop(tmp_path)
    write(tmp_path, {"shop/compose.yaml": "    command: [/bin/sh, -c, 'echo the database is missing; exit 3']\n"})
    assert cdh_image(tmp_path, "--no-proof", "--no-compress").returncode == 0
    (earlier,) = tmp_path.glob("dist/images/*.qcow2")
    done = cdh_image(tmp_path, seconds=3600)
    assert done.returncode == 1, done.output
    assert re.search(r"shop serves: .*the database is missing", done.stderr.splitlines()[-1]), done.output
    assert [path.name for path in tmp_path.glob("dist/images/[!.]*")] == ["earlier"]
    assert (earlier.parent / "earlier" / earlier.name).exists()
