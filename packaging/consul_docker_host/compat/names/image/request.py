"""The names that ``image.request`` had in 0.1.0."""

from __future__ import annotations

from pathlib import Path

from consul_docker_host.core.architectures import is_program
from consul_docker_host.core.errors import BuildError
from consul_docker_host.image.machine import BASE_TOOLS, DISK_TOOLS, TOOLS, check_machine
from consul_docker_host.image.machine import FREE_SPACE as ROOM
from consul_docker_host.image.request import ImageFormat as Format
from consul_docker_host.image.request import Pack, find_debs
from consul_docker_host.image.request import find_file as existing
from consul_docker_host.image.request import find_suite as chosen_suite
from consul_docker_host.image.request import read_preload as preloaded

__all__ = [
    "BASE_TOOLS",
    "DISK_TOOLS",
    "ROOM",
    "TOOLS",
    "Format",
    "check_machine",
    "chosen_suite",
    "existing",
    "given_debs",
    "preloaded",
]


def given_debs(given: str, pack: Pack | None) -> tuple[Path, ...]:
    """Return the packages of ``--with consul=FILE``; ``pack`` makes a deb of a program."""
    files = find_debs(given)
    if pack:
        return tuple(pack(file) if is_program(file) else file for file in files)
    if program := next(filter(is_program, files), None):
        raise BuildError(f"--with consul={program}: is not a Debian package", hint="give Consul's deb")
    return files
