"""Ask the cloud for the servers before Consul starts, so that Consul's own user needs no credentials of the cloud.

A container may register a check, with which Consul fetches whatever its user reaches and shows it in the catalogue.
Therefore the guard keeps that user from the cloud's metadata service as soon as the servers are known. Only an agent
of Consul understands provider=..., and has no command for it: one that root runs for a moment, at the loopback address
alone, asks the cloud and logs what it finds. Where it finds nothing, Consul asks the cloud itself, as without this,
unless it needs a password or key of the settings for that: it would show them to containers and in its log.
"""

from __future__ import annotations

import binascii
import contextlib
import json
import os
import re
from typing import Any

from host_program import state
from host_program.consul.advertise import join_addresses
from host_program.consul.config.redact import without_secrets
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.settings import Host, is_address
from host_program.system.files import read_text, write_private
from host_program.system.output import Failure, warn
from host_program.system.process import have, wait_until

PROVIDER = "provider="
SECONDS = 15.0
# Consul ends after so many attempts, one each 30 s, and systemd starts it again: the cloud may have other servers then.
# The servers of a new cluster need minutes for their first boot.
ATTEMPTS = 20
# Consul's log and "check" show this name.
NO_SERVER = "the-cloud-has-named-no-server.invalid"
JOINING = re.compile(r"\(LAN\) joining: (.*)\n")
WITHOUT = re.compile("will retry|No servers to join|Join cluster failed")
RESULT = re.compile(f"{JOINING.pattern}|{WITHOUT.pattern}")
NONE_FOUND = "No servers to join"


def find(host: Host) -> bool:
    """Find the servers and note them; return whether Consul may need the cloud's service otherwise than before.

    The note exists while Consul joins without the cloud's service, which the guard then closes. A line that has changed
    since its start does not matter, because root asks again before the next one.
    """
    asked = [each for each in join_addresses(host.values["RETRY_JOIN"]) if PROVIDER in each]
    path = host.path(state.CLOUD_SERVERS)
    former = read_text(path)
    is_possible = _is_possible(host)
    # Whatever fails here, such as a full disk, must not keep Consul from starting.
    with contextlib.suppress(OSError):
        servers = _ask_cloud(asked, host.path(state.CLOUD_JOIN)) if asked and is_possible else []
        if servers or (is_possible and not asked):
            write_private(path, json.dumps({"asked": asked, "servers": servers}).encode(), group=-1, mode=0o600)
        else:
            os.unlink(path)
    return bool(asked) and read_text(path) != former


def replace(host: Host, document: dict[str, Any]) -> dict[str, Any]:
    """Return the settings for joining with the servers that were found in place of the question to the cloud."""
    try:
        answer = json.loads(state.CLOUD_SERVERS.read(host))
    except ValueError:
        answer = {"asked": []}
    asked = [each for each in document["retry_join"] if PROVIDER in each]
    if not asked or asked != answer["asked"]:
        return _without_credentials(document) if _is_possible(host) else document
    others = [each for each in document["retry_join"] if each not in asked]
    return {"retry_join": [*others, *answer["servers"]], "retry_max": ATTEMPTS}


def ask_again(host: Host, entries: list[str]) -> list[str]:
    """Return the servers that the cloud names now for these entries of retry_join; Consul's files are not changed."""
    asked = [each for each in entries if PROVIDER in each]
    with contextlib.suppress(OSError):
        # A start of Consul may ask at the same time.
        return _ask_cloud(asked, host.path(f"{state.CLOUD_JOIN}-again")) if asked and _is_possible(host) else []
    return []


def _is_possible(host: Host) -> bool:
    """Return whether root can ask in Consul's place: not for an agent in a container, or one that ran before."""
    return host.built_in.consul_unit == PACKAGED_UNIT and have("consul") and not state.EXISTING_CONSUL.exists(host)


def _without_credentials(document: dict[str, Any]) -> dict[str, Any]:
    """Return the settings without questions to the cloud that have a password or key.

    Consul ends after its attempts, and the cloud is asked again before its next start.
    """
    kept = [each for each in document["retry_join"] if without_secrets("retry_join", each) == each]
    if kept == document["retry_join"]:
        return document
    return {"retry_join": kept or [NO_SERVER], "retry_max": ATTEMPTS}


def _ask_cloud(asked: list[str], directory: str) -> list[str]:
    """Return the addresses that an agent finds, which cannot join them from the loopback address."""
    import shutil  # noqa: PLC0415 - most starts of Consul ask no cloud

    from host_program.consul.admin_agent import TemporaryAgent  # noqa: PLC0415

    shutil.rmtree(directory, ignore_errors=True)
    try:
        os.mkdir(directory, 0o700)
        command = ("consul", "agent", f"-config-file={directory}/agent.json")
        with TemporaryAgent(command, directory, _configuration(directory, asked), os.environ) as agent:
            wait_until(lambda: agent.poll() is not None or RESULT.search(read_text(agent.log)), SECONDS, 0.05)
            text = read_text(agent.log)
        if joining := JOINING.search(text):
            return [word for word in re.findall(r"[0-9A-Fa-f.:]+", joining[1]) if is_address(word)]
        if WITHOUT.search(text) and NONE_FOUND not in text:
            warn("Consul logs the cloud's servers in a form that this package does not know; upgrade it")
    except Failure as failure:
        warn(f"the cloud was not asked for the servers: {failure}")
    finally:
        shutil.rmtree(directory, ignore_errors=True)
    return []


def _configuration(directory: str, asked: list[str]) -> dict[str, Any]:
    from host_program.consul.admin_agent import free_port, isolated  # noqa: PLC0415 - most starts of Consul ask no cloud

    return {
        **isolated(directory, free_port("127.0.0.1")),
        "node_name": "cloud-join",
        "bind_addr": "127.0.0.1",
        # A local user who joined this agent could write into its log.
        "encrypt": binascii.b2a_base64(os.urandom(32), newline=False).decode("ascii"),
        "retry_join": asked,
        "leave_on_terminate": False,
    }
