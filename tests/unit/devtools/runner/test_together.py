"""Suites side by side: the longest begins first, a line now and then has what was done, and an interrupt ends all."""

from __future__ import annotations

import signal
import sys
import threading
import time
from pathlib import Path

import pytest

from consul_docker_host.core.run import follow
from consul_docker_host.testbed.speed import scaled
from devtools.runner import together
from devtools.runner.results import SuiteResult
from devtools.runner.together import Run, longest_first, next_run, run_together
from tests.unit.kit import report_line


def test_the_longest_suite_begins_first() -> None:
    times = {"unit": {"a": 100.0, "b": 100.0}, "vm": {"a": 150.0}}
    assert longest_first(["unit", "new", "vm"], times, {"unit": 2}) == ["vm", "unit", "new"]


def test_no_two_suites_emulate_machines_side_by_side(tmp_path: Path) -> None:
    def run(name: str, *, emulating: bool = False) -> Run:
        path = tmp_path / name
        return Run(
            suite=name,
            start=lambda: SuiteResult(suite=name, stories=(), seconds=0),
            log=path,
            record=path,
            emulating=emulating,
        )

    vm, image, unit = run("vm", emulating=True), run("image", emulating=True), run("unit")
    assert next_run([vm, image, unit], []) is vm
    assert next_run([image, unit], [vm]) is unit
    assert next_run([image], [vm]) is None
    assert next_run([image], [unit]) is image


def run_of(folder: Path, name: str, script: str) -> Run:
    """Return a suite that is a script of Python."""
    log = folder / f"{name}.log"

    def start() -> SuiteResult:
        follow([sys.executable, "-c", script, str(folder)], cwd=folder, timeout=scaled(60), log=log)
        return SuiteResult(suite=name, stories=(), seconds=0)

    return Run(suite=name, start=start, log=log, record=folder / f"{name}.jsonl")


def test_a_line_has_what_was_done_while_nothing_ends(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(together, "PROGRESS_SECONDS", 0.2)
    run = run_of(
        tmp_path,
        "slow",
        "import pathlib, sys, time\nwhile not pathlib.Path(sys.argv[1], 'go').exists(): time.sleep(0.05)",
    )

    def record() -> None:
        time.sleep(0.5)
        lines = [
            report_line(name, outcome, when)
            for name, outcome in (("t.py::a", "passed"), ("t.py::b", "failed"))
            for when in ("call", "teardown")
        ]
        unfinished = report_line("t.py::c", "passed", "setup")
        run.record.write_text("\n".join([*lines, unfinished]))
        time.sleep(1)
        (tmp_path / "go").touch()

    writer = threading.Thread(target=record)
    writer.start()
    assert [result.suite for result in run_together([run], at_once=1)] == ["slow"]
    writer.join()
    lines = capsys.readouterr().out.splitlines()
    assert any(
        line.startswith("== after ") and line.endswith("tests that have ended: slow 2 (1 failed)") for line in lines
    )


def test_an_interrupt_ends_every_suite_and_waits_until_it_has_cleaned_up(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    script = """
import pathlib, signal, sys, time
signal.signal(signal.SIGINT, signal.default_int_handler)
name = pathlib.Path(sys.argv[1], str(time.monotonic_ns()) + ".begun")
name.touch()
try:
    time.sleep(60)
finally:
    name.rename(name.with_suffix(".cleaned"))
"""

    def interrupt() -> None:
        while len(list(tmp_path.glob("*.begun"))) < 2:
            time.sleep(0.05)
        main = threading.main_thread().ident
        assert main
        signal.pthread_kill(main, signal.SIGINT)

    sender = threading.Thread(target=interrupt)
    sender.start()
    with pytest.raises(KeyboardInterrupt):
        list(run_together([run_of(tmp_path, name, script) for name in ("one", "two", "three")], at_once=2))
    sender.join()
    assert len(list(tmp_path.glob("*.cleaned"))) == 2, "the third was not begun"
    assert not list(tmp_path.glob("*.begun"))
    assert f"what these suites have printed: {tmp_path}/one.log" in capsys.readouterr().out
