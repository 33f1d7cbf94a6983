"""The upgrade tests get released versions from git's history, which a shallow clone lacks."""

from __future__ import annotations

import pytest

from consul_docker_host.core.errors import BuildError, describe
from consul_docker_host.core.run import run
from tests.support.releases import FIRST, export_release


def test_a_missing_commit_is_reported_with_the_command_that_fetches_it(tmp_path):
    run(["git", "init", "--quiet"], cwd=tmp_path)
    with pytest.raises(BuildError, match=f"need the released commit {FIRST}") as refused:
        export_release(FIRST, tmp_path / "source", clone=tmp_path)
    assert "git fetch --unshallow" in describe(refused.value)
