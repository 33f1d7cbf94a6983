"""Look at the settings file and the files that it names."""

from __future__ import annotations

import os
from typing import NamedTuple

from host_program.consul import secret_files
from host_program.health.probes import unapplied
from host_program.settings import FILE, WRONG, Host, Problem, protections


class SettingsFile(NamedTuple):
    """Whether this user can read the settings, all mistakes in them, and those that cost Consul a protection."""

    is_readable: bool
    problems: tuple[Problem, ...]
    unprotected: tuple[tuple[str, Problem], ...] = ()
    unapplied: tuple[str, ...] = ()


def look(host: Host, *, is_root: bool) -> SettingsFile:
    """Look at the settings and, as root, at the secrets that they name: other users cannot enter their directories."""
    path = host.path(FILE)
    in_line = secret_files.line_problem(host)
    problems = [*host.problems, *([in_line] if in_line else [])]
    unprotected = list(host.unprotected)
    # A wrong line is a problem already.
    for key in (key for key in host.built_in.secrets if is_root and host.values[key] != WRONG):
        fault, warning = secret_files.file_fault(host, key), secret_files.file_warning(host, key)
        problems += [host.problem(key, reason) for reason in (fault, warning) if reason]
        if fault and key in protections.KEYS:
            unprotected.append((key, host.problem(key, fault)))
    if is_root and (tls := secret_files.tls_problem(host)):
        problems.append(tls)
        unprotected.append((tls.key, tls))
    is_readable = not os.path.exists(path) or os.access(path, os.R_OK)
    return SettingsFile(is_readable, tuple(problems), tuple(unprotected), unapplied.keys(host))
