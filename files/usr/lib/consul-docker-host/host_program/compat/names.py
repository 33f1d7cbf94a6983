"""List the names that modules have lost, by the name that each module had in a release."""

from __future__ import annotations

import re

from host_program.compat.calls import UNFIT


def _from(source: str, names: str = "", **renamed: str) -> dict[str, str]:
    return {**dict.fromkeys(names.split(), source), **{old: f"{source}:{new}" for old, new in renamed.items()}}


_CHECKS = _from(
    "consul.restarting.restart_checks", find_absence="offline_too_long", find_silence="api_unreachable_reason"
)
# Where each name is now: the module, and the new name if it differs.
LEFT = {
    # Release 0.5.
    "containers.docker_dns": _from("compat.functions", "users"),
    "system.docker": _from("compat.functions", "inspect_running"),
    # Release 0.2.
    "cli": _from("compat.functions", "usage"),
    "cli.consul": _from("consul.rendering.reserved_ports", "LOCAL_PORTS RESERVED_PORTS"),
    "cluster.acl": _from("compat.functions", "find_server_secrets"),
    "consul.quorum": _from("consul.client", Api="Client"),
    "consul.restart_checks": _CHECKS,
    "consul.version": _from("compat.functions", "is_at_least"),
    "state": _from("compat.functions", "DAEMON_JSON_EMPTY"),
    # Release 0.1.
    "access": _from("state", "CLOSED_BEFORE") | _from("compat.rendering", "note_closed", settings="access_settings"),
    "agent_api": _from("system.http", "ANSWER_LIMIT CREDENTIALS LENGTH", Place="Address")
    | _from("consul.admin.subcommands", "TOKEN_LIMIT")
    | _from("consul.discovery", endpoint="usual", place_of="other_address"),
    "agent_config": _from("consul.config.redact", "CREDENTIAL PUBLIC_WORDS SECRET WORD")
    | _from("consul.config.unit", "ENGINES EXTENDABLE OURS SHELLS SHELL_SYNTAX"),
    "agent_place": _from("system.http", "BAD_REQUEST") | _from("consul.api", "find"),
    "background": _from("system.threads", Later="Future"),
    "cloud_join": _from("state", FOUND="CLOUD_SERVERS") | _from("compat.rendering", "heal_guard"),
    "consul_config": _from("consul.credentials", KEPT_SETTINGS="KEPT")
    | _from("compat.rendering", "DONE KEPT Rendering are_usable belong_together main put_registrator_token"),
    "consul_layers": _from("consul.advertise", "ANY_IPV4 DEFAULT_ROUTE")
    | _from("consul.private_network", "INNER")
    | _from("state", LIVING="EXISTING_CONSUL")
    | _from("compat.rendering", "is_living note_address own_address"),
    "consul_names": _from("state", KEPT_SERVERS="CONSUL_SERVERS_SAVED", SERVERS="CONSUL_SERVERS")
    | _from("compat.rendering", "write_servers"),
    "consul_version": _from("state", KEPT="CONSUL_VERSION") | _from("compat.functions", "knows"),
    "cut_off": _from("state", MARK="FIREWALL_BLOCK", REFUSING="REFUSED_CONTAINERS")
    | _from("compat.functions", "is_refusing"),
    "dns": _from("system.dns_client", "Reply ask ask_dnsmasq ask_dnsmasq_for_servers exchange A CHAOS HEADER INTERNET")
    | _from("system.dns_client", "NS POINTER QUESTION_ID RECURSION_DESIRED REFUSED SECONDS SERVER_FAILURE TXT"),
    "docker": _from("system.http", "ANSWER_LIMIT") | _from("compat.functions", "print_bridges"),
    "docker_dns": _from("system.docker", REGISTRATOR="REGISTRATOR_CONTAINER"),
    "facts.consul": _from("consul.config.unit", "DIRECTORY"),
    "facts.docker": _from("system.docker", REGISTRATOR="REGISTRATOR_CONTAINER"),
    "facts.processes": _from("health.probes.ports", "on_port_53", Listener="Holder"),
    "listeners": _from("consul.account", "trusted stranger", USER="CONSUL"),
    "plan": _from("health.survey", "SECONDS look")
    | _from("health.adoption", "EVERYWHERE RUNNING is_changeable make", Plan="Adoption"),
    "registrar.catalogue": _from("system.http", MISSING="NOT_FOUND"),
    "registrar.contract": _from("containers.registrar.ports", "EVERY PORT")
    | _from("containers.registrar.options", "HEALTH")
    | _from("containers.registrar.keys", "PREFIX"),
    "registrar.engine": _from("system.http", MISSING="NOT_FOUND"),
    "registrar.image": _from("state", PLACE="REGISTRATOR_MISSED"),
    "registrar.metrics": _from("state", PLACE="REGISTRAR_METRICS"),
    "restart_consul": _CHECKS
    | _from("consul.restarting.restart_checks", "AGE FINDING IN_MEMORY JOINED_BY_HAND LAST_SEEN SLEPT UNITS")
    | _from("consul.restarting.restart_checks", "VALIDATION_SECONDS find_lost_servers find_mistake")
    | _from("consul.restarting.restart_checks", "keeps_data_in_memory", find_other_place="find_other_address")
    | _from("consul.restarting.restart_checks", left_alone="_unchanged")
    | _from("consul.restarting.rolling_restart", "REMOVAL_SECONDS", TURN_SECONDS="WAIT_SECONDS")
    | _from("consul.restarting.turn", LOCK="KEY")
    | _from("compat.restarting", "Decision LEFT_ALONE SERVED decide give_back is_served main reads_ours take_turn")
    | _from("compat.restarting", "validate_restart"),
    "root_agent": _from("consul.admin.command", "CAPTURES CHANGES main refuse_settings change_keyring")
    | _from("consul.admin.command", "send_to_keyring share_keys")
    | _from("consul.admin.subcommands", "USAGE")
    | _from("consul.admin_agent", PLACES="API_VARIABLES", place_of="gossip_addresses")
    | _from("system.http", "OK")
    | _from("compat.functions", "leave"),
    "scripts": _from("compat.functions", "report_problems") | _from("compat.rendering", "hand_over_registrator_token"),
    "settings": _from("settings.values", "IPV6_PARTS UNPRINTABLE")
    | _from("compat.settings_file", "ANYTHING HEXADECIMAL IPV4 IPV6_TEXT PRINTABLE RULES Rule SCOPE")
    | _from("compat.settings_file", "fault fault_of_server is_server read_lines"),
    "site_names": _from("state", "JOINED", MARK="UPSTREAM_FALLBACK") | _from("compat.rendering", end="end_fallback"),
}

