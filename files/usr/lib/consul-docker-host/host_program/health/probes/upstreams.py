"""Ask each upstream server directly, because a dnsmasq that keeps their order hides what they answer."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import partial

from host_program.dns import dnsmasq_conf, resolv_conf
from host_program.settings import Host
from host_program.system import dns_client
from host_program.system.files import read_text
from host_program.system.threads import Future

ROOT = "."
DOMAIN = r"([A-Za-z0-9_-]{1,63}(\.|$))+"
# The response code of each server; None without an answer.
Codes = dict[str, "int | None"]


def ask_each(servers: Sequence[str], names: Sequence[str]) -> dict[str, Codes]:
    """Ask all servers for all names at once, and return the codes by name."""
    futures = {name: {server: Future(partial(_ask, server, name)) for server in servers} for name in names}
    return {name: {server: each.get() for server, each in asked.items()} for name, asked in futures.items()}


def list_search_domains(host: Host) -> list[str]:
    """Return the search domains of resolv.conf, without those that dnsmasq forwards to Consul."""
    lines = re.findall(r"(?m)^(?:search|domain)[ \t]([^#;\n]*)", read_text(host.path(resolv_conf.FILE)))
    ours = dnsmasq_conf.forwarded_domains(read_text(host.path(dnsmasq_conf.OUR_FILE)))
    domains = [each for each in "".join(lines[-1:]).split() if re.fullmatch(DOMAIN, each)]
    return [each for each in domains if not dnsmasq_conf.is_within(each.lower(), ours)]


def _ask(server: str, name: str) -> int | None:
    address, _, port = server.partition("#")
    reply = dns_client.ask(address, int(port or 53), name)
    return reply.code if reply else None
