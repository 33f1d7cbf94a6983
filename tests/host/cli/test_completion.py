"""The completion of the host's command, by the keys that a user presses in a real bash, zsh and fish."""

import contextlib
import os
import select
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from host_program.cli.commands import COMMANDS, OPTIONS
from tests.unit.kit import fake_program

pytestmark = [pytest.mark.slow, pytest.mark.needs("bash-completion", "zsh", "fish")]

SHARE = "usr/share"
# Each shell finds the file where its distribution looks for the files of packages.
SHELLS = {
    "bash": ("bash", "--noprofile", "--rcfile", "{rc}", "-i"),
    "zsh": ("zsh", "-d", "-i"),
    "fish": ("fish", "--interactive"),
}
SETTINGS = {
    "bash": ". /usr/share/bash-completion/bash_completion\n",
    "zsh": "fpath=({share}/zsh/vendor-completions $fpath)\nautoload -Uz compinit && compinit -u -D\n",
    "fish": "function fish_greeting; end\n",
}
SECONDS = 60.0


def shortest(word: str, others: list[str]) -> str:
    """Return the shortest beginning of a word that no other word has."""
    lengths = range(1, len(word) + 1)
    return next(word[:end] for end in lengths if not [each for each in others if each.startswith(word[:end])])


def typed(words: list[str], before: str = "") -> Iterator[tuple[str, str]]:
    """Yield what a user types for each word, and the whole that the shell makes of it."""
    for word in words:
        yield before + shortest(word, [each for each in words if each != word]), before + word


def lines() -> Iterator[tuple[str, str]]:
    """Yield each command and each of its words."""
    yield from typed([*COMMANDS, *(word.name for word in OPTIONS)])
    for name, command in COMMANDS.items():
        if command.words or not command.takes_several:
            yield from typed([*(word.name for word in command.words), "--help"], f"{name} ")


class Terminal:
    """A shell on a terminal of its own."""

    def __init__(self, argv: tuple[str, ...], environment: dict[str, str], folder: Path) -> None:
        self.screen, end = os.openpty()
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), end)
        self.process = subprocess.Popen(["setsid", "--ctty", *argv], cwd=folder, env=environment, **streams)
        os.close(end)
        self.shown = b""

    def press(self, keys: str) -> None:
        """Type something; a tab completes, and a carriage return runs the line."""
        os.write(self.screen, keys.encode())

    def wait_for(self, record: Path, count: int) -> list[str]:
        """Return the lines of the record once it has so many, and read what the shell shows meanwhile."""
        end = time.monotonic() + SECONDS
        while time.monotonic() < end:
            if select.select([self.screen], [], [], 0.02)[0]:
                with contextlib.suppress(OSError):
                    self.shown += os.read(self.screen, 65536)
            found = record.read_text().splitlines() if record.exists() else []
            if len(found) >= count:
                return found
        raise AssertionError(f"no line {count} after {SECONDS:.0f} s: {self.shown[-2000:].decode(errors='replace')}")

    def close(self) -> None:
        """End the shell."""
        self.process.kill()
        self.process.wait()
        os.close(self.screen)


@pytest.fixture(params=SHELLS)
def terminal(request: pytest.FixtureRequest, rendered: Path, tmp_path: Path) -> Iterator[tuple[Terminal, Path]]:
    """Give a shell whose consul-docker-host writes down its arguments, with that record."""
    shell, share = request.param, rendered / SHARE
    record = tmp_path / "record"
    fake_program(tmp_path / "bin", "consul-docker-host", f'echo "$*" >>{record}')
    settings = SETTINGS[shell].format(share=share)
    for place in ("rc", ".zshrc", ".config/fish/config.fish"):
        (tmp_path / place).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / place).write_text(settings)
    environment = {
        "HOME": str(tmp_path),
        "PATH": f"{tmp_path / 'bin'}:/usr/bin:/bin",
        "TERM": "xterm",
        "LANG": "C.UTF-8",
        "XDG_DATA_DIRS": f"{share}:/usr/share",
    }
    started = Terminal(tuple(word.format(rc=tmp_path / "rc") for word in SHELLS[shell]), environment, tmp_path)
    try:
        started.press("consul-docker-host started\r")
        started.wait_for(record, 1)
        yield started, record
    finally:
        started.close()


def test_each_command_and_option_is_completed(terminal: tuple[Terminal, Path]) -> None:
    shell, record = terminal
    expected = ["started"]
    for beginning, whole in lines():
        expected.append(whole)
        shell.press(f"consul-docker-host {beginning}\t\r")
        assert [line.rstrip() for line in shell.wait_for(record, len(expected))] == expected
    assert len(expected) > 30


def test_a_file_is_completed_where_an_option_takes_one(terminal: tuple[Terminal, Path]) -> None:
    shell, record = terminal
    (record.parent / "metrics.prom").touch()
    shell.press("consul-docker-host check --prometheus metr\t\r")
    assert shell.wait_for(record, 2)[1].rstrip() == "check --prometheus metrics.prom"
    # No other command takes a file.
    shell.press("consul-docker-host status metr\t\r")
    assert shell.wait_for(record, 3)[2].rstrip() == "status metr"
