"""The outcome and error of each test, read from the log that pytest-reportlog writes."""

import json
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Any

from consul_docker_host.core.workspace import Workspace

NEEDS = "needs "
# No installation helps here, so --strict accepts it: a workflow runs these tests with a newer Consul.
NEEDS_CONSUL = "needs Consul "
SKIPPED = "Skipped: "
# The reason for a test that lacks nothing, in a run with an option such as --collect-only or --setup-only.
NOT_CALLED = "pytest was told to run no test"
REASON_COLUMNS = 160
# Names the file to which a benchmark adds a line of JSON for each result.
FIGURES_VARIABLE = "CONSUL_DOCKER_HOST_FIGURES"


class Outcome(StrEnum):
    """How a test ended; an error is a failure outside the test itself, such as in a fixture."""

    passed = "passed"
    skipped = "skipped"
    failed = "failed"
    error = "error"

    @property
    def is_bad(self) -> bool:
        """Whether the run fails because of it."""
        return self in {Outcome.failed, Outcome.error}


@dataclass(frozen=True, slots=True, kw_only=True)
class Case:
    """One test or step of a suite; ``is_alone`` says whether it can run without those before it in its file."""

    suite: str
    name: str
    outcome: Outcome = Outcome.passed
    reason: str = ""
    is_alone: bool = True

    @property
    def needs(self) -> list[str]:
        """What the machine lacks, if the test was skipped for that."""
        return needs_in(self.reason) if self.outcome is Outcome.skipped else []


@dataclass(frozen=True, slots=True, kw_only=True)
class SuiteResult:
    """The tests of one suite, and how many seconds the whole took."""

    suite: str
    cases: tuple[Case, ...]
    seconds: float

    @property
    def failures(self) -> tuple[Case, ...]:
        """The tests because of which the suite has failed."""
        return tuple(case for case in self.cases if case.outcome.is_bad)

    @property
    def is_dry(self) -> bool:
        """Whether an option of pytest kept its tests from running."""
        return any(case.reason == NOT_CALLED for case in self.cases)


def needs_reason(needs: Iterable[str]) -> str:
    """Return the reason of a skip for what the machine lacks; a colon and details may follow."""
    return NEEDS + ", ".join(needs)


def needs_in(reason: str) -> list[str]:
    """Return the needs that such a reason names; none for any other reason."""
    reason = reason.removeprefix(SKIPPED)
    if not reason.startswith(NEEDS) or reason.startswith(NEEDS_CONSUL):
        return []
    return reason.removeprefix(NEEDS).partition(":")[0].split(", ")


def step_result(suite: str, seconds: float, errors: dict[str, str]) -> SuiteResult:
    """Return the result of a suite without pytest, such as lint, from what each of its parts complained about."""
    cases = (
        Case(suite=suite, name=name, outcome=Outcome.failed if text else Outcome.passed, reason=first_line(text))
        for name, text in errors.items()
    )
    return SuiteResult(suite=suite, cases=tuple(cases), seconds=seconds)


def first_line(text: str) -> str:
    """Return the first line that is not empty, shortened."""
    line = next((line.strip() for line in text.splitlines() if line.strip()), "")
    return line if len(line) <= REASON_COLUMNS else f"{line[: REASON_COLUMNS - 3]}..."


def read_record(path: Path, suite: str) -> tuple[Case, ...]:
    """Return the tests of a record in the order in which they began; a killed run's last line may be cut off."""
    phases: dict[str, list[dict[str, Any]]] = {}
    lines = path.read_text().splitlines() if path.exists() else []
    for line in lines:
        try:
            phase = json.loads(line)
        except ValueError:
            continue
        if phase["$report_type"] == "TestReport" or phase.get("outcome") in {"failed", "skipped"}:
            phases.setdefault(phase["nodeid"], []).append(phase)
    return tuple(case_of(suite, name, phases_of_case) for name, phases_of_case in phases.items())


def case_of(suite: str, name: str, phases: Sequence[dict[str, Any]]) -> Case:
    """Return one test from the reports of its setup, call and teardown, or from the report of its collection."""
    first = {phase["outcome"]: phase for phase in reversed(phases)}
    outcome, text = Outcome.passed, ""
    if failed := first.get("failed"):
        outcome = Outcome.failed if failed.get("when") == "call" else Outcome.error
        error = failed["longrepr"]
        text = error["reprcrash"]["message"] if isinstance(error, dict) and error["reprcrash"] else str(error)
    elif phases[-1].get("when") in {"setup", "call"}:
        outcome, text = Outcome.error, "did not finish: the run ended before it"
    elif skipped := first.get("skipped"):
        outcome = Outcome.skipped
        text = skipped["wasxfail"] if "wasxfail" in skipped else skipped["longrepr"][2].removeprefix(SKIPPED)
    elif not any(phase["when"] == "call" for phase in phases):
        outcome = Outcome.skipped
        text = NOT_CALLED
    is_alone = "sequence" not in phases[0].get("keywords", ())
    return Case(suite=suite, name=name, outcome=outcome, reason=first_line(text), is_alone=is_alone)


def results_folder(work: Workspace) -> Path:
    """Return where the last run of each suite is recorded."""
    return work.build / "results"


def record_file(work: Workspace, suite: str) -> Path:
    """Return the file in which pytest records a suite's tests."""
    return results_folder(work) / f"{suite}.jsonl"
