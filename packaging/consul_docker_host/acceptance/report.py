"""Join the JUnit reports of the pytest runs of one distribution, and summarise them."""

from __future__ import annotations

import xml.etree.ElementTree as ET
from collections.abc import Iterator
from pathlib import Path

from consul_docker_host.acceptance.consul import Consul
from consul_docker_host.core.workspace import write_text

FAULTS = ("failure", "error")


def report_file(folder: Path, suite: str) -> Path:
    """Return the report of a suite."""
    return folder / f"TEST-{suite}.xml"


class Report:
    """The test cases of one distribution, and the Consul that they ran with."""

    def __init__(self, name: str, consul: Consul | None = None) -> None:
        self.name = name
        self.consul = consul
        self.cases: list[ET.Element] = []

    def add_run(self, path: Path, *, code: int, title: str) -> None:
        """Add what pytest wrote; a run that failed without a failed test counts as an error of its own."""
        cases = list(ET.parse(path).iter("testcase")) if path.exists() else []  # noqa: S314 - pytest wrote it
        for case in cases:
            case.set("classname", f"{self.name}.{case.get('classname')}")
        self.cases += cases
        if code != 0 and not any(map(is_failed, cases)):
            self.add(title, "error", "no test was found" if code == 5 else f"pytest exited with {code}")

    def add(self, name: str, outcome: str, message: str) -> None:
        """Add a case that pytest did not run; ``outcome`` is error or skipped."""
        case = ET.Element("testcase", classname=self.name, name=name)
        ET.SubElement(case, outcome, message=message)
        self.cases.append(case)

    @property
    def failed(self) -> list[str]:
        """The names of the failed cases."""
        return [case.get("name", "") for case in self.cases if is_failed(case)]

    def count(self, tag: str) -> int:
        """Return the number of cases with this outcome."""
        return sum(case.find(tag) is not None for case in self.cases)

    def lines(self) -> Iterator[str]:
        """Yield the summary: the counts, then everything that is not a plain pass."""
        failed, skipped = len(self.failed), self.count("skipped")
        yield f"{self.name}: {len(self.cases) - failed - skipped} passed, {failed} failed, {skipped} not tested"
        for case in self.cases:
            for child in case.iter():
                label = {"failure": "FAILED", "error": "FAILED", "skipped": "not tested"}.get(child.tag)
                if label or (child.tag == "property" and child.get("name") == "note"):
                    text = (child.get("message") or child.get("value") or "").partition("\n")[0]
                    yield f"  {label or 'note'}: {case.get('name')}: {text}"

    def write(self, path: Path) -> None:
        """Write the report in JUnit's format."""
        counts = {"failures": "failure", "errors": "error", "skipped": "skipped"}
        root = ET.Element("testsuites")
        suite = ET.SubElement(root, "testsuite", {name: str(self.count(tag)) for name, tag in counts.items()})
        seconds = sum(float(case.get("time", 0)) for case in self.cases)
        suite.attrib |= {"name": self.name, "tests": str(len(self.cases)), "time": f"{seconds:.3f}"}
        if self.consul:
            properties = ET.SubElement(suite, "properties")
            for name, value in (("consul", self.consul.version), ("consul_instead_of", self.consul.instead_of)):
                if value:
                    ET.SubElement(properties, "property", name=name, value=value)
        suite.extend(self.cases)
        write_text(path, ET.tostring(root, encoding="unicode"))


def is_failed(case: ET.Element) -> bool:
    """Return whether a test case has failed."""
    return any(case.find(tag) is not None for tag in FAULTS)
