"""The install tests get their images from the official one with `--official`, and where mmdebstrap has no suite."""

import ast
import shlex
from unittest.mock import MagicMock

import pytest
from docker.errors import ImageNotFound

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.testbed import NeedsRootError, images
from consul_docker_host.testbed.bases import Bases
from consul_docker_host.testbed.distributions import Family, read_distributions, select
from consul_docker_host.testbed.images import system_recipe


@pytest.mark.parametrize("distribution", read_distributions(), ids=lambda one: one.name)
def test_every_base_can_be_made_of_the_official_image(distribution, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    client, prepare = MagicMock(), MagicMock()
    client.images.get.side_effect = ImageNotFound("the engine is empty")
    monkeypatch.setattr(images, "prepare", prepare)
    monkeypatch.setattr("consul_docker_host.testbed.bases.prepare", MagicMock())
    bases = Bases(client=client, distribution=distribution, prefers_official=bool(distribution.suite))

    def installed_and_downloaded():
        return [names.split() for names in shlex.split(prepare.call_args.args[1])[2:4]]

    assert bases.host() != bases.host("cloud-init")
    client.images.pull.assert_called_with(distribution.image)
    assert ["cloud-init" in names for names in installed_and_downloaded()] == [True, False]
    if distribution.family is Family.DEB:
        bases.docker_host()
        assert ["docker.io" in names for names in installed_and_downloaded()] == [False, True]


@pytest.mark.parametrize("base", [Bases.host, Bases.docker_host])
@pytest.mark.parametrize("prefers_official", [False, True])
@pytest.mark.parametrize(
    ("name", "kind", "is_told"),
    [("debian-11", BuildError, True), ("debian-11", NeedsRootError, False), ("debian-12", BuildError, False)],
)
def test_a_base_that_fails_names_the_end_of_its_release(
    base, prefers_official, name, kind, is_told, monkeypatch, tmp_path
):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    client, failing = MagicMock(), MagicMock(side_effect=kind("404 Not Found"))
    client.images.get.side_effect = ImageNotFound("the engine is empty")
    monkeypatch.setattr(images, "prepare", failing)
    monkeypatch.setattr(images, "make_tar", failing)
    with pytest.raises(kind, match="404 Not Found") as caught:
        base(Bases(client=client, distribution=select(name)[0], prefers_official=prefers_official))
    assert (f"{name} is past its end of life" in caught.value.hint) is is_told


def test_no_install_test_depends_on_mmdebstrap_for_its_distribution():
    found = [
        f"{path.name}:{node.lineno}"
        for path in (ROOT / "tests/install").glob("*.py")
        for node in ast.walk(ast.parse(path.read_text()))
        if (isinstance(node, ast.Attribute) and node.attr == "suite")
        or (isinstance(node, ast.alias) and node.name in {"system_recipe", "docker_image", "rpm_image", "zypper_image"})
    ]
    assert found == [], "get the image from the fixture `bases`"


def test_a_recipe_without_a_suite_is_refused():
    with pytest.raises(BuildError, match=r"ubuntu-24\.04-ufw: .* has no suite"):
        system_recipe(*select("ubuntu-24.04"), "ufw")
