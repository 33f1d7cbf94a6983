"""The tasks that measure: how often, and on what was built."""

from __future__ import annotations

from pathlib import Path

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from devtools.commands import bench


@pytest.mark.parametrize("rounds", ["0", "-1", "x", "", "1000", "٢"])
def test_rounds_are_a_number_from_1_to_999(rounds: str) -> None:
    with pytest.raises(BuildError, match=f"^--rounds {rounds}: must be between 1 and 999"):
        bench.bench_build(rounds=rounds)


@pytest.mark.parametrize(("rounds", "number"), [("1", 1), ("007", 7), ("999", 999)])
def test_a_number_of_rounds_is_taken(rounds: str, number: int) -> None:
    assert bench.rounds_of(rounds) == number


@pytest.mark.parametrize(
    ("task", "suite", "file"),
    [
        (bench.bench_check, "install", "install/bench_check.py"),
        (bench.bench_dns, "unit", "host/bench_dns.py"),
        (bench.bench_guard, "unit", "host/bench_guard.py"),
        (bench.bench_registrar, "install", "install/bench_registrar.py"),
        (bench.bench_services, "install", "install/bench_services.py"),
        (bench.bench_traffic, "install", "install/bench_traffic.py"),
        (bench.bench_host, "vm", "vm/bench_host.py"),
        (bench.bench_install, "install", "install/bench_install.py"),
        (bench.bench_deploy, "deploy", "deploy/bench_deploy.py"),
    ],
)
def test_figures_are_taken_on_what_was_built(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, task: object, suite: str, file: str
) -> None:
    steps: list[object] = []
    # The notes of the last benchmarks in this checkout stay.
    monkeypatch.setattr(bench, "Workspace", lambda: Workspace(root=tmp_path))
    suites = "devtools.runner.suites"
    monkeypatch.setattr("devtools.bench.figures.cores_in_use", lambda: 0)
    monkeypatch.setattr(f"{suites}.prepare", lambda _, needs: steps.append(needs[0]))
    monkeypatch.setattr(bench, "build_into", lambda work, *_: steps.append(work.dist.name))
    # It succeeds without a result, as pytest does if it skips all tests.
    monkeypatch.setattr(
        f"{suites}.run_figures", lambda _, file, rounds, notes, **__: steps.append((file, rounds, notes.name)) or True
    )
    with pytest.raises(BuildError, match="the benchmark failed"):
        task(rounds="2")  # type: ignore[operator]
    name = file.rpartition("bench_")[2].removesuffix(".py")
    assert steps == [suite, "tested", (file, 2, f"bench.{name}.jsonl")]


@pytest.mark.parametrize("hosts", ["10", "241", "many"])
def test_the_larger_cluster_is_larger_and_fits_the_network(hosts):
    with pytest.raises(BuildError, match=f"^--hosts {hosts}: must be between 11 and 240"):
        bench.bench_scale(hosts=hosts)


def test_another_registrator_has_to_be_a_program(tmp_path: Path) -> None:
    with pytest.raises(BuildError, match=rf"^--registrator {tmp_path}: is not a program"):
        bench.bench_registrar(registrator=str(tmp_path))
