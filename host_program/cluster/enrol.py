"""Make this host a member: of a new cluster, or of the one that a join token names.

Every secret is on the disk before Consul sees it, so each step can be repeated.
"""

from __future__ import annotations

import uuid

from host_program.cluster import acl, activate, fetch, manage, peers, pki, preconditions, store
from host_program.cluster.join_token import JoinToken
from host_program.consul.config import effective
from host_program.consul.rendering import member as member_settings
from host_program.settings import Host, membership
from host_program.settings.membership import Member
from host_program.system.certificates import read_public_key
from host_program.system.output import PROGRAM, Failure
from host_program.system.process import wait_until

LEADER_SECONDS = 60
# The description of the token that `acl/bootstrap` gives to its caller.
BOOTSTRAPPED = "Bootstrap Token (Global Management)"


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


def create_cluster(host: Host) -> Host:
    """Make the secrets and start Consul as the first server; return the host as a member."""
    member = Member("server", host.values["DATACENTER"])
    preconditions.require_free(host, member)
    ca, ca_key = pki.server_ca(host)
    files = {
        membership.RECORD: f"{member.record}\n",
        membership.FORMING: "",
        membership.GOSSIP_KEY: pki.gossip_key(host),
        membership.CA: ca,
        membership.CA_KEY: ca_key,
        membership.CERTIFICATE: pki.server_certificate(host, member.datacenter, ca, ca_key),
        membership.CLIENT_CA: pki.client_ca(host, member_settings.cluster_id(ca)),
        **{name: f"{uuid.uuid4()}\n" for name in acl.TOKEN_FILES},
    }
    files[membership.KEYS_TOKEN] = f"{acl.keys_secret(files[membership.OPEN_TOKEN])}\n"
    activate.discard_node_id(host)
    host = store.create(host, files)
    activate.start_consul(host)
    return host


def _wait_for_leader(host: Host) -> None:
    """Wait until this server's cluster has a leader that accepts the management token."""
    if not wait_until(lambda: manage.ask(host, "acl/token/self").is_ok, LEADER_SECONDS):
        raise Failure(f"the cluster has no leader that accepts this server's token; see {PROGRAM} check")


def complete_cluster(host: Host) -> Host:
    """Create the tokens of a cluster that is forming, and return the host, which then uses them."""
    if not (host.member and host.member.is_forming):
        return host
    _wait_for_leader(host)
    # Consul answers that endpoint for a moment between its election and its creation of our token.
    if any(each["Description"] == BOOTSTRAPPED for each in manage.call(host, "GET", "acl/tokens")):
        raise Failure(f"another program has taken a management token; stop it, run {PROGRAM} leave, and start again")
    acl.create_tokens(host)
    # The clients' CA is stored by now, unless this fails.
    if not wait_until(lambda: manage.ask(host, "connect/ca/roots").pick("Roots"), LEADER_SECONDS):
        raise Failure(f"Consul has not set up the CA for clients; see journalctl -u {host.built_in.consul_unit}")
    config = effective.read(host)
    if config.get("services") or config.get("checks"):
        # Their token did not exist at the agent's first sync. The next one is a minute later, also after a reload.
        activate.start_consul(host)
        _wait_for_leader(host)
    host = store.end_forming(host)
    activate.apply(host)
    return host
