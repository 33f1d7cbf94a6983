"""Keep an agent without a gossip key closed to all other agents, unless OPEN_GOSSIP is set.

A closed agent has a random key, which it does not store in a keyring. It is a client, because a server's RPC port asks
for no key. A host that an upgrade finds in an unencrypted cluster stays open, because it would lose that cluster.
"""

from __future__ import annotations

import binascii
import os
import re
from typing import Any

from host_program import state
from host_program.consul.config.agent_config import AgentConfig
from host_program.consul.config.effective import Effective
from host_program.consul.stored import data
from host_program.settings import Host

KEY = "OPEN_GOSSIP"
# An upgrade writes "unknown" into it, which the next rendering turns into "yes", or removes.
RECORD = state.FORMER_CHOICE(KEY)
REFUSAL = "a server, or a host with RETRY_JOIN, needs a gossip key"
CHOICES = f"GOSSIP_KEY_FILE=FILE, or {KEY}=yes, which lets anybody join who reaches the host"
CLIENT = {"server": False, "bootstrap": False, "bootstrap_expect": 0}


def wants_cluster(host: Host, theirs: AgentConfig) -> bool:
    """Return whether the settings or Consul's files name a server's role or peers, and no token brings the key."""
    is_server = host.values["ROLE"] == "server" or ("ROLE" not in host.lines and theirs.get("server"))
    return bool(is_server or host.values["RETRY_JOIN"] or theirs.get("retry_join")) and not host.awaits_join


def is_kept_open(host: Host, theirs: AgentConfig) -> bool:
    """Return whether gossip is open only because it was before an upgrade."""
    record = RECORD.read(host).strip()
    if not record or KEY in host.lines or not _is_closable(host, theirs):
        return False
    if record == "yes" or theirs.faults or wants_cluster(host, theirs):
        return True
    place = data.directory(host, Effective(theirs, theirs, has_ours=False))
    return data.may_have_peers(host, place) or data.was_server(host, place)


def is_closed(host: Host, theirs: AgentConfig) -> bool:
    """Return whether the agent is to admit nobody."""
    return _is_closable(host, theirs) and not is_kept_open(host, theirs)


def lacks_key(host: Host, theirs: AgentConfig) -> bool:
    """Return whether the agent is to have a cluster, and is certainly closed."""
    return not theirs.faults and wants_cluster(host, theirs) and is_closed(host, theirs)


def _is_closable(host: Host, theirs: AgentConfig) -> bool:
    if host.values[KEY] == "yes" or state.EXISTING_CONSUL.exists(host) or state.OTHER_AGENT.exists(host):
        return False
    has_key = host.values["GOSSIP_KEY_FILE"] or theirs.get("encrypt")
    return not (has_key or data.read_keyring(host, Effective(theirs, theirs, has_ours=False)))


def document(present: bytes) -> dict[str, Any]:
    """Return the settings of a closed agent; it keeps the key of the ``present`` ones, so that it needs no restart."""
    found = re.match(rb'\{"server".*"encrypt":"([\w+/]{43}=)"', present)
    key = found[1] if found else binascii.b2a_base64(os.urandom(32), newline=False)
    switches = ("disable_keyring_file", "encrypt_verify_incoming", "encrypt_verify_outgoing")
    # The script `render` recognises the file of a real key by its first word.
    return {**CLIENT, "encrypt": key.decode(), **dict.fromkeys(switches, True)}
