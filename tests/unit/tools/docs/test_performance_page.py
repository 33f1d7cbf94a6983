"""The performance page: recorded results become tables, without their goals."""

from consul_docker_host.core.workspace import Workspace
from tools.bench.figures import record, report
from tools.docs.figures import Bar, Benchmark, Figure, Table, benchmarks_text, figures_file, read_benchmarks
from tools.docs.markdown import with_parts
from tools.docs.performance_page import describe_results

PAGE = "Method.\n\n<!-- written by ./inv docs: bench.dns -->\nformer\n<!-- end -->\n"
BENCHMARK = Benchmark(
    day="2026-01-31",
    version="1.4.0",
    machine="2 cores",
    consul="1.14.11",
    rounds=1,
    seconds=60,
    figures=(
        Figure(subject="ratio", value="2.36", goal=">= 3"),
        Figure(subject="lost", value="1", goal=""),
        Figure(subject="lost, with the article's set-up", value="9", goal=""),
    ),
    bars=(
        Bar(chart="Few", name="ours", value=12261.009),
        Bar(chart="Few", name="peer", value=4.578),
        Bar(chart="Many", name="ours", value=7),
    ),
)


def test_results_replace_the_former_ones_as_tables() -> None:
    parts = {"bench.dns": describe_results("bench.dns", BENCHMARK)}
    text = with_parts(PAGE, parts)
    assert "|  | Few | Many |\n|---|---|---|\n| ours | 12,261 | 7 |\n| peer | 4.58 |  |\n" in text
    assert "| ratio | 2.36 |\n| lost | 1 (peer: 9) |\n\n" in text
    assert "former" not in text
    assert "`./inv bench.dns`, 1 min. Version 1.4.0 with Consul 1.14.11, on 2026-01-31, on 2 cores." in text
    assert with_parts(text, parts) == text


def test_the_notes_of_a_run_are_recorded_beside_those_of_other_tasks(tmp_path) -> None:
    work = Workspace(root=tmp_path)
    figures_file(work).parent.mkdir()
    figures_file(work).write_text(benchmarks_text({"bench.dns": BENCHMARK}))
    notes = work.build / "results/bench.scale.jsonl"
    notes.parent.mkdir(parents=True)
    notes.write_text(BENCHMARK.model_dump_json(exclude={"figures", "bars", "tables"}) + "\n")
    table = Table(rows=(("hosts", "memory"), ("10", "148 MiB")))
    report(notes, *BENCHMARK.figures, *BENCHMARK.bars, table)
    assert record(work) == ("bench.scale",)
    recorded = BENCHMARK.model_copy(update={"tables": (table,)})
    assert read_benchmarks(work) == {"bench.dns": BENCHMARK, "bench.scale": recorded}
