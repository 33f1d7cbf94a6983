"""Let a running client join a server again. By itself it tries one lost member every 30 to 40 s.

With ACLs that needs a token which the agent verifies without a server, so it gets a random `agent_recovery` token for
the one request: https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file/acl
"""

from __future__ import annotations

import json
import secrets
import time

from host_program import state
from host_program.consul import access, account, api
from host_program.consul.config.effective import Effective
from host_program.consul.outage import cache
from host_program.settings import Host
from host_program.system.files import write_private
from host_program.system.output import warn
from host_program.system.process import timeout_factor

ENDPOINT = "agent/join"
RECOVERY_KEY = "acl.tokens.agent_recovery"
# An agent that needs longer still has a server, and waits for that connection.
REQUEST_SECONDS = 1.0
# Nothing reports the end of a reload, so the request is repeated until the agent knows the token.
RELOAD_POLLS, POLL_SECONDS = 30, 0.1


def join(host: Host, config: Effective, address: str) -> bool:
    """Ask the agent to join the server at an address, and return whether it has."""
    if f"/v1/{ENDPOINT}/".startswith(tuple(config.config.texts(access.LIST))):
        return False
    their_token = config.theirs.text(RECOVERY_KEY)
    answer = _request(host, address, their_token)
    if their_token or not answer.is_refused:
        return answer.is_ok
    try:
        return _join_with_new_token(host, config, address)
    except OSError as error:
        warn(f"{state.RECOVERY_TOKEN} cannot be written: {error.strerror}")
        return False
    finally:
        # The agent keeps the token until its next reload, but no other program has it.
        state.RECOVERY_TOKEN.remove(host)


def _join_with_new_token(host: Host, config: Effective, address: str) -> bool:
    token = secrets.token_hex()
    content = json.dumps({"acl": {"tokens": {"agent_recovery": token}}}).encode()
    group = account.reading_group(config.theirs.unit.file)
    write_private(host.path(state.RECOVERY_TOKEN), content, group=group, folder=host.path(state.RUN))
    cache.reload(host)
    for _ in range(RELOAD_POLLS):
        time.sleep(POLL_SECONDS)
        answer = _request(host, address, token)
        if not answer.is_refused:
            return answer.is_ok
    return False


def _request(host: Host, address: str, token: str) -> api.Answer:
    seconds = REQUEST_SECONDS * timeout_factor()
    return api.ask(host, f"{ENDPOINT}/{address}", method="PUT", token=token, seconds=seconds)
