"""A package with its own name takes the place of ours, also in the repository and in images."""

import pytest

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image.request import read_request, with_packages
from consul_docker_host.package import archive_sources
from consul_docker_host.package.control import control_text
from tests.support.overlay import own_plan
from tests.unit.kit import VERSION


@pytest.fixture(scope="module")
def own(tmp_path_factory):
    return own_plan(tmp_path_factory.mktemp("own"), {}, f'package.version = "{VERSION}"')


def test_it_provides_replaces_and_conflicts_with_ours(own, plan):
    lines = set(control_text(own).splitlines())
    assert {"Package: acme-host", f"Provides: consul-docker-host (= {VERSION})"} <= lines
    assert {"Replaces: consul-docker-host", "Conflicts: consul-docker-host"} <= lines
    assert own.relations.named("depends", "deb")[-3:] == ("sed", "grep (>= 2.0)", "mawk | gawk")
    assert plan.relations.provides == plan.relations.replaces == plan.relations.conflicts == ()


def test_only_the_files_that_debian_finds_by_the_name_move(own, plan):
    moved = {entry.path for entry in own.entries if not entry.origin} - {entry.path for entry in plan.entries}
    overrides = "usr/share/lintian/overrides/acme-host"
    moved.remove("usr/share/consul-docker-host/overlay")
    assert moved == {"usr/share/doc/acme-host/copyright", "usr/share/doc/acme-host/changelog.gz", overrides}
    assert (own.tree / overrides).read_text().count("\nacme-host: ") == 4


def test_apt_may_take_it_from_the_repository(own):
    texts = "".join(file.content.decode() for file in archive_sources.keyring_files(own.repository))
    for field in ("Include", "Package"):
        assert f"{field}: consul consul-docker-host consul-docker-host-archive-keyring acme-host\n" in texts


def test_an_image_gets_it_with_its_dependencies(own, tmp_path):
    work = Workspace(own=tmp_path, out=tmp_path)
    deb = tmp_path / "acme-host_1_all.deb"
    deb.touch()
    asked = read_request(work, suite="", format_name="tar", size="", given="", preload=[], mirror="", is_bios=False)
    request = with_packages(work, asked, lambda path: path, own.name, own.further)
    assert (request.debs, request.packages) == ((deb,), (*asked.packages, "sed", "grep", "mawk"))
