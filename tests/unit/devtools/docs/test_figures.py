"""The file of the benchmarks' figures: how a value is compared with its goal, and what is not a file of ours."""

from __future__ import annotations

from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from devtools.docs.figures import Figure, figures_file, read_benchmarks


@pytest.mark.parametrize(
    ("value", "goal", "share"),
    [
        ("3", "<= 4", 0.75),
        ("10", ">= 5", 0.5),
        ("0", "0", 0.0),
        ("2", "0", 2.0),
        ("-200 ms", "<= 100 ms", -2.0),
        ("1,500 ms", "<= 100 ms", 15.0),
    ],
)
def test_a_value_takes_a_part_of_its_goal(value: str, goal: str, share: float) -> None:
    assert Figure(subject="", value=value, goal=goal).share == share


def test_a_file_that_is_not_ours_is_named(tmp_path: Path) -> None:
    work = Workspace(root=tmp_path)
    figures_file(work).parent.mkdir()
    figures_file(work).write_text("[x]\nday = 1\n")
    with pytest.raises(BuildError, match=r"^docs/figures\.toml: KeyError"):
        read_benchmarks(work)
