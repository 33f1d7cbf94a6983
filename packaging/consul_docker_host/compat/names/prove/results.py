"""The names that prove.results had in 0.1.0 and 0.2.0."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from importlib import import_module
from typing import Any

from consul_docker_host.core.report import table
from consul_docker_host.maintainers.runner.results import Case, Outcome, SuiteResult, case_of, first_line
from consul_docker_host.maintainers.runner.summary import LISTED, failure_lines, inner_word, quoted

__all__ = ["LISTED", "failure_lines", "inner_word", "quoted"]

SHOWN = 5  # slowest tests and fixtures
# By its former name, the module takes the former keywords.
_summary = import_module("consul_docker_host.prove.summary")
is_of_distribution, repeat_command = _summary.is_of_distribution, _summary.repeat_command


class _AnyCase(type):
    def __instancecheck__(cls, instance: object) -> bool:
        return Case in type(instance).__mro__


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Story(Case, metaclass=_AnyCase):
    """One test or step of a suite, with the seconds of its fixtures; each Case counts as a Story without them."""

    fixtures: tuple[tuple[str, float], ...] = ()
    __hash__ = Case.__hash__

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Case) and asdict(self) == {"fixtures": (), **asdict(other)}


def story_of(suite: str, name: str, phases: Sequence[dict[str, Any]]) -> Story:
    """Return one test from its phases, as pytest reports them or as 0.1.0 recorded them."""
    if "fixtures" not in phases[0]:
        return Story(**asdict(case_of(suite, name, phases)))
    story = Story(
        suite=suite,
        name=name,
        group=phases[0]["group"],
        seconds=sum(phase["seconds"] for phase in phases),
        is_alone=phases[0]["is_alone"],
        fixtures=tuple((str(key), float(seconds)) for phase in phases for key, seconds in phase["fixtures"]),
    )
    if bad := [phase for phase in phases if phase["outcome"] == "failed"]:
        text = "\n".join(phase["text"] for phase in bad)
        outcome = Outcome.failed if bad[0]["when"] == "call" else Outcome.error
        return replace(story, outcome=outcome, reason=first_line(bad[0]["reason"] or text), text=text)
    if not any(phase["when"] in {"teardown", "collect"} for phase in phases):
        text = "did not finish: the run ended before it"
        return replace(story, outcome=Outcome.error, reason=text, text=text)
    reasons = [phase["reason"] for phase in phases if phase["outcome"] == "skipped"]
    return replace(story, outcome=Outcome.skipped, reason=reasons[0]) if reasons else story


def slowest(result: SuiteResult, *, shown: int = SHOWN) -> tuple[str, ...]:
    """Return the tables of a suite's slowest tests and of its slowest fixtures' setup."""
    lines: list[str] = []
    stories = sorted(result.cases, key=lambda story: -story.seconds)[:shown]
    if stories:
        rows = [(f"{story.seconds:.1f} s", story.name) for story in stories]
        lines += [f"== {result.suite}: slowest stories", *table(("time", "story"), rows)]
    setups: dict[str, list[float]] = {}
    for story in result.cases:
        for name, seconds in getattr(story, "fixtures", ()):
            setups.setdefault(name, []).append(seconds)
    fixtures = sorted(setups.items(), key=lambda item: -sum(item[1]))[:shown]
    if fixtures:
        totals = [(f"{sum(times):.1f} s", str(len(times)), name) for name, times in fixtures]
        lines += [f"== {result.suite}: slowest fixtures", *table(("time", "setups", "fixture"), totals)]
    return tuple(lines)
