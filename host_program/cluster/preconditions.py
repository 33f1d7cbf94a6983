"""Refuse to make a host a member if that would lose data or contradict its configuration. Nothing is changed."""

from __future__ import annotations

import os
import re

from host_program import state
from host_program.consul import admin_agent, advertise, missing, releases, version
from host_program.consul.config import effective
from host_program.consul.config.effective import Effective
from host_program.consul.rendering.member import record_problem
from host_program.consul.secret_files import TOKEN_KEYS
from host_program.consul.stored import data
from host_program.settings import FILE, SET, UNSET, Host, membership
from host_program.settings.membership import Member
from host_program.system import docker, systemd
from host_program.system.output import PROGRAM, Failure, shorten
from host_program.system.process import have, run, wait_until

IMAGE_SECONDS = 120
# The keys of Consul that the membership decides.
DECIDED = re.compile(
    r"encrypt|bootstrap(_expect)?|auto_(config|encrypt)\..*|acl\.tokens\..*|(ca|cert|key)_(file|path)"
    r"|tls\.(defaults|internal_rpc)\..*"
)


def require_free(host: Host, member: Member) -> None:
    """Raise Failure unless the host can become this member."""
    require_running(host)
    _require_supported(version.of_agent(host))
    advertise.required(host)
    config = effective.read(host)
    if not config.has_ours or state.OTHER_AGENT.exists(host):
        raise Failure(str(missing.consul(host) or f"this host's Consul does not read {FILE}; see {PROGRAM} check"))
    if directory := other_data(host, config):
        raise Failure(
            f"{directory} has the data of another cluster, and this host is unchanged; to give that cluster up here:"
            f" {PROGRAM} leave"
        )
    wanted = membership.values(member)
    if keys := [key for key, value in wanted.items() if key in host.lines and host.values[key] != value]:
        places = ", ".join(f"{host.source(key)}: {key}" for key in keys)
        raise Failure(f"{places}: the cluster decides this for a {member.role}; remove it: {UNSET} {' '.join(keys)}")
    for key, value in config.theirs.values.items():
        if DECIDED.fullmatch(key) and value.value:
            raise Failure(f"{config.theirs.source(key)}: {key}: the cluster decides this; remove it")
    if admin_agent.program(host)[0] == "docker":
        _wait_for_image(host)
        _require_true_tag(host)


def _require_supported(line: str) -> None:
    series = releases.series_of(line)
    if series and not releases.is_usable(series):
        raise Failure(
            f"Consul {releases.shown(series)} is not supported, and this host is unchanged;"
            f" install a Consul from {releases.SUPPORTED}, and in an existing cluster that of its servers"
        )


def _require_true_tag(host: Host) -> None:
    """Ask the image for its version, because the rendering only has its tag and could write keys that Consul lacks."""
    image = docker.local_image(host.values["CONSUL_IMAGE"])
    command = ("docker", "run", "--rm", "--network=none", "--entrypoint=consul", image, "version")
    line = run(*command, seconds=IMAGE_SECONDS).out.partition("\n")[0]
    _require_supported(line)
    tag = version.of_agent(host)
    if any(releases.has(tag, key) and not releases.has(line, key) for key in TOKEN_KEYS.values()):
        raise Failure(
            f"{image} has {shorten(line)}, which its tag does not say, and this host is unchanged;"
            f" tag the image with that version, then: {SET} CONSUL_IMAGE=NAME:VERSION"
        )


def _wait_for_image(host: Host) -> None:
    """Wait until the agent's unit has pulled Consul's image; `docker run` would pull it without its digest."""
    image = docker.local_image(host.values["CONSUL_IMAGE"])
    if not wait_until(lambda: docker.has_image(image, seconds=5), IMAGE_SECONDS):
        raise Failure(f"Docker does not have {image} yet; see journalctl -u {host.built_in.consul_unit}")


def require_running(host: Host) -> None:
    """Raise Failure unless systemd runs, Consul is installed, and the settings can be read."""
    if host.problems:
        raise Failure(f"{host.problems[0]}; correct that first")
    if not systemd.is_booted(host):
        raise Failure(f"systemd does not run here; in an image, set JOIN_TOKEN_FILE or JOIN_TOKEN_COMMAND in {FILE}")
    program = admin_agent.program(host)[0]
    if not have(program):
        raise Failure(str(missing.CONSUL if program == "consul" else missing.AGENTS_DOCKER))


def require_server(host: Host) -> None:
    """Raise Failure unless this host is a server of a complete cluster of `init`."""
    if problem := record_problem(host):
        raise Failure(problem)
    if host.member is None:
        raise Failure(f"this host is in no cluster of {PROGRAM} init; run this on a server of one, or start one here")
    if not host.member.is_server:
        raise Failure(f"this host is a client; run this on a server: {' '.join(host.member.servers)}")
    if host.member.is_forming:
        raise Failure(f"the cluster is not complete yet; run again: {PROGRAM} init")


def node_name(host: Host) -> str:
    """Return the name with which this host's agent joins."""
    return str(host.values["NODE_NAME"] or effective.read(host).get("node_name") or os.uname().nodename)


def other_data(host: Host, config: Effective) -> str:
    """Return Consul's data directory if the agent is or was a server, or knows other members; else empty."""
    directory = data.directory(host, config)
    is_used = directory and (data.may_have_peers(host, directory) or data.was_server(host, directory))
    return directory if is_used else ""
