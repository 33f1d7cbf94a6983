"""The commands of a page that a reader copies, in their order, with the output that the page shows for them."""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

# A comment that readers do not see names the hosts; the output is the next block, if only sentences are between.
COMMANDS = r"^<!-- run on (?P<hosts>[\w-]+(?: and [\w-]+)*) -->\n```sh\n(?P<commands>.*?)^```\n"
OUTPUT = r"(?:\n(?:[^\n<#`]+\n)*\n?```text\n(?P<output>.*?)^```\n)?"
STEP = re.compile(COMMANDS + OUTPUT, re.MULTILINE | re.DOTALL)
# The engine's version and firewall, in an output whose characters are escaped.
VERSION = re.compile(r"version\\ (?:\d|\\\.)+(?:\\ with\\ \w+)?")
SHELL = re.compile(r"^```sh\n(.*?)^```", re.MULTILINE | re.DOTALL)


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """A block of commands for one host, and what the last of them prints."""

    host: str
    block: str
    output: str

    def __str__(self) -> str:
        """Return a name for a report."""
        return f"{self.host}: {self.block.splitlines()[-1]}"[:60]

    @property
    def commands(self) -> tuple[str, ...]:
        """The commands one by one; a block with a document in it is a single one."""
        if "<<" in self.block:
            return (self.block,)
        return tuple(self.block.replace("\\\n", " ").splitlines())


def steps(page: Path) -> list[Step]:
    """Return the steps of a page; a block for two hosts is a step on each."""
    return [
        Step(host=host, block=match["commands"], output=match["output"] or "")
        for match in STEP.finditer(page.read_text())
        for host in match["hosts"].split(" and ")
    ]


def shell_blocks(page: Path) -> list[str]:
    """Return the blocks of shell in a page."""
    return SHELL.findall(page.read_text())


def block_with(page: Path, text: str) -> str:
    """Return the only block of shell in a page that contains a text."""
    (block,) = [block for block in shell_blocks(page) if text in block]
    return block


def written_file(page: Path, name: str) -> str:
    """Return what a block of a page writes into a file of this name."""
    text = page.read_text()
    (content,) = re.findall(rf"cat >{re.escape(name)} <<'END'\n(.*?)^END$", text, re.MULTILINE | re.DOTALL)
    return content


def pipeline_commands(example: Path) -> list[str]:
    """Return the calls of cdh in an example of a pipeline."""
    return re.findall(r"(?:- |run: |\.venv/bin/)(cdh [^'\n]*)", example.read_text())


def replaced(text: str, addresses: Mapping[str, str]) -> str:
    """Return a text with the addresses of the test's hosts in place of the page's."""
    for shown, own in addresses.items():
        text = re.sub(rf"(?<![\d.]){re.escape(shown)}(?![\d.]*\d)", own, text)
    return text


def is_shown(output: str, shown: str) -> bool:
    """Return whether an output is the shown one.

    Columns may be wider, "..." stands for any lines, and a version for that of the host.
    """
    lines = [r"(?:.*\n)*?" if line == "..." else re.escape(squeezed(line)) + r"\n" for line in shown.splitlines()]
    lines = [VERSION.sub(lambda _: r"version \S+(?: with \w+)?", line) for line in lines]
    return re.fullmatch("".join(lines), "".join(f"{squeezed(line)}\n" for line in output.splitlines())) is not None


def squeezed(line: str) -> str:
    """Return a line with one blank between its words."""
    return " ".join(line.split())
