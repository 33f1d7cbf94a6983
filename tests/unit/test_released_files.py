"""The copies in tests/released/files are the files that the releases had."""

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.support.releases import COPIES, RELEASES, released_text


@pytest.mark.needs("history")
@pytest.mark.parametrize("commit", RELEASES)
def test_each_copy_equals_the_file_of_its_commit(commit):
    paths = [path.relative_to(COPIES / commit) for path in (COPIES / commit).rglob("*") if path.is_file()]
    assert paths
    for path in paths:
        assert released_text(commit, path) == run(["git", "show", f"{commit}:{path}"], cwd=ROOT).stdout, path
