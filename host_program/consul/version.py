"""Find the version of this host's Consul, which refuses to start with a key that it does not know."""

from __future__ import annotations

import os
import re

from host_program import state
from host_program.consul import releases
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.settings import Host
from host_program.system.output import shorten
from host_program.system.process import TIMED_OUT, path_of, run

# Its servers close a stream that is idle for limits.rpc_handshake_timeout, and a client does not repeat a write:
# https://github.com/hashicorp/consul/issues/23923
LOSES_WRITES = "2.0.4"
# The reports agree that no write is lost with "0s", or from "30s" on.
SHORT_TIMEOUT = re.compile(r"[\d.]+ms|(?!0s)[12]?\d(?:\.\d+)?s|")


def loses_writes(version: str, handshake_timeout: str) -> bool:
    """Return whether a server loses its clients' writes; the timeout is as the agent shows it, or empty if unknown."""
    return version.partition("+")[0] == LOSES_WRITES and SHORT_TIMEOUT.fullmatch(handshake_timeout) is not None


def untested(version: str) -> str:
    """Return what to report of an agent's version; empty if its series is supported, or it is not a released one."""
    series = releases.series_of(version)
    if series is None or series in releases.SERIES:
        return ""
    return f"version {shorten(version)}, and this package supports {releases.SUPPORTED}"


def observe(host: Host) -> str:
    """Return a line with the identity and the version of Consul's program; empty if there is no such program.

    Starting the program takes a tenth of a second, which each boot would wait for, so the rendering saves this line.
    """
    path = path_of("consul")
    if not path:
        return ""
    status = os.stat(path)
    # An archive may give another version the same time and size.
    identity = f"{path} {status.st_ino} {status.st_ctime_ns} {status.st_mtime_ns} {status.st_size} "
    saved = state.CONSUL_VERSION.read(host)
    if saved.startswith(identity):
        return saved
    done = run(path, "version")
    # A busy host keeps what it knew, and asks again the next time.
    return saved if done.code == TIMED_OUT else identity + done.out.partition("\n")[0]


def of_agent(host: Host) -> str:
    """Return a line with the version of the agent's next start. That of a container is read from its image's tag."""
    if host.built_in.consul_unit == PACKAGED_UNIT:
        return observe(host)
    tag = re.search(r":(v?[\d.]+)[^:/]*$", host.values["CONSUL_IMAGE"].partition("@")[0])
    # A company's own image may have a version of its own.
    return tag[1] if tag and releases.series_of(tag[1]) in releases.SERIES else ""
