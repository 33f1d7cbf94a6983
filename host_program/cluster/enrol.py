"""Make this host a member of the cluster that a join token names."""

from __future__ import annotations

from host_program.cluster import activate, fetch, peers, pki, preconditions, store
from host_program.cluster.join_token import JoinToken
from host_program.settings import Host, membership
from host_program.settings.membership import Member
from host_program.system.certificates import read_public_key
from host_program.system.output import PROGRAM, Failure


def enrol(host: Host, token: JoinToken) -> Host:
    """Fetch the secrets, store them and start Consul; return the host as a member."""
    member, built_in = Member(token.role, token.datacenter), host.built_in
    if (token.domain, token.ports) != (built_in.domain, built_in.cluster_ports):
        raise Failure(
            f"the cluster has the domain {token.domain} and the ports {token.ports}, but this package was built with"
            f" {built_in.domain} and {built_in.cluster_ports}; install the package that the servers have"
        )
    preconditions.require_free(host, member)
    with fetch.fetched(host, token) as secrets:
        files = {
            **secrets,
            membership.RECORD: f"{member.record}\n",
            membership.SERVERS: peers.as_text(token.servers),
            membership.GOSSIP_KEY: f"{token.gossip_key}\n",
            membership.CA: token.ca,
        }
        if member.is_server:
            ca_key = secrets[membership.CA_KEY]
            files[membership.CERTIFICATE] = pki.server_certificate(host, member.datacenter, token.ca, ca_key)
        activate.discard_node_id(host)
        host = store.create(host, files)
        activate.start_consul(host)
    return host


def require_same(host: Host, token: JoinToken) -> None:
    """Raise Failure unless the token is for the cluster and the role that this member has."""
    leave = f"this host is unchanged; to leave first: {PROGRAM} leave"
    if read_public_key(token.ca) != read_public_key(store.read(host, membership.CA)):
        raise Failure(f"this host is a member of another cluster than the token's; {leave}")
    if host.member and host.member.role != token.role:
        raise Failure(f"this host is a {host.member.role} of the cluster, and the token is for a {token.role}; {leave}")
