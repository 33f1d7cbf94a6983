"""Join the JUnit reports of the pytest runs of one distribution, and summarise them."""

import contextlib
import re
import xml.etree.ElementTree as ET
from collections.abc import Iterator
from pathlib import Path

from consul_docker_host.acceptance.consul import Consul
from consul_docker_host.core.workspace import write_text

FAULTS = ("failure", "error")
# Of the message of one failure; pytest has printed all of it above.
MESSAGE_LINES = 60


def report_file(folder: Path, suite: str) -> Path:
    """Return the report of a suite."""
    return folder / f"TEST-{suite}.xml"


@contextlib.contextmanager
def failing_until_done(folder: Path) -> Iterator[None]:
    """Keep a failed report in the directory until the block has ended well, also if this process is killed."""
    unfinished = Report("cdh-test")
    unfinished.add("the run", "error", "cdh test has failed or was stopped; its output has the reason")
    unfinished.write(report_file(folder, unfinished.name))
    yield
    report_file(folder, unfinished.name).unlink()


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
        elif not cases:
            self.add(title, "error", "no test ran: remove options such as --collect-only")

    def add(self, name: str, outcome: str, message: str) -> None:
        """Add a case that pytest did not run; ``outcome`` is error or skipped."""
        case = ET.Element("testcase", classname=self.name, name=name)
        ET.SubElement(case, outcome, message=message)
        self.cases.append(case)

    @property
    def failed(self) -> list[str]:
        """The names of the failed cases."""
        return [case.get("name", "") for case in self.cases if is_failed(case)]

    @property
    def has_tested_applications(self) -> bool:
        """Whether the hosts have tried to run any application."""
        own = (case for case in self.cases if case.get("name", "").startswith("test_application_serves["))
        return any(case.find("skipped") is None for case in own)

    def count(self, tag: str) -> int:
        """Return the number of cases with this outcome."""
        return sum(case.find(tag) is not None for case in self.cases)

    def lines(self) -> Iterator[str]:
        """Yield the summary: the counts, the notes and what was not tested, and last each failure with its cause."""
        failed, skipped = len(self.failed), self.count("skipped")
        yield f"{self.name}: {len(self.cases) - failed - skipped} passed, {failed} failed, {skipped} not tested"
        for case in self.cases:
            for child in case.iter():
                label = child.get("name") if child.tag == "property" else child.tag.replace("skipped", "not tested")
                if label in {"note", "not tested"}:
                    text = (child.get("message") or child.get("value") or "").partition("\n")[0]
                    yield f"  {label}: {case.get('name')}: {text}"
        for case in self.cases:
            for child in (each for each in case if each.tag in FAULTS):
                first, *rest = _cause(child) or [""]
                yield f"  FAILED: {case.get('name')}: {first}"
                yield from (f"    {line}" for line in rest[:MESSAGE_LINES])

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


def _cause(fault: ET.Element) -> list[str]:
    """Return the lines of a failure's message. pytest may have cut it, and then only its report has all of it."""
    text = fault.get("message", "")
    if fault.text and (text == "collection failure" or text.endswith("in element text]")):
        text = "\n".join(re.findall(r"(?m)^E {1,3}(.*)", fault.text)) or fault.text
    text = text.removeprefix("AssertionError: ").removeprefix("Failed: ")
    return [line for line in text.splitlines() if line.strip()]
