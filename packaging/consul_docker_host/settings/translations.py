"""What to write instead of a key that people know from another file: Consul's agent configuration, or dnsmasq's files.

Each name here is one that such files really use.
"""

from collections.abc import Iterator, Mapping
from typing import Any

# Consul's keys that no setting of ours stands for.
EXTRA = "write it into [consul.extra]"
EXTRA_DNS, EXTRA_PORTS = "write it into [consul.extra.dns_config]", "write it into [consul.extra.ports]"
OWN_DNSMASQ_FILE = "is not supported; put it into a file of your own in /etc/dnsmasq.d on the host"
OWN_SERVICE_FILE = "is not supported; define such a service in a file of your own in /etc/consul.d on the host"
ROLE = 'use consul.role = "server" or "client"'
LISTEN = "use link.address; the agent listens there and on 127.0.0.1"
ADVERTISE = "use consul.bind_addr; the agent advertises the address that it binds to"
TLS = "use consul.ca_file, consul.cert_file and consul.key_file; all three turn on TLS with verification"
ACL = 'use consul.acl = "off", "allow" or "deny", the default policy'
GOSSIP = "use consul.gossip_key_file, the path of a file on the host that holds the key; never the key itself"
SCRIPTS = "use consul.local_script_checks"
ACCESS = 'use consul.access: "open" is the former "containers", and "read" the former "host"'
# The values of the deprecated consul.write_access, each with its consul.access.
FORMER_ACCESS = {"containers": "open", "host": "read"}
BOOTSTRAP_ACLS = (
    "is not supported; run `consul-docker-host consul acl bootstrap` on a server and keep the token out of the settings"
)
TOKENS = "use consul.agent_token_file, the path of a file on the host that holds the token; never the token itself"
REMOTE_EXEC = "cannot be changed: with `consul exec`, containers would run programs on every host"
SERVICES = "write [[services]], in double brackets, for each service"
CHECKS = "write [[services.checks]], in double brackets, for each check"

