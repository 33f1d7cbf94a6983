"""Check the item "application": the containers of each application on this host run, are healthy and listen."""

from __future__ import annotations

from collections.abc import Iterator

from host_program.applications import project
from host_program.applications.project import Difference
from host_program.health import codes
from host_program.health.facts import Facts
from host_program.health.finding import OK, Finding, broken, needs_root, ok, starting, warn
from host_program.health.probes.applications import NOT_STARTED, Seen
from host_program.settings import APPLY, SET

UNANSWERED = "the container engine does not answer"
CODES = {NOT_STARTED: codes.APPLICATION_NOT_STARTED, UNANSWERED: codes.APPLICATION_UNANSWERED}


def check(facts: Facts) -> Iterator[Finding]:
    """Yield the lines of each application; its last line has its state."""
    if problem := project.key_problem(facts.host):
        yield broken(str(problem), f"{SET} {project.KEY}=NAME,NAME (or all, or none)")
    for seen in facts.applications:
        finding = _evaluate(facts, seen)
        serves = "serves, but " if finding.state == OK else ""
        lines = sorted((_of_difference(each, serves) for each in seen.differences), key=lambda each: each.state != OK)
        for each in lines if lines and serves else (*lines, finding):
            yield each._replace(text=f"{seen.name}: {each.text}", application=seen.name)
    # These lines name no application for programs, which would take it for one that serves.
    for sentence in facts.withheld:
        yield ok(sentence, codes.APPLICATION_WITHHELD)


def _of_difference(difference: Difference, prefix: str) -> Finding:
    from host_program.applications import edits  # noqa: PLC0415 - most hosts have no application

    text = f"{prefix}{difference.text}"
    if isinstance(difference, edits.PossibleEdit):
        return ok(f"{text}; {difference.remedy}", codes.APPLICATION_WRITABLE)
    kinds: dict[type, str] = {edits.Edit: codes.APPLICATION_EDITED, edits.LostFiles: codes.APPLICATION_FILES_LOST}
    return warn(text, difference.remedy, kinds.get(type(difference), ""))


def _of_stopped(seen: Seen) -> Finding:
    """Return the finding of a stopped application. A service that may exit with 0 leaves no fault."""
    is_due = seen.unit.is_stopped or not seen.is_current
    code = codes.APPLICATION_STOPPED_UNTIL_APPLY if is_due else codes.APPLICATION_STOPPED
    return (
        broken(f"{seen.error}; {seen.fault}", seen.remedy, code) if seen.fault else warn(seen.error, seen.remedy, code)
    )


def _evaluate(facts: Facts, seen: Seen) -> Finding:
    unit = seen.unit
    if not facts.is_root:
        return needs_root()
    if unit.is_masked:
        return broken(f"{unit.name} is masked", f"systemctl unmask {unit.name} && {APPLY}")
    if seen.is_stopped:
        return _of_stopped(seen)
    if seen.error:
        is_former = not (seen.fault or seen.is_current)
        # While Compose is at work, some containers are stopped or missing.
        is_new = seen.container and not seen.awaited and seen.container not in seen.error
        former = f"the former version still serves{seen.way_back.version and f' ({seen.way_back.version})'}"
        also = former if is_former else seen.fault if is_new else ""
        return broken("; ".join(filter(None, (seen.error, also))), seen.remedy + seen.way_back.advice)
    if unit.has_job or seen.awaited:
        awaited = seen.awaited or "its unit gets the images and starts the containers"
        return starting(awaited, codes.APPLICATION_WORKING)
    return _of_containers(facts, seen)


def _of_containers(facts: Facts, seen: Seen) -> Finding:
    unit = seen.unit
    if seen.is_starting:
        return starting(seen.fault)
    if seen.container:
        then = seen.way_back.advice or f"; after a fix: docker restart {seen.container}"
        return broken(seen.fault, f"docker logs {seen.container}{then}")
    if seen.fault:
        remedy = f"systemctl restart {unit.name}" if facts.docker.is_answering else 'fix "docker" first'
        return broken(seen.fault, remedy, CODES.get(seen.fault, ""))
    if unit.is_running or unit.is_failing:
        return starting("its containers are ready, and its unit is about to finish", codes.APPLICATION_FINISHING)
    if not seen.is_current:
        return warn("serves, but its files or secrets have changed since its start", APPLY, codes.APPLICATION_OUTDATED)
    return ok("serves")
