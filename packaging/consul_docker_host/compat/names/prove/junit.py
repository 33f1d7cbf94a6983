"""The names that prove.junit had in 0.1.0."""

from __future__ import annotations

import re
import xml.etree.ElementTree as ET

from consul_docker_host.maintainers.runner.junit import TAGS
from consul_docker_host.maintainers.runner.results import Case, Outcome, SuiteResult

_UNWRITABLE = re.compile("[^\t\n\r\x20-\x7e\x85\xa0-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")
LONGEST = 60_000  # characters of one error: servers refuse or cut larger reports


def junit_text(result: SuiteResult) -> str:
    """Return a suite's results as a document with one <testsuite>."""
    counts = {outcome: sum(story.outcome is outcome for story in result.cases) for outcome in Outcome}
    attributes = {
        "name": result.suite,
        "tests": str(len(result.cases)),
        "failures": str(counts[Outcome.failed]),
        "errors": str(counts[Outcome.error]),
        "skipped": str(counts[Outcome.skipped]),
        "time": f"{result.seconds:.3f}",
    }
    root = ET.Element("testsuites")
    suite = ET.SubElement(root, "testsuite", attributes)
    for story in result.cases:
        add_case(suite, story)
    ET.indent(root)
    return f'<?xml version="1.0" encoding="utf-8"?>\n{ET.tostring(root, encoding="unicode")}\n'


def add_case(suite: ET.Element, story: Case) -> None:
    """Add one test as a <testcase>."""
    file, _, test = story.name.partition("::")
    is_test = bool(test)
    case = ET.SubElement(
        suite,
        "testcase",
        {
            "classname": writable(file.removesuffix(".py").replace("/", ".")) if is_test else story.suite,
            "name": writable(test or story.name),
            "time": f"{story.seconds:.3f}",
        },
    )
    if is_test:
        case.set("file", file)
    if story.outcome is not Outcome.passed:
        tag = TAGS[story.outcome]
        ET.SubElement(case, tag, {"message": writable(story.reason)}).text = writable(shortened(story.text))
    if story.earlier:
        ET.SubElement(case, "system-out").text = writable(shortened(f"failed before a retry:\n{story.earlier}"))


def writable(text: str) -> str:
    """Return a text with an escape in place of each character that XML cannot hold."""
    return _UNWRITABLE.sub(lambda match: ascii(match[0])[1:-1], text)


def shortened(text: str) -> str:
    """Return a text without its middle where it is too long for a report."""
    if len(text) <= LONGEST:
        return text
    half = LONGEST // 2
    return f"{text[:half]}\n... {len(text) - 2 * half} characters left out ...\n{text[-half:]}"
