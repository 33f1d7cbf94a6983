"""Plain words for what Invoke complains about; the command line as a whole is tested with the tasks."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from invoke.exceptions import ParseError
from invoke.parser.argument import Argument
from invoke.parser.context import ParserContext

from consul_docker_host.commands.program import explain
from consul_docker_host.core.workspace import ROOT

CORE = ParserContext(args=[Argument("list", kind=bool)])
BUILD = ParserContext(name="build.all", args=[Argument("settings"), Argument("proof", kind=bool, default=True)])
TASKS = {"build": BUILD, "build.all": BUILD}


@pytest.mark.parametrize(
    ("text", "context", "told"),
    [
        ("No idea what 'buil' is!", CORE, "unknown task buil; did you mean build?\n  ./inv --list shows all tasks"),
        (
            "No idea what '--lisst' is!",
            CORE,
            "unknown option --lisst; did you mean --list?\n  ./inv --help shows all options",
        ),
        ("No idea what '--no-prof' is!", BUILD, "build: unknown option --no-prof; did you mean --no-proof?\n"),
        ("No idea what '--lisst' is!", BUILD, "build: unknown option --lisst; did you mean --list?\n"),
        (
            "No idea what '--zzzzzz' is!",
            BUILD,
            "build: unknown option --zzzzzz\n  ./inv --help build shows its options",
        ),
        (
            "Flag <Argument: settings (s)> needed value and was not given one!",
            BUILD,
            "build: --settings needs a value\n",
        ),
        (
            "'image.diff' did not receive required positional arguments: 'new'",
            None,
            "image.diff: --new is missing\n  ./inv --help image.diff shows its options",
        ),
        ("'x' is ambiguous when given after an optional-value flag", None, "'x' is ambiguous when given after"),
    ],
)
def test_a_complaint_names_the_task_and_the_nearest_word(text: str, context: ParserContext | None, told: str) -> None:
    assert explain(ParseError(text, context), TASKS, CORE).startswith(told)


LINES = {
    "build --backand nfpm --setings x test --suit=a": (
        "build: unknown option --backand; did you mean --backend?",
        "build: unknown option --setings; did you mean --settings?",
        "test: unknown option --suit; did you mean --suite?",
    ),
    "buil tset": ("unknown task buil; did you mean build?", "unknown task tset; did you mean test?"),
    "bench": ("bench is a group of tasks: bench.build, bench.deploy, ",),
    "--list buld": ("unknown group buld; did you mean build?",),
}


@pytest.mark.parametrize(("line", "told"), LINES.items())
def test_all_mistakes_of_a_line_are_reported_at_once(line: str, told: tuple[str, ...]) -> None:
    done = subprocess.run(
        [sys.executable, str(ROOT / "tasks.py"), *line.split()], capture_output=True, text=True, check=False
    )
    found = [text for text in (done.stdout + done.stderr).splitlines() if text and not text.startswith("  ")]
    assert done.returncode != 0
    assert len(found) == len(told)
    assert [text.startswith(start) for text, start in zip(found, told, strict=True)] == [True] * len(told), found


def test_a_wrong_option_does_not_hide_what_is_wrong_with_the_settings(tmp_path: Path) -> None:
    settings = tmp_path / "site.toml"
    settings.write_text('[consul]\nrole = "boss"\n')
    argv = [sys.executable, str(ROOT / "tasks.py"), "build", "--bakend=nfpm", f"--settings={settings}"]
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    assert "did you mean --backend?" in done.stderr
    assert f"{settings}:2: consul.role: 'boss' is not valid" in done.stderr


@pytest.mark.parametrize("unbuffered", ["", "1"])
def test_a_reader_that_has_gone_is_no_error(unbuffered: str) -> None:
    reader, writer = os.pipe()
    os.close(reader)
    with os.fdopen(writer) as stdout:
        argv, environment = [sys.executable, str(ROOT / "tasks.py"), "--list"], {"PYTHONUNBUFFERED": unbuffered}
        ended = subprocess.run(argv, stdout=stdout, stderr=subprocess.PIPE, env=os.environ | environment, check=False)
    assert (ended.returncode, ended.stderr) == (141, b"")