# Constants without a successor keep their released values.
VALUES: dict[str, dict[str, object]] = {
    "dns.dnsmasq_args": {"PRIVATE": r"10\.|192\.168\.|172\.(1[6-9]|2\d|3[01])\.|100\.|169\.254\.|127\.|f[cde]"},
    "consul.version": {"GRPC_TLS": (1, 14), "TESTED": ("1.22",)},
    "consul_config": {"FOLDERS": ("base.d", "consul.d", "tls")},
    "consul_layers": {
        "ABOVE": "consul.d",
        "BELOW": "base.d",
        "LAYERS": ("base.d", "consul.d"),
        "PRIVATE": ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "100.64.0.0/10", "169.254.0.0/16"),
    },
    "facts.names": {
        "BY_RESOLVED": "systemd-resolved asks dnsmasq",
        "LEFTOVER": re.compile(r"\.rpm[nso]|\.dpkg-"),
        "OF_DOMAIN": re.compile(r"^[ \t]*server[ \t]*=[ \t]*/\S+/([^/\s]+)", re.MULTILINE),
        "OPTIONS": re.compile(r'^CONSUL_DOCKER_HOST_DNSMASQ="(.*)"$', re.MULTILINE),
        "UNFIT": UNFIT,
    },
    "facts.ports": {"USER": re.compile(r'\("(.{1,15})",pid=(\d+),fd=\d+\)(?=,\("|\)\s*$)')},
    "links.joined": {"APPLY": "then: consul-docker-host apply"},
    "reconcile": {
        "OWN_UNITS": (
            "consul-docker-host.target",
            *(f"consul-docker-host-{name}" for name in ("boot.service", "clock.timer", "late.path", "resolver.path")),
            *(f"consul-docker-host-{name}.service" for name in ("link", "watch", "guard")),
        )
    },
    "registrar.main": {"GRACE": 10.0},
    "restart_consul": {"LOCK_SECONDS": 300},
    "root_agent": {
        "ELSEWHERE": {"acl", "config", "force-leave", "intention", "join", "keyring", "operator", "peering", "snapshot"}
    },
    "secret_files": {
        "GOSSIP_KEY": re.compile(rb"[A-Za-z0-9+/]{22}==|[A-Za-z0-9+/]{32}|[A-Za-z0-9+/]{43}="),
        "LENGTH_LIMIT": 8 * 1024 * 1024,
        "PRIVATE_KEY": re.compile(rb"-BEGIN .*PRIVATE KEY-"),
        "TOKEN": re.compile(rb"[!-~]+"),
    },
}
