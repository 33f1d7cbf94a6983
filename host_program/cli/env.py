"""Print how programs find Consul: for a shell, `docker run`, a compose file and a job of Nomad."""

from __future__ import annotations

import os
import shlex

from host_program import state
from host_program.settings import Host
from host_program.system.files import read_text
from host_program.system.output import say

RPC_PORT = 8400
CONTAINER_FILE = "/etc/consul-docker-host/container.env"


def main(host: Host, *, docker: bool = False, compose: bool = False, nomad: bool = False) -> int:
    """Print the variables in the form that the option selects."""
    address = host.built_in.address
    if docker:
        say(f"--dns {address} --env-file {CONTAINER_FILE}")
    elif compose:
        say("dns:", f"  - {address}", "env_file:", f"  - {CONTAINER_FILE}")
    elif nomad:
        say("dns {", f'  servers = ["{address}"]', "}")
    elif obstacle := read_text(host.path(state.API_ELSEWHERE), 1000).strip():
        say(f"# CONSUL_HTTP_ADDR is not set: {obstacle}")
    else:
        port = host.built_in.http_port
        say(f"export CONSUL_HTTP_ADDR={address}:{port} CONSUL_RPC_ADDR={address}:{RPC_PORT}")
        token = host.values["MANAGEMENT_TOKEN_FILE"]
        if token.startswith("/") and os.access(host.path(token), os.R_OK):
            say(f"export CONSUL_HTTP_TOKEN_FILE={shlex.quote(token)}")
    return 0
