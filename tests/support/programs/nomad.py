"""A real Nomad for the tests."""

from pathlib import Path

from tests.support.programs.conda import NOMAD


def nomad_program() -> Path:
    """Return the program, from the cache after the first call."""
    return NOMAD.path()
