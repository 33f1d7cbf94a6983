"""The packages that users get are small: those of this checkout's version, with its changelog."""

import pytest

from consul_docker_host.core.workspace import Workspace
from tests.package.conftest import BACKENDS, artefact, built
from tests.unit.kit import copy_checkout
from tools.release.version import current_version, write_version

LIMIT = 2 * 1024 * 1024


@pytest.mark.parametrize("backend", BACKENDS)
def test_the_packages_of_this_version_are_small(tmp_path, cache, backend):
    work = copy_checkout(tmp_path / "checkout")
    write_version(work, current_version(Workspace()))
    built(work, backend, cache=cache, rich=False)
    sizes = {suffix: artefact(work, suffix).stat().st_size for suffix in (".deb", ".rpm")}
    assert max(sizes.values()) <= LIMIT, sizes
