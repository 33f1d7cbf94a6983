"""List the endpoints at which the agent's API may answer: plain HTTP, a Unix socket, or HTTPS."""

from __future__ import annotations

import os
from collections.abc import Iterator

from host_program.consul import account
from host_program.consul.config import agent_config, endpoints
from host_program.consul.config.agent_config import EVERYWHERE, LOOPBACK
from host_program.consul.config.effective import Effective
from host_program.consul.config.endpoints import Endpoint
from host_program.settings import Host
from host_program.system import sockets
from host_program.system.http import Address, Secure, target_of, with_port

# The port that Consul's documentation suggests for HTTPS.
USUAL_HTTPS = 8501


def usual(host: Host) -> tuple[str, int]:
    """Return the usual address and port of the local agent's API: ours, or another one of this host that it listens at.

    A pre-existing agent listens at our address only after a restart.
    """
    port = host.built_in.http_port
    return other_address(host, port) or host.built_in.address, port


def other_address(host: Host, port: int) -> str:
    """Return an address of this host at which a program listens at the port, if it does not do so at ours; else ''."""
    listening = sockets.addresses(host, port)
    if not listening or listening & {host.built_in.address, *EVERYWHERE}:
        return ""
    return min(listening, key=lambda each: (each != "127.0.0.1", each))


def candidates(host: Host, config: Effective) -> Iterator[Address]:
    """Yield the endpoints of the configuration, then the usual ones, where an agent with older settings may answer.

    The usual port comes first only if Consul is to have it, because otherwise any program may listen there.
    """
    ours = (host.built_in.address, host.built_in.http_port)
    http = endpoints.http(host, config)
    if http.has_tcp and http.port == host.built_in.http_port:
        yield ours
        yield usual(host)
    yield from _configured(host, config)
    yield ours
    yield usual(host)
    command = config.theirs.command
    if command is not None and command.problem:
        # A script that starts Consul most likely names the usual directory.
        default = agent_config.read_command(host, None)
        yield from _configured(host, Effective(default, default, has_ours=False))
    if command is None or config.theirs.faults:
        for port in (USUAL_HTTPS, host.built_in.http_port):
            yield from (Secure(address, port, "", "", "", "") for address in _listening(host, port))


def _configured(host: Host, config: Effective) -> Iterator[Address]:
    http, https = endpoints.apis(host, config)
    yield from ((address, http.port) for address in _addresses(host, http))
    yield from (_path(host, config, each) for each in http.sockets)
    yield from secure(host, config, https)


def secure(host: Host, config: Effective, https: Endpoint) -> Iterator[Secure]:
    """Yield the endpoints with TLS, with the agent's own certificate, which verify_incoming accepts.

    The certificate of an agent need not be by its ca_file: with auto_encrypt and auto_config it comes from the Connect
    CA, and is in no file. Such an agent is recognised by its user.
    """
    ca_file, ca_path, cert_file, key_file = (
        _path(host, config, tls_value(config, name)) for name in ("ca_file", "ca_path", "cert_file", "key_file")
    )
    # Only verify_incoming asks for it, and only root and Consul can read the key.
    own = (cert_file, key_file) if tls_value(config, "verify_incoming") else ("", "")
    for address in (*_addresses(host, https), *(_path(host, config, each) for each in https.sockets)):
        if cert_file and (ca_file or ca_path):
            yield Secure(address, https.port, ca_file, ca_path, *own)
        yield Secure(address, https.port, "", "", *own)


def tls_value(config: Effective, name: str) -> object:
    """Return a TLS setting of the HTTPS listener."""
    return config.config.get(f"tls.https.{name}", config.config.get(f"tls.defaults.{name}"))


def _addresses(host: Host, endpoint: Endpoint) -> list[str]:
    """Return the addresses of an endpoint, ours first; the kernel knows what a template has yielded."""
    if not endpoint.has_tcp:
        return []
    ours = [host.built_in.address] if endpoint.serves(host.built_in.address, endpoint.port) else []
    return [*ours, *endpoint.connectable, *(() if endpoint.is_certain else _listening(host, endpoint.port))]


def _listening(host: Host, port: int) -> list[str]:
    addresses = sockets.addresses(host, port, account.trusted(host))
    return sorted(LOOPBACK if each in EVERYWHERE else each for each in addresses)


def _path(host: Host, config: Effective, name: object) -> str:
    """Return the path of a file that the configuration names; Consul opens it from its working directory."""
    command = config.theirs.command
    return host.path(os.path.join(command.directory if command else "/", str(name))) if name else ""


def shown(at: Address) -> str:
    """Return an endpoint as CONSUL_HTTP_ADDR would name it."""
    target = target_of(at)
    if isinstance(target, str):
        return f"unix://{target}"
    return f"{'https' if isinstance(at, Secure) else 'http'}://{with_port(*target)}"
