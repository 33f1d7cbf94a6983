"""Find out whether the firewall rules of Docker, which it writes at its start, were flushed since."""

from __future__ import annotations

import json
import re

from host_program.containers import docker_dns
from host_program.settings import Host
from host_program.system import process_table
from host_program.system.files import read_text
from host_program.system.process import have, run
from host_program.system.process_table import Process

# What Go takes for false.
SWITCHED_OFF = re.compile(r" --iptables=(?:0|f|F|false|False|FALSE)(?: |$)")
CONFIG_FILE = re.compile(r" --config-file[= ](\S+)")
# https://docs.docker.com/engine/network/firewall-nftables/
NFT_TABLE = "table ip docker-bridges"
# Each of these chains leads to one of Docker's. Listing a single chain is fast even with the rules of Kubernetes.
CHAINS = {"nat": "PREROUTING", "filter": "FORWARD"}
LEGACY_TABLES = "/proc/net/ip_tables_names"


def are_flushed(host: Host, backend: str) -> bool:
    """Return whether Docker manages rules and they are gone; false if that is unknown. Only root can see them."""
    engines = process_table.docker_engines(host)
    if not engines or not all(_manages_rules(host, each) for each in engines):
        return False
    if backend.startswith("nftables"):
        tables = run("nft", "list", "tables")
        return tables.is_ok and NFT_TABLE not in tables.out.splitlines()
    return any(_is_flushed(host, table, chain) for table, chain in CHAINS.items())


def _manages_rules(host: Host, engine: Process) -> bool:
    """Return whether its option iptables is on, which applies to nftables too, and which its API does not show."""
    command = " ".join(engine.command)
    named = CONFIG_FILE.search(command)
    try:
        settings = json.loads(read_text(host.path(named[1] if named else docker_dns.FILE)).strip() or "{}")
        return settings.get("iptables") is not False and not SWITCHED_OFF.search(command)
    except (ValueError, AttributeError, RecursionError):
        return False


def _is_flushed(host: Host, table: str, chain: str) -> bool:
    """Ask both backends, because Docker may use another one than this host's command does."""
    tools = ["iptables-nft" if have("iptables-nft") else "iptables"]
    # Asking for a legacy table would create it.
    if table in read_text(host.path(LEGACY_TABLES)).split():
        tools.append("iptables-legacy")
    lists = (run(tool, "--wait", "--table", table, "--list-rules", chain) for tool in tools)
    return all(each.is_ok and "-j DOCKER" not in each.out for each in lists)
