"""The backends that write packages, behind one interface: from one plan both write the same package."""

import os
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from consul_docker_host.backends.fpm import build_with_fpm
from consul_docker_host.backends.nfpm import build_with_nfpm
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import command
from consul_docker_host.core.programs import find_fpm
from consul_docker_host.package.description import Format
from consul_docker_host.package.plan import Plan

CHOICES = ("auto", "fpm", "nfpm")


@dataclass(frozen=True, slots=True, kw_only=True)
class Backend:
    """A program that writes packages, with the ``reason`` for its choice that the user is shown.

    ``build`` writes one format of a plan to a path that does not exist yet, in a directory that does.
    """

    name: str = "nfpm"
    build: Callable[[Plan, Format, Path], None] = build_with_nfpm
    reason: str


def choose_backend(name: str) -> Backend:
    """Return the backend for one of CHOICES; ``auto`` uses fpm if it is installed, and never installs it."""
    if name not in CHOICES:
        raise BuildError(f"--backend {name}: unknown backend", hint=f"use {', '.join(CHOICES)}")
    if name == "nfpm":
        return Backend(reason="requested")
    fpm = find_fpm()
    epoch = os.environ.get("SOURCE_DATE_EPOCH")
    # Ruby's GzipWriter refuses this time.
    if fpm and epoch and not epoch.strip("0"):
        if name == "fpm":
            raise BuildError("SOURCE_DATE_EPOCH=0: fpm cannot write this time", hint="use --backend nfpm")
        return Backend(reason="fpm cannot write SOURCE_DATE_EPOCH=0")
    if fpm:
        reason = "requested" if name == "fpm" else f"found at {fpm.program}"
        return Backend(name="fpm", build=partial(build_with_fpm, fpm), reason=reason)
    if name == "fpm":
        raise BuildError("fpm is neither on the PATH nor in the cache", hint=f"{command()} setup.fpm installs it")
    return Backend(reason=f"fpm is not installed; {command()} setup.fpm installs it")
