"""The steps on this host that `restore`, `recover` and `leave` share: Consul's unit, settings and directories."""

from __future__ import annotations

import os
import time
from collections.abc import Mapping

from host_program import settings, state
from host_program.settings import FILE, Host
from host_program.settings.edit import edit
from host_program.system.files import locked, replace_file
from host_program.system.output import Failure, shorten
from host_program.system.process import run

# Where `restore` puts the secrets of a manually configured cluster.
RESTORED = "/etc/consul-docker-host/restored"
# Marker: that cluster does not have its data yet.
RESTORING = f"{RESTORED}/forming"


def is_forming(host: Host) -> bool:
    """Return whether `init` or `restore` has made this host a server, and has not completed the cluster."""
    if host.member:
        return host.member.is_forming
    return host.values["BOOTSTRAP_EXPECT"] == "1" and os.path.exists(host.path(RESTORING))


def consul(host: Host, verb: str) -> None:
    """Start or stop Consul's unit; a start is only requested, because a unit of Type=notify waits for a leader."""
    unit = host.built_in.consul_unit
    done = run("systemctl", *(["--no-block"] if verb == "start" else []), verb, unit, seconds=120)
    if not done.is_ok:
        raise Failure(f"systemctl {verb} {unit} failed: {shorten(done.err)}")


def set_keys(host: Host, changes: Mapping[str, str | None]) -> Host:
    """Change keys in the settings file (None removes one), and return the host with them."""
    if changes:
        with locked(host.path(state.SETTINGS_LOCK)):
            replace_file(host.path(FILE), edit(settings.read_file(host), changes), name=FILE)
    return settings.load_host(host.root)


def new_directory(host: Host, prefix: str) -> str:
    """Create a directory that only root can enter, named by a prefix and the time, and return its path."""
    path = f"{prefix}-{time.strftime('%Y%m%dT%H%M%SZ', time.gmtime())}"
    os.makedirs(os.path.dirname(host.path(path)), exist_ok=True)
    os.mkdir(host.path(path), 0o700)
    return path
