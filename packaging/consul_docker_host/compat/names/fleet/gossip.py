"""The names that ``fleet.gossip`` had in 0.1.0."""

from __future__ import annotations

BOTH_HEARD = (
    "set encrypt_verify_incoming = false and encrypt_verify_outgoing = false in a file of /etc/consul.d on every host, "
    "restart Consul there one by one, deploy, and take the file back in the same way"
)