# https://developer.hashicorp.com/consul/docs/reference/agent/configuration-file, with the options of the command line.
CONSUL = {
    "encrypt": GOSSIP,
    "encrypt_key": GOSSIP,
    "encrypt_verify_incoming": "is not supported; gossip is always verified once consul.gossip_key_file is set",
    "encrypt_verify_outgoing": "is not supported; gossip is always verified once consul.gossip_key_file is set",
    "server": ROLE,
    "bootstrap": "use consul.bootstrap_expect = 1",
    "node": "use consul.node_name",
    "dc": "use consul.datacenter",
    "client_addr": LISTEN,
    "client": LISTEN,
    "addresses": LISTEN,
    "bind": "use consul.bind_addr",
    "advertise_addr": ADVERTISE,
    "advertise": ADVERTISE,
    "advertise_addr_ipv4": ADVERTISE,
    "advertise_addr_ipv6": ADVERTISE,
    "start_join": "use consul.retry_join",
    "join": "use consul.retry_join",
    "recursors": "use dns.upstreams; dnsmasq asks these servers",
    "recursor": "use dns.upstreams; dnsmasq asks these servers",
    "dns_config": "use dns.ttl for node_ttl and service_ttl",
    "node_ttl": "use dns.ttl",
    "service_ttl": "use dns.ttl",
    "tls": TLS,
    "verify_incoming": TLS,
    "verify_incoming_rpc": TLS,
    "verify_outgoing": TLS,
    "verify_server_hostname": TLS,
    "ca_path": TLS,
    "verify_incoming_https": TLS,
    "tls_cipher_suites": TLS,
    "tls_min_version": TLS,
    "tls_prefer_server_cipher_suites": TLS,
    "acl_default_policy": ACL,
    "default_policy": ACL,
    "acl_token": TOKENS,
    "acl_agent_token": TOKENS,
    "tokens": TOKENS,
    "token": TOKENS,
    "acl_agent_master_token": TOKENS,
    "acl_replication_token": TOKENS,
    "acl_master_token": BOOTSTRAP_ACLS,
    "initial_management": BOOTSTRAP_ACLS,
    "enable_script_checks": SCRIPTS,
    "enable_local_script_checks": SCRIPTS,
    # Deprecated, and accepted only in [consul].
    "write_access": ACCESS,
    "disable_remote_exec": REMOTE_EXEC,
    "data_dir": "is not supported; Consul's own package sets it",
    "config_dir": "is not supported; the agent reads /etc/consul.d",
    "service": SERVICES,
    "check": CHECKS,
    "checks": CHECKS,
    **dict.fromkeys(
        (
            *("primary_datacenter", "acl_datacenter", "acl_down_policy", "acl_ttl", "advertise_addr_wan"),
            *("retry_join_wan", "start_join_wan", "translate_wan_addrs", "auto_config", "auto_encrypt", "autopilot"),
            *("connect", "disable_host_node_id", "disable_update_check", "enable_debug", "enable_syslog"),
            *("gossip_lan", "gossip_wan", "http_config", "leave_on_terminate", "limits", "log_file", "log_json"),
            *("log_rotate_bytes", "log_rotate_max_files", "node_id", "node_meta", "peering", "performance"),
            *("raft_protocol", "reconnect_timeout", "rejoin_after_leave", "retry_interval", "retry_max"),
            *("skip_leave_on_interrupt", "syslog_facility", "telemetry", "ui", "ui_config", "watches"),
            *("check_update_interval", "cloud", "config_entries", "default_query_time"),
            *("discard_check_output", "discovery_max_stale", "enable_agent_tls_for_checks", "experiments"),
            *("license_path", "max_query_time", "partition", "pid_file", "protocol", "raft_logstore"),
            *("read_replica", "reconnect_timeout_wan", "segment", "segments", "serf_lan_bind", "serf_wan_bind"),
            *("server_name", "session_ttl_min", "unix_sockets", "use_streaming_backend", "xds"),
            *("acl_enable_key_list_policy", "acl_enforce_version_8", "advertise_addr_wan_ipv4"),
            *("advertise_addr_wan_ipv6", "advertise_reconnect_timeout", "allow_write_http_from", "audit"),
            *("auto_reload_config", "cache", "check_output_max_size", "default_intention_policy"),
            *("disable_anonymous_signature", "disable_coordinates", "disable_http_unprintable_char_filter"),
            *("disable_keyring_file", "enable_acl_replication", "enable_central_service_config", "locality"),
            *("log_rotate_duration", "non_voting_server", "primary_gateways", "primary_gateways_interval"),
            *("raft_boltdb", "raft_snapshot_interval", "raft_snapshot_threshold", "raft_trailing_logs", "reporting"),
            *("request_limits", "retry_interval_wan", "retry_max_wan", "rpc", "serf_lan_allowed_cidrs"),
            *("serf_wan_allowed_cidrs", "server_rejoin_age_max", "ui_content_path", "ui_dir", "version_metadata"),
        ),
        EXTRA,
    ),
}
# The options of dnsmasq(8), and the usual names for its servers.
DNSMASQ = {
    "server": "use dns.upstreams",
    "servers": "use dns.upstreams",
    "nameservers": "use dns.upstreams",
    "recursors": "use dns.upstreams",
    "forwarders": "use dns.upstreams",
    "listen_address": "use link.address",
    "interface": "use link.interface",
    "local_ttl": "use dns.ttl",
    "node_ttl": "use dns.ttl",
    "service_ttl": "use dns.ttl",
    "allow_stale": EXTRA_DNS,
    "max_stale": EXTRA_DNS,
    "rev_server": "use dns.reverse_zones",
    "bind_interfaces": "is not supported; the package chooses how dnsmasq binds its addresses",
    **dict.fromkeys(
        (
            *("address", "addn_hosts", "all_servers", "conf_dir", "dnssec", "domain_needed", "filter_aaaa", "local"),
            *("log_queries", "max_cache_ttl", "neg_ttl", "no_hosts", "no_negcache", "no_resolv", "port"),
            *("resolv_file", "stop_dns_rebind", "strict_order"),
        ),
        OWN_DNSMASQ_FILE,
    ),
}
PORTS = dict.fromkeys(("grpc", "grpc_tls", "https", "sidecar_max_port", "sidecar_min_port"), EXTRA_PORTS)
SERVICE = {
    "id": "is not supported; Consul takes the name as the ID",
    "check": CHECKS,
    **dict.fromkeys(
        ("connect", "enable_tag_override", "kind", "proxy", "socket_path", "tagged_addresses", "token", "weights"),
        OWN_SERVICE_FILE,
    ),
}
CHECK = {
    "script": 'use args, a list: args = ["/usr/local/bin/check", "--option"]',
    "id": "is not supported; Consul makes the ID of a check",
    **dict.fromkeys(
        (
            *("deregister_critical_service_after", "docker_container_id", "grpc", "h2ping", "header", "method"),
            *("notes", "os_service", "status", "tls_skip_verify", "udp"),
        ),
        OWN_SERVICE_FILE,
    ),
}
TRANSLATIONS: Mapping[tuple[str, ...], Mapping[str, str]] = {
    (): {"acl": ACL, **CONSUL},
    ("consul",): CONSUL,
    ("consul", "ports"): PORTS,
    ("dns",): DNSMASQ,
    ("applications",): {
        "image": "use applications.images",
        **dict.fromkeys(("path", "file"), "use applications.directory"),
    },
    ("services",): SERVICE,
    ("services", "checks"): CHECK,
}

# Our settings decide these keys within tables that [consul.extra] may have.
DECIDED = {
    "acl": {"enabled": ACL, "default_policy": ACL, "tokens": TOKENS},
    "dns_config": {"node_ttl": "use dns.ttl", "service_ttl": "use dns.ttl"},
    "ports": dict.fromkeys(("http", "dns", "serf_lan", "serf_wan", "server"), "use [consul.ports]"),
}
# Keys that [consul.extra] cannot have either.
NEVER = {"disable_remote_exec": REMOTE_EXEC}


def decided_keys(extra: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield each key of [consul.extra] that a setting of ours decides, dotted, with what to write instead."""
    for name, value in extra.items():
        key = name.lower()
        if key in NEVER:
            yield name, NEVER[key]
        elif key in DECIDED and isinstance(value, Mapping):
            yield from ((f"{name}.{inner}", DECIDED[key][inner]) for inner in value if inner in DECIDED[key])
        elif CONSUL.get(key, EXTRA) != EXTRA:
            yield name, CONSUL[key]
