"""Make keys and certificates with Consul's own commands, and extend a CA that has expired."""

from __future__ import annotations

import glob
import time

from host_program.consul import admin_agent
from host_program.settings import Host
from host_program.system import certificates, docker
from host_program.system.files import read_text, write_private
from host_program.system.output import Failure, shorten
from host_program.system.process import run

CA_DAYS = 20 * 365
SERVER_DAYS = 365


def extend_if_expired(host: Host, ca: str, ca_key: str) -> str:
    """Return a certificate of this CA that has not expired. Members accept it in place of theirs: it has their key."""
    try:
        (validity, *_) = certificates.read_pem(ca)
    except ValueError:
        raise Failure("the backup's CA is no certificate, and nothing is changed; use another backup") from None
    if time.time() < validity.end:
        return ca
    with admin_agent.own_directory(host) as directory:
        write_private(f"{directory}/ca.key", ca_key.encode(), group=-1, mode=0o600)
        done = run("openssl", "x509", "-signkey", f"{directory}/ca.key", "-days", str(CA_DAYS), text=ca, seconds=30)
    if not done.is_ok:
        raise Failure(
            f"the backup's CA has expired and cannot be extended ({shorten(done.err)}), and nothing is changed;"
            " install openssl, and restore again"
        )
    return done.out


def gossip_key(host: Host) -> str:
    """Return a new gossip key."""
    with admin_agent.own_directory(host) as directory:
        return _consul(host, directory, "keygen")


def server_ca(host: Host) -> tuple[str, str]:
    """Return the certificate and the key of a new CA for the servers' certificates."""
    return _create(host, {}, "ca", "create", f"-days={CA_DAYS}")


def client_ca(host: Host, cluster_id: str) -> str:
    """Return the certificate and the key of a new CA for clients and the service mesh, in one text.

    Consul signs whatever name a client asks for, and servers trust this CA when they connect to each other. A name
    constraint makes a certificate for server.DATACENTER.DOMAIN invalid, so that no client can pose as a server.
    """
    domain = host.built_in.domain
    # Besides localhost, the names of gateways are allowed, and those that servers use for peering.
    domains = (domain, f"{host.values['DATACENTER']}.{domain}")
    allowed = (*(f"{kind}.{each}" for kind in ("ingress", "api-gateway") for each in domains), f"{cluster_id}.consul")
    options = ("-name-constraint", "-domain=localhost", *(f"-additional-name-constraint={each}" for each in allowed))
    return "".join(_create(host, {}, "ca", "create", f"-days={CA_DAYS}", "-common-name=Consul Client CA", *options))


def server_certificate(host: Host, datacenter: str, ca: str, ca_key: str) -> str:
    """Return a new certificate for a server and its key, in one text."""
    options = (f"-dc={datacenter}", f"-domain={host.built_in.domain}", f"-days={SERVER_DAYS}")
    inputs = {"ca.crt": ca, "ca.key": ca_key}
    return "".join(_create(host, inputs, "cert", "create", "-server", "-ca=ca.crt", "-key=ca.key", *options))


def _create(host: Host, inputs: dict[str, str], *arguments: str) -> tuple[str, str]:
    """Run `consul tls` beside the input files, and return the certificate and the key that it writes."""
    with admin_agent.own_directory(host) as directory:
        for name, text in inputs.items():
            write_private(f"{directory}/{name}", text.encode(), group=-1, mode=0o600)
        _consul(host, directory, "tls", *arguments)
        (key,) = glob.glob(f"{glob.escape(directory)}/*-key.pem")
        return read_text(f"{key.removesuffix('-key.pem')}.pem"), read_text(key)


def _consul(host: Host, directory: str, *arguments: str) -> str:
    program: tuple[str, ...] = ("consul",)
    if admin_agent.program(host) != program:
        options = ("--rm", "--network=none", "--user=0:0", "--security-opt=label=disable", "--entrypoint=consul")
        where = (f"--volume={directory}:{directory}", f"--workdir={directory}")
        program = ("docker", "run", *options, *where, docker.local_image(host.values["CONSUL_IMAGE"]))
    done = run(*program, *arguments, seconds=120, directory=directory)
    if not done.is_ok:
        raise Failure(f"consul {' '.join(arguments[:2])} failed: {shorten(done.err or done.out)}")
    return done.out
