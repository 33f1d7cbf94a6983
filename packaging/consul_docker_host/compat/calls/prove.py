"""The former arguments of functions and classes in prove, which called a test a story."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any

from consul_docker_host.compat.calls import rename_fields, widened


def _budget(module: Any) -> None:
    today = module.compare

    def compare(work: Any, expected: tuple[str, ...] = (), **keywords: Any) -> None:
        """Compare the last runs with the budget, which no longer has an entry for each suite in ``expected``."""
        del expected
        today(work, **keywords)

    module.compare = compare


def _repeat(module: Any) -> None:
    from consul_docker_host.maintainers.runner.results import read_record  # noqa: PLC0415

    today = module.run_once

    def run_once(work: Any, chosen: Any, record: Path | None = None, **keywords: Any) -> Any:
        """Run the test once and return how it ended; ``record`` keeps the log of a failed run."""
        if record is None:
            return today(work, chosen, **keywords)
        ended = today(work, chosen, options=[f"--report-log={record}"], **keywords)
        if not ended.text:
            record.unlink(missing_ok=True)
        failures = [f"{case.name}\n{case.text}" for case in read_record(record, chosen.suite) if case.outcome.is_bad]
        return replace(ended, text="\n".join(failures) or ended.text)

    module.run_once = run_once
    rename_fields(module.Wanted, story="case")


def _results(module: Any) -> None:
    module.Case.fixtures = ()
    module.after_retry = widened(module.after_retry, renamed={"stories": "cases"})
    rename_fields(module.SuiteResult, stories="cases")


def _summary(module: Any) -> None:
    module.is_of_distribution = widened(module.is_of_distribution, renamed={"story": "case"})
    module.repeat_command = widened(module.repeat_command, renamed={"story": "case"})
    module.skipped_lines = widened(module.skipped_lines, renamed={"stories": "cases"})


ADAPTERS = {"prove.budget": _budget, "prove.repeat": _repeat, "prove.results": _results, "prove.summary": _summary}
