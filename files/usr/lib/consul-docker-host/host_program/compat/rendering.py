"""The functions of release 0.1 that write Consul's configuration and its state files at once, without a plan."""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import Any

from host_program import state
from host_program.consul import access, account, advertise, api, credentials, secret_files
from host_program.consul.config import agent_config, endpoints
from host_program.consul.config.agent_config import AgentConfig
from host_program.consul.config.effective import Effective
from host_program.consul.rendering import autojoin, domains, member, render, storage, upstream_fallback
from host_program.firewall import monitor
from host_program.settings import Host
from host_program.system.changes import execute
from host_program.system.output import report

DONE, KEPT = 0, 10


class Rendering:
    """One rendering: it prints the files that it changes, and remembers whether it is complete."""

    def __init__(self, host: Host) -> None:
        self.host = host
        self.theirs = agent_config.read(host)
        self.group = account.reading_group(self.theirs.unit.file)
        self.is_complete = True
        self.has_tokens = True

    def render(self, *, mode: str = "render") -> None:
        """Write the files of all settings."""
        facts, planned = render.observe(self.host, mode=mode), render.plan(self.host, mode=mode)
        for line in planned.problems:
            report(line)
        is_written = execute(
            change._replace(done=os.path.basename(change.path))
            if os.path.dirname(change.path) in storage.DIRECTORIES
            else change
            for change in planned.changes
        )
        self.has_tokens = facts.credentials.unusable.issubset(credentials.ENCRYPTION)
        is_usable = facts.credentials.is_complete and not (facts.member.problems or member.record_problem(self.host))
        self.is_complete = is_usable and is_written and state.CONSUL_COMPLETE.exists(self.host)


def main(host: Host, arguments: list[str]) -> int:
    """Render before a start; --now: for a running Consul; --render: only below /run. The caller holds the lock."""
    if not os.environ.get("QUIET"):
        for problem in filter(None, (*host.problems, secret_files.line_problem(host))):
            report(str(problem))
    has_asked_cloud = not arguments and autojoin.find(host)
    rendering = Rendering(host)
    rendering.render(mode=arguments[0].removeprefix("--") if arguments else "start")
    if has_asked_cloud:
        heal_guard(host)
    is_done = rendering.is_complete and rendering.has_tokens if arguments else state.CONSUL_COMPLETE.exists(host)
    return DONE if is_done else KEPT


def heal_guard(host: Host) -> None:
    """Bring the guard up to date with the files that were rendered for Consul."""
    if host.built_in.guard:
        monitor.reconcile(host)


def are_usable(host: Host, *keys: str, consequence: str = credentials.KEPT) -> bool:
    """Return whether the files that the keys name are usable; report unusable ones, and those that others can read."""
    return not _read(host, list(keys), consequence).unusable


def _read(host: Host, keys: list[str], consequence: str) -> credentials.Credentials:
    found = credentials.read(host, keys, consequence)
    for line in found.problems:
        report(line)
    return found


def belong_together(host: Host) -> bool:
    """Return whether the private key belongs to the certificate, if openssl is installed; report a wrong one."""
    if problem := secret_files.tls_problem(host):
        report(f"{problem}; {credentials.KEPT}")
        return False
    return not any(secret_files.file_fault(host, key) for key in ("CERT_FILE", "KEY_FILE"))


def put_registrator_token(host: Host, consequence: str) -> bool:
    """Write Registrator's token for its container to a file that only root reads; return whether it is usable."""
    found = _read(host, [credentials.REGISTRATOR], consequence)
    return not found.unusable and execute(credentials.registrator_token(host, found))


def hand_over_registrator_token(host: Host, arguments: list[str]) -> int:
    """Write Registrator's token for its container; if its file is wrong, report it and keep the former token."""
    del arguments
    put_registrator_token(host, "the former token is kept")
    return 0


def access_settings(host: Host, *, has_own_list: bool) -> dict[str, Any]:
    """Return Consul's settings for the level of this host, without the list of endpoints if there is another one."""
    level = access.level(host)
    http = {} if has_own_list or level == access.FULL else {"block_endpoints": list(access.BLOCKED)}
    if level == access.READ:
        http["allow_write_http_from"] = ["127.0.0.0/8", "::1/128", f"{host.built_in.address}/32"]
    return {"http_config": http} if http else {}


def note_closed(host: Host, effective_config: Effective) -> None:
    """Write the marker file if the configuration of a pre-existing Consul lets no container reach its API."""
    served = [each for each in endpoints.apis(host, effective_config) if each.places]
    if served and all(each.is_local for each in served):
        execute(storage.note(host, state.CLOSED_BEFORE, ""))


def is_living(host: Host) -> bool:
    """Return whether Consul ran on this host before the package was installed."""
    return state.EXISTING_CONSUL.exists(host)


def note_address(host: Host) -> None:
    """Note the address that a pre-existing Consul advertises, unless it is known."""
    is_unknown = is_living(host) and not state.EXISTING_CONSUL.read(host).strip()
    if is_unknown and (address := api.ask(host, "agent/self").text("Member", "Addr")):
        execute(storage.note(host, state.EXISTING_CONSUL, f"{address}\n"))


def own_address(host: Host, given: Mapping[str, Any], *, is_cautious: bool) -> dict[str, Any]:
    """Return the address at which other hosts reach this one, unless a line or the administrator sets it."""
    return advertise.observe(host, given, is_cautious=is_cautious, mode="render").document


def end_fallback(host: Host) -> None:
    """Remove the marker file if the agent has joined, or if its names are others than the site's."""
    if upstream_fallback.is_over(host):
        execute(storage.note(host, state.UPSTREAM_FALLBACK, None))


def write_servers(host: Host, theirs: AgentConfig) -> None:
    """Write the lines for dnsmasq; on failure raise OSError."""
    end_fallback(host)
    text = domains.servers_text(host, theirs, storage.read(host, state.RUN).contents)
    for path in (state.CONSUL_SERVERS_SAVED, state.CONSUL_SERVERS):
        if text != path.read(host):
            os.makedirs(os.path.dirname(host.path(path)), exist_ok=True)
            # systemd's path units do not notice a file that is replaced.
            with open(host.path(path), "w", encoding="ascii") as file:
                file.write(text)
