"""JUnit reports for what pytest's own --junitxml cannot know: lint and verify, a run that was killed, a retry."""

import re
import xml.etree.ElementTree as ET
from pathlib import Path

from consul_docker_host.acceptance.report import report_file
from consul_docker_host.core.workspace import write_text
from tools.runner.results import Outcome, SuiteResult

TAGS = {Outcome.failed: "failure", Outcome.error: "error", Outcome.skipped: "skipped"}
COUNTS = {"failures": "failure", "errors": "error", "skipped": "skipped"}
# XML 1.0 has no way to write these: https://www.w3.org/TR/xml/#charsets
UNWRITABLE = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ud800-\udfff\ufffe\uffff]")


def write_junit(folder: Path, result: SuiteResult) -> Path:
    """Write the report of a suite for which pytest wrote none, and return its path."""
    root = ET.Element("testsuites")
    suite = ET.SubElement(root, "testsuite", name=result.suite, time=f"{result.seconds:.3f}")
    for case in result.cases:
        element = ET.SubElement(suite, "testcase", classname=result.suite, name=case.name, time=f"{case.seconds:.3f}")
        if case.outcome in TAGS:
            ET.SubElement(element, TAGS[case.outcome], message=case.reason).text = case.text
    return _save(root, report_file(folder, result.suite))


def merge_retry(report: Path, retry: Path) -> None:
    """Turn the failure of each test that passed in the retry into that test's output."""
    root, again = (ET.parse(path).getroot() for path in (report, retry))  # noqa: S314 - pytest wrote them
    passed = {(case.get("classname"), case.get("name")) for case in again.iter("testcase") if not _faults(case)}
    for case in root.iter("testcase"):
        for fault in _faults(case) if (case.get("classname"), case.get("name")) in passed else ():
            case.remove(fault)
            ET.SubElement(case, "system-out").text = f"failed before a retry:\n{fault.text}"
    _save(root, report)


def _faults(case: ET.Element) -> list[ET.Element]:
    return [*case.findall("failure"), *case.findall("error")]


def _save(root: ET.Element, path: Path) -> Path:
    suite = root[0]
    suite.set("tests", str(len(suite.findall("testcase"))))
    for attribute, tag in COUNTS.items():
        suite.set(attribute, str(len(suite.findall(f"testcase/{tag}"))))
    write_text(path, UNWRITABLE.sub("\ufffd", ET.tostring(root, encoding="unicode")))
    return path
