"""Replace the tokens with which the agent has stored services and checks; it reads them at its next reload.

The agent writes each registration into the catalogue with the token that it came with, also the default token. Once
that token is deleted, the catalogue would keep the last state of a dead service. No API shows or changes that token.
"""

from __future__ import annotations

import contextlib
import json
import os
import stat
from collections.abc import Mapping

from host_program.consul.stored import formats
from host_program.settings import Host


def replace_tokens(host: Host, place: str, replacements: Mapping[str, str]) -> list[str]:
    """Give each stored registration with one of the former tokens its replacement; return those that may keep one."""
    for path, token in formats.tokens(host, place):
        if token in replacements:
            # The agent may remove or replace a file at any time, so only the result counts.
            with contextlib.suppress(FileNotFoundError, ValueError, KeyError, TypeError, RecursionError):
                _replace(host.path(f"{place}/{path}"), replacements)
    kept = {None, *(former for former, new in replacements.items() if former != new)}
    return sorted(f"{place}/{path}" for path, token in formats.tokens(host, place) if token in kept)


def _replace(path: str, replacements: Mapping[str, str]) -> None:
    """Write in place, so that a newer file of the agent stays; Consul's user may have put a link there."""
    directory = os.open(os.path.dirname(path), os.O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        handle = os.open(os.path.basename(path), os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=directory)
    finally:
        os.close(directory)
    with open(handle, "r+b", buffering=0) as file:
        status = os.fstat(handle)
        if not stat.S_ISREG(status.st_mode) or status.st_nlink != 1:
            return
        text = file.read().decode()
        former = json.loads(text)["Token"]
        new = replacements[former]
        # The field is before or after the definition, in which a tag must not receive the new token.
        for changed in (text.replace(former, new, 1), new.join(text.rsplit(former, 1))):
            if json.loads(changed)["Token"] == new:
                file.seek(0)
                file.truncate(file.write(changed.encode()))
                os.fsync(handle)
                return
