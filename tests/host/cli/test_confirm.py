"""Only "yes" at a terminal, or --yes, confirms."""

import os

import pytest

from host_program.cli.confirm import confirm
from host_program.system.output import Failure


@pytest.fixture
def keyboard(monkeypatch):
    outer, inner = os.openpty()
    with os.fdopen(outer, "wb", buffering=0) as keys, os.fdopen(inner) as terminal:
        monkeypatch.setattr("sys.stdin", terminal)
        yield keys


def test_yes_confirms(keyboard, capsys):
    keyboard.write(b"yes\n")
    confirm("All is replaced.", assume_yes=False)
    assert capsys.readouterr().err == 'All is replaced.\nType "yes" to continue:\n'


@pytest.mark.parametrize("typed", [b"\n", b"no\n", b"\x04"])
def test_anything_else_does_not(keyboard, typed):
    keyboard.write(typed)
    with pytest.raises(Failure, match="nothing is changed"):
        confirm("All is replaced.", assume_yes=False)
