"""With dpkg and with rpm, a daemon.json of the overlay replaces the installer's limit for Docker's logs."""

import pytest

from consul_docker_host.snippets.programs import SCRIPTS, parts, unused_parts
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.images import execute, put_file, temporary_container
from tests.support.overlay import write_overlay
from tests.support.variants import build_variant

pytestmark = [pytest.mark.runs_on("debian-13", "rpm-12"), pytest.mark.timeout(600)]
OWN = '{"log-driver": "journald"}\n'


def test_the_overlay_s_file_takes_precedence(engine, ready_base, distribution, tmp_path):
    package = build_variant(
        tmp_path / "checkout",
        distribution.family.value,
        settings='overlay.directory = "overlay"\n',
        change=lambda work: write_overlay(work.root, {"etc/docker/daemon.json": OWN}),
    )
    install = "dpkg --install" if distribution.family is Family.DEB else "rpm --force-debian -U"
    script = parts(SCRIPTS, "docker-logs", without=unused_parts(""))
    script += f"grep -q max-size $file; {install} /var/tmp/{package.name} >&2; cat /etc/docker/*"
    with temporary_container(engine, ready_base) as container:
        put_file(container, f"/var/tmp/{package.name}", package)
        code, out, error = execute(container, ["sh", "-ec", script])
    assert (code, out.decode()) == (0, OWN), error
