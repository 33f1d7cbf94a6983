"""Know the versions of Consul that were tested, and that of its program, which refuses a key that it does not know."""

from __future__ import annotations

import contextlib
import os
import re

from host_program.settings import STATE, Host
from host_program.system.files import read_text, write_private
from host_program.system.output import shorten
from host_program.system.process import path_of, run

# To start the program takes a tenth of a second, which each boot would wait for, so its answer is kept until the file
# changes.
KEPT = f"{STATE}/consul.version"
# https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/general#grpc_tls_port
GRPC_TLS = (1, 14)
# The series with which all tests of this package have passed.
TESTED = ("1.22",)


def untested(version: str) -> str:
    """Return what to report of an agent's version; empty if its series was tested, or it is not a released one."""
    series = re.match(r"\d+\.\d+(?=\.)", version)
    if series is None or series[0] in TESTED:
        return ""
    return f"version {shorten(version)}, and this package was tested with {' and '.join(TESTED)}"


def knows(host: Host, version: tuple[int, int]) -> bool:
    """Return whether Consul's program is of this version or a later one, or of an unknown one."""
    path = path_of("consul")
    if not path:
        return True
    state = os.stat(path)
    # An archive may give another version the same time and size.
    mark = f"{path} {state.st_ino} {state.st_ctime_ns} {state.st_mtime_ns} {state.st_size} "
    kept = read_text(host.path(KEPT), limit=4096)
    if not kept.startswith(mark):
        kept = mark + run(path, "version").out.partition("\n")[0]
        with contextlib.suppress(OSError):
            os.makedirs(host.path(STATE), exist_ok=True)
            write_private(host.path(KEPT), kept.encode(errors="replace"), group=-1, mode=0o644)
    match = re.search(r"\bv(\d+)\.(\d+)", kept[len(mark) :])
    return match is None or (int(match[1]), int(match[2])) >= version
