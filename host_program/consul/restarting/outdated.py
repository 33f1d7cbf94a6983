"""Find why the running agent needs a restart although none of its files has changed."""

from __future__ import annotations

import os
import time

from host_program import state
from host_program.consul import api
from host_program.consul.advertise import ANY_IPV4, Network
from host_program.consul.config.unit import PACKAGED_UNIT
from host_program.settings import Host, is_address
from host_program.system import docker, process_table
from host_program.system.files import read_text

REPLACED = "its program was replaced"


def reasons(host: Host) -> tuple[str, ...]:
    """Return a short phrase for each reason."""
    address = other_address(host)
    moved = (f"it advertises {address}, which this host no longer has",) if address else ()
    return (*moved, REPLACED) if is_replaced(host) else moved


def other_address(host: Host, agent: api.Answer | None = None) -> str:
    """Return the address that the agent advertises, if the host had it and no longer has it; else empty.

    The host had it if the agent is bound to it, or if we chose it. Neither is true of an address behind a NAT.
    ``agent`` is its description of itself, if the caller has asked already.
    """
    agent, chosen = agent or api.ask(host, "agent/self"), state.CONSUL_ADDRESS.read(host).strip()
    # Under ACLs an agent that is cut off cannot verify a token, and does not describe itself.
    advertised = agent.text("Member", "Addr") or (chosen if process_table.agents(host) else "")
    had = {agent.text("DebugConfig", "BindAddr"), chosen} - {ANY_IPV4, "::"}
    if advertised not in had or not is_address(advertised):
        return ""
    network = Network(host)
    # Every host has a loopback address, so an empty list is that of an `ip` that has failed.
    return advertised if network.ipv4 and not network.has(advertised) else ""


def is_replaced(host: Host) -> bool:
    """Return whether the next start would run another program or image."""
    agents, unit = process_table.agents(host), host.built_in.consul_unit
    if unit == PACKAGED_UNIT:
        return any(_has_other_program(host, each) for each in agents if each.unit == unit)
    # A request would start a Docker that is stopped.
    return any(each.container for each in agents) and _has_other_image(host)


def _has_other_program(host: Host, agent: process_table.Process) -> bool:
    try:
        running = os.readlink(host.path(f"/proc/{agent.number}/exe"))
    except PermissionError:
        # Reading that link needs CAP_SYS_PTRACE.
        return _is_newer_than_process(host, agent)
    except OSError:
        return False
    # The kernel appends " (deleted)" to a file that was replaced; a symbolic link may point to another version by now.
    started = agent.command[0]
    installed = os.path.realpath(host.path(started)) if os.path.isabs(started) else running.removesuffix(" (deleted)")
    return running != installed and os.path.exists(installed)


def _is_newer_than_process(host: Host, agent: process_table.Process) -> bool:
    try:
        # The 22nd field is the start, in clock ticks since the boot; the second is the name, in parentheses.
        ticks = int(read_text(host.path(f"/proc/{agent.number}/stat")).rpartition(")")[2].split()[19])
        age = time.time() - os.stat(host.path(agent.command[0])).st_ctime
    except (OSError, ValueError, IndexError):
        return False
    return 0 <= age < time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK") - 1


def _has_other_image(host: Host) -> bool:
    paths = (
        f"/containers/{docker.AGENT_CONTAINER}/json",
        f"/images/{docker.local_image(host.values['CONSUL_IMAGE'])}/json",
    )
    container, image = (docker.ask_socket(host, path, seconds=docker.SECONDS) for path in paths)
    return isinstance(container, dict) and isinstance(image, dict) and container.get("Image") != image.get("Id")
