"""Run test suites side by side, because most of their time is waiting for a boot or a network.

The output of a suite is printed as a whole when the suite ends, so that outputs do not mix. Until then a line a minute
shows how many tests have ended.
"""

import time
from collections.abc import Callable, Collection, Iterator, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from pathlib import Path
from typing import NamedTuple

from consul_docker_host.core.report import say
from consul_docker_host.core.run import interrupt
from consul_docker_host.core.workspace import Workspace
from tools.runner.results import SuiteResult, read_record, record_file, results_folder

# Pipelines end a job that prints nothing for some minutes.
PROGRESS_SECONDS = 60.0


class Run(NamedTuple):
    """A suite, and the function that runs it with its output in a file. Two ``emulating`` ones never run together."""

    suite: str
    start: Callable[[Path], SuiteResult]
    emulating: bool = False


def progress(work: Workspace, suite: str) -> str:
    """Return how many tests of a running suite have ended so far."""
    cases = [case for case in read_record(record_file(work, suite), suite) if not case.reason.startswith("did not")]
    failed = sum(case.outcome.is_bad for case in cases)
    return f"{suite} {len(cases)}" + (f" ({failed} failed)" if failed else "")


def next_run(waiting: Sequence[Run], running: Collection[Run]) -> Run | None:
    """Return the first suite that may start beside the running ones."""
    is_emulated = any(run.emulating for run in running)
    return next((run for run in waiting if not (run.emulating and is_emulated)), None)


def run_together(work: Workspace, runs: Sequence[Run], *, at_once: int) -> Iterator[SuiteResult]:
    """Run the suites, ``at_once`` at a time, and yield their results as they end; an interrupt ends them all."""
    begin, folder = time.monotonic(), results_folder(work)
    folder.mkdir(parents=True, exist_ok=True)
    logs = {run: folder / f"{run.suite}.log" for run in runs}
    waiting, running = list(runs), dict[Future[SuiteResult], Run]()
    with ThreadPoolExecutor(max_workers=at_once) as pool:
        try:
            while waiting or running:
                while len(running) < at_once and (run := next_run(waiting, running.values())):
                    waiting.remove(run)
                    logs[run].write_text("")
                    record_file(work, run.suite).unlink(missing_ok=True)
                    running[pool.submit(run.start, logs[run])] = run
                ended, _ = wait(running, timeout=PROGRESS_SECONDS, return_when=FIRST_COMPLETED)
                if not ended:
                    under_way = ", ".join(progress(work, run.suite) for run in running.values())
                    say(f"== after {time.monotonic() - begin:.0f} s, tests that have ended: {under_way}")
                for future in ended:
                    say(logs[running.pop(future)].read_text(errors="replace").rstrip("\n"))
                    yield future.result()
        except BaseException:
            interrupt(running)
            say(f"== ended; what these suites have printed: {', '.join(str(logs[run]) for run in running.values())}")
            raise
