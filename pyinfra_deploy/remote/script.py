"""Run the scripts beside this module on a host: their text is sent, with values as arguments."""

import functools
import re
import shlex
from pathlib import Path

from consul_docker_host.core.workspace import ROOT, Workspace

HOST_PROGRAM = Workspace().program
FOLDER = Path(__file__).resolve().parent / "scripts"
INCLUDE = re.compile(r"^ *\. \./([a-z-]+\.sh)$", re.MULTILINE)
_PARTS = ROOT / "packaging/cloud-init/parts"
_PART = re.compile(r"^ *\. \./parts/([a-z0-9-]+\.sh)$", re.MULTILINE)
# Only some hosts get Compose, so a script includes that part itself.
_LEFT_OUT = ("compose", "standalone-")
_INNER_PART = re.compile(r"^ *\. \./([a-z0-9-]+\.sh)$", re.MULTILINE)


@functools.cache
def text_of(name: str) -> str:
    """Return a script's text, with that of NAME.sh in place of a line ``. ./NAME.sh`` or ``. ./parts/NAME.sh``."""
    text = INCLUDE.sub(lambda line: text_of(line[1]), (FOLDER / name).read_text())
    return _PART.sub(lambda line: _part(line[1]), text)


def _part(name: str) -> str:
    """Return a part of the installers with those that it includes."""
    text = (_PARTS / name).read_text()
    return _INNER_PART.sub(lambda line: "" if line[1].startswith(_LEFT_OUT) else _part(line[1]), text)


def command(name: str, *arguments: str) -> str:
    """Return the shell command that runs a script with these arguments."""
    if name.endswith(".py"):
        return shlex.join(["python3", "-ISB", "-c", text_of(name), *arguments])
    return shlex.join(["sh", "-c", text_of(name), name, *arguments])


def printable(text: str) -> str:
    """Return a text as one line, each character that a terminal would obey replaced by a space."""
    if text.isprintable():
        return text
    return "".join(character if character.isprintable() else " " for character in text)


def one_line(text: str) -> str:
    """Return a host's output as one printable line, with every run of spaces reduced to one blank."""
    return " ".join(printable(text).split())
