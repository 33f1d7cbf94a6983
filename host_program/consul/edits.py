"""Find out whether Consul's files were edited before or after the agent read them.

A start is recorded before the agent runs, and on a busy host the agent reads its files seconds later. Its first output
follows that reading: run() in https://github.com/hashicorp/consul/blob/main/command/agent/agent.go
"""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Iterable

from host_program import state
from host_program.consul.config import agent_config
from host_program.consul.config.agent_config import AgentConfig
from host_program.settings import Host
from host_program.system.process import run

# The journal is not read for an edit that comes later than this after the record of a start.
START_SECONDS = 120
# Each pattern has a time: that at which the journal received the line, and that which the agent wrote into it.
FIRST_OUTPUT = re.compile(r"^ *(\d+\.\d+) [^:\n]*: ==> Starting Consul agent", re.MULTILINE)
LOG_LINE = re.compile(r": (\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}(?:Z|[+-]\d{4})) \[")


def files(host: Host, places: Iterable[str]) -> list[str]:
    """Return these files and directories, and Consul's files in them; a removal shows in its directory's time."""
    patterns = (glob.escape(host.path(place)) + name for place in places for name in ("", "/*.json", "/*.hcl"))
    return [path for pattern in patterns for path in glob.glob(pattern)]


def changed_at(path: str) -> float:
    """Return the inode's change time, which nobody can set back; 0 if the file is missing."""
    try:
        return os.stat(path).st_ctime
    except OSError:
        return 0


def were_read_at_start(host: Host, theirs: AgentConfig) -> bool:
    """Return whether the last edit came after the record of the start, and before the agent read its files."""
    recorded = changed_at(host.path(state.CONSUL_STARTED))
    edited = max(map(changed_at, files(host, agent_config.paths(theirs))), default=0)
    return recorded <= edited < recorded + START_SECONDS and edited < _read_at(host, recorded)


def _read_at(host: Host, recorded: float) -> float:
    """Return when the agent read its files; 0 if it has not done so yet, or if the journal does not show it."""
    from datetime import datetime  # noqa: PLC0415 - few starts meet an edit

    period = (f"--since=@{recorded:.6f}", f"--until=@{recorded + START_SECONDS:.6f}")
    log = run("journalctl", "-q", "-o", "short-unix", *period, f"_SYSTEMD_UNIT={host.built_in.consul_unit}").out
    first = FIRST_OUTPUT.search(log)
    if not first:
        return 0
    times = [float(first[1])]
    # A busy journal receives its lines late.
    if line := LOG_LINE.search(log, first.end()):
        times.append(datetime.strptime(line[1], "%Y-%m-%dT%H:%M:%S.%f%z").timestamp())
    return min(times)
