"""Define the keys of a host in an inventory with their defaults, and validate their values."""

import difflib
import os
import re
import stat
import tomllib
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

from consul_docker_host.core.invocation import command
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.settings.secret_owners import ENV_FILE
from host_program.health import items
from pyinfra_deploy.inventory.instructions import instructions_in
from pyinfra_deploy.inventory.project import Project, read_project
from pyinfra_deploy.remote.repository import CHANNELS, NAME
lazy from host_program.settings import parser, secrets, values

# The hosts of an inventory, each with its data.
Hosts = Mapping[str, dict[str, Any]]
PREFIX = "cdh_"
SECRETS_FOLDER = "/etc/consul-docker-host/secrets"
# The one table of the keys of /etc/default/consul-docker-host.
KEYS: tuple[dict[str, Any], ...] = tuple(tomllib.loads((ROOT / "packaging" / "host-keys.toml").read_text())["keys"])
DEFAULT_DATACENTER = read_project(None).datacenter
# In an inventory a key has the same name in lower case, without "_file" if the file is on this machine; the
# exceptions are listed here.
OTHER_NAMES = {"RETRY_JOIN": "join"} | {key["name"]: key["name"].lower() for key in KEYS if key["kind"] == "path"}


def name_in_inventory(key: str) -> str:
    """Return the host data that sets a key of /etc/default/consul-docker-host."""
    return PREFIX + OTHER_NAMES.get(key, key.lower().removesuffix("_file"))


# Host data -> key of /etc/default/consul-docker-host; the values of secrets are paths on this machine.
SECRETS = {name_in_inventory(key["name"]): key["name"] for key in KEYS if key["kind"].endswith("-file")}
SETTINGS = {name_in_inventory(key["name"]): key["name"] for key in KEYS if not key["kind"].endswith("-file")}
KINDS = {name_in_inventory(key["name"]): key["kind"] for key in KEYS}
PUBLIC = tuple(name_in_inventory(key["name"]) for key in KEYS if key["kind"] == "certificate-file")
OPEN_GOSSIP = "cdh_open_gossip"
GOSSIP_KEYS = tuple(name_in_inventory(key["name"]) for key in KEYS if key["kind"] == "gossip-key-file")
SECURE = "cdh_secure_cluster"
PROTECT = "cdh_protect"
FLEET = "cdh_fleet"
INSTALL_MISSING = "cdh_install_missing"
APPLICATIONS = "cdh_applications"
APPLICATION_SECRETS, SECRET_FILES, LOGINS = "cdh_application_secrets", "cdh_secret_files", "cdh_registry_logins"
# With one of these, a host joins by itself.
JOIN_TOKENS = ("cdh_join_token_file", "cdh_join_token_command")
# What `init` and `join` decide for a host, beside its role and datacenter.
DECIDED = {"cdh_bootstrap_expect": "BOOTSTRAP_EXPECT", "cdh_acl": "ACL", **SECRETS}
PACKAGE_NAME = re.compile(r"[a-z0-9][a-z0-9.+-]+")
_FLEET_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")
# The keys that only a deploy has, each with its default and its meaning.
DEPLOY_KEYS: dict[str, tuple[Any, str]] = {
    SECURE: (
        None,
        (
            "True: a cluster with encrypted gossip, TLS, ACLs and backups, by init on one server and join on all other"
            " hosts. False: a manually configured cluster. None: True, unless the hosts already have a manually"
            " configured cluster, or the inventory or cdh.toml has secrets of one, open gossip, or weaker ACLs."
        ),
    ),
    PROTECT: (
        True,
        "True: every risk in the deploy's plan stops the deploy. False: some, such as a downgrade, are only warnings.",
    ),
    FLEET: (
        "",
        "The name of the fleet. Hosts adopt it, and are then refused in an inventory with another name or none.",
    ),
    INSTALL_MISSING: (
        False,
        "True: install the Docker, Compose and Consul that a host lacks.",
    ),
    "cdh_package_name": ("", "The package to deploy; empty: package.name of cdh.toml, or else consul-docker-host."),
    "cdh_packages": (
        "dist",
        "The directory with the packages, if there is no repository. The highest version is used.",
    ),
    "cdh_repository_url": ("", "The URL of a repository to install from."),
    "cdh_repository_key": ("", "The local file with the repository's public key; required with a repository."),
    "cdh_version": ("", "The version to install from the repository; required with a repository."),
    "cdh_channel": ("stable", "The repository's channel: stable or testing."),
    "cdh_consul": (
        "",
        'In place of consul.version: a local deb or rpm, a series or release from a repository of the host, or "none".',
    ),
    "cdh_extra_packages": ((), 'A list of packages to install in the same step, such as ["chrony", "jq"].'),
    APPLICATION_SECRETS: ((), 'The local file with the variables of each application: {"shop": "secrets/shop.env"}.'),
    SECRET_FILES: ((), 'Other local text files, written with mode 0600: {"/etc/shop/tls.key": "secrets/tls.key"}.'),
    LOGINS: (
        (),
        'Logins for Docker: {"registry.example:5000": {"username": "deploy", "password_file": "secrets/registry"}}.',
    ),
    OPEN_GOSSIP: (
        False,
        "True: sets OPEN_GOSSIP=yes, so that anybody may join. No gossip key is made, and an earlier one is removed.",
    ),
    "cdh_manager": ("", "The package format, deb or rpm; empty: rpm if rpm has installed the host's shell."),
    "cdh_may_break": ((), 'A list of checks that may be broken on a healthy host, such as ["docker"].'),
    "cdh_patience": (90, "The timeout in seconds for a host to become healthy."),
    "cdh_purge": (False, "True: a removal also deletes the configuration files."),
}
DEFAULTS: dict[str, Any] = {
    **dict.fromkeys((*SETTINGS, *SECRETS), ""),
    **{name: default for name, (default, _) in DEPLOY_KEYS.items()},
}
# The value of cdh_consul for hosts that get Consul later, or run it in a container.
CONSUL_LATER = "none"
NOT_SET: tuple[object, ...] = ("", (), [], None)
CHOICES = {
    **{name_in_inventory(key["name"]): tuple(key["choices"]) for key in KEYS if key["kind"] == "choice"},
    "cdh_manager": ("", "deb", "rpm"),
    "cdh_channel": CHANNELS,
}
# In an inventory it is a switch.
del CHOICES[OPEN_GOSSIP]
LINKS: tuple[str, ...] = items.NAMES
SWITCHES = (SECURE, PROTECT, INSTALL_MISSING, OPEN_GOSSIP, "cdh_purge")
LISTS = ("cdh_extra_packages", "cdh_may_break")


def text_of(value: object) -> str:
    """Return a value in the host's notation; cloud auto-join contains spaces, so ; separates its entries."""
    if isinstance(value, list | tuple):
        parts = [str(part) for part in value]
        return (";" if any("provider=" in part for part in parts) else " ").join(parts)
    return str(value)


def package_name(data: Mapping[str, Any]) -> str:
    """Return the name of the package that a host is to have."""
    return str(data.get("cdh_package_name") or NAME)


def must_be_ok(data: dict[str, Any]) -> tuple[str, ...]:
    """Return the items where a warning is not enough: a host with a cluster must have joined it."""
    has_cluster = data["cdh_join"] or data["cdh_role"] == "server" or has_membership(data)
    return ("joined",) if has_cluster and "joined" not in data.get("cdh_may_break", ()) else ()


def role_of(data: Mapping[str, Any]) -> str:
    """Return a host's role by its data."""
    return str(data.get("cdh_role") or "client")


def has_membership(data: Mapping[str, Any]) -> bool:
    """Return whether `init` or `join` makes the host a member: by the deploy, or with a token that its data name."""
    return any(data.get(name) for name in (SECURE, *JOIN_TOKENS))


def line_of(key: str, text: str) -> str:
    """Return the line that sets a key; a shell command may contain quotes and variables."""
    return parser.format_line(key, text) if is_command(key) else f'{key}="{text}"'


def is_command(key: str) -> bool:
    """Return whether the value of a key is a shell command."""
    return key.endswith("_COMMAND")


def settings_lines(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the host's lines in a fixed order; keys without a value are left out, so the package's value applies."""
    # With ROLE=server, Consul would create a server's data before the host has joined, and `join` refuses those.
    decided = ("cdh_role", *DECIDED) if has_membership(data) else ()
    names = [name for name in SETTINGS if name not in decided]
    data = {**data, OPEN_GOSSIP: "yes" if data[OPEN_GOSSIP] else ""}
    own = [line_of(SETTINGS[name], text_of(data[name])) for name in names if data[name] not in NOT_SET]
    return (*own, *(f"{SECRETS[name]}={secret_target(name)}" for name in SECRETS if data[name]))


def in_order(lines: Iterable[str]) -> tuple[str, ...]:
    """Return lines that set the host's keys in the order in which a deploy writes them, others last."""
    order = {key: place for place, key in enumerate((*SETTINGS.values(), *SECRETS.values()))}
    return tuple(sorted(lines, key=lambda line: order.get(key_of(line), len(order))))


def kept_secrets(data: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the secrets that stay on the host if a deploy wrote them, although these data do not name them.

    A host that loses its gossip key loses its cluster, and a key that `inv deploy` made is in no inventory.
    """
    return tuple(name for name in GOSSIP_KEYS if not data[name] and not data[OPEN_GOSSIP])


def secret_target(name: str) -> str:
    """Return the path of a secret on the host."""
    return f"{SECRETS_FOLDER}/{name.removeprefix(PREFIX)}"


def private_files_of(data: Mapping[str, Any]) -> dict[str, str]:
    """Return the local file for each path on the host that has a secret of an application."""
    files = {ENV_FILE.format(name): source for name, source in dict(data[APPLICATION_SECRETS] or ()).items()}
    return {path: str(source) for path, source in (files | dict(data[SECRET_FILES] or ())).items()}


def secret_text(path: Path) -> str:
    """Return a secret as it is written to the host: in UTF-8, with exactly one line end at its end."""
    lines = parser.split_lines(parser.decode(path.read_bytes()).removeprefix(parser.BYTE_ORDER_MARK))
    return "\n".join(line.rstrip("\r\n") for line in lines).rstrip("\n") + "\n"


def is_text(path: Path) -> bool:
    """Return whether a file is a text, as `secret_text` requires."""
    try:
        return b"\0" not in secret_text(path).encode()
    except ValueError:
        return False


def key_of(line: str) -> str:
    """Return the key that a line of the host's file sets; empty for a comment."""
    return parser.parse_line(line).key


def with_defaults(given: Mapping[str, Any]) -> dict[str, Any]:
    """Return a host's data with our defaults for keys that are missing or None."""
    data = DEFAULTS | {name: value for name, value in given.items() if value is not None}
    # For other keys an empty list stands for the package's value, which here would start applications.
    return data | {APPLICATIONS: "none"} if data[APPLICATIONS] in ((), []) else data


def project_of(data: Mapping[str, Any]) -> Project | None:
    """Return the project that a host's package is built from; None if its applications are unknown."""
    project = instructions_in(data).project
    if project is None or project.applications is None:
        return None
    return project if data.get("cdh_package_name") in (project.package_name, "", None) else None


def applications_of(data: Mapping[str, Any]) -> tuple[str, ...] | None:
    """Return the applications that a host may run; None if only its package knows them.

    If nothing names them, that includes those of index.unnamed_data, which the host runs only if it has their data.
    """
    project = project_of(data)
    text = text_of(with_defaults(data)[APPLICATIONS]) or (project and project.selection) or "all"
    words = text.lower().replace(",", " ").split()
    if "all" in words:
        return project.applications if project else None
    return tuple(word for word in words if word != "none")


def is_ours(name: str) -> bool:
    """Return whether a key of a host's data is meant for this deploy, even with a wrong case or a dash."""
    return name.lower().replace("-", "_").startswith(PREFIX)


def name_mistakes(host: str, given: Mapping[str, Any], *, arguments: Iterable[str] = ()) -> list[str]:
    """Return the mistakes that also matter to a removal: unknown keys, and the names of package and fleet.

    ``arguments`` are keyword arguments, which must be our keys even without the prefix.
    """
    names = dict.fromkeys((*filter(is_ours, given), *arguments))
    faults = [(name, unknown(name)) for name in names if name not in DEFAULTS]
    package = given.get("cdh_package_name")
    if package and not PACKAGE_NAME.fullmatch(str(package)):
        faults.append(("cdh_package_name", f"{package!r} is not a package name such as acme-docker-host"))
    fleet = given.get(FLEET)
    if fleet not in ("", None) and not (isinstance(fleet, str) and _FLEET_NAME.fullmatch(fleet)):
        faults.append((FLEET, f'{fleet!r} is not a name such as "shop-staging"; use letters, digits, ".", "_" and "-"'))
    return [f"{host}: {name}: {reason}" for name, reason in faults]


def mistakes(
    host: str, given: Mapping[str, Any], *, arguments: Iterable[str] = (), check_modes: bool = True
) -> list[str]:
    """Return every mistake in a host's data, one per line: host, key, reason.

    Without ``check_modes``, other users of this machine may be able to read the secrets.
    """
    data = with_defaults({name: value for name, value in given.items() if name in DEFAULTS})
    faults = [*value_mistakes(data), *type_mistakes(data), *gossip_mistakes(data), *repository_mistakes(data)]
    for name in SECRETS:
        faults += file_mistakes(name, data[name], public=name in PUBLIC or not check_modes)
    faults += [*consul_mistakes(str(data["cdh_consul"])), *membership_mistakes(data)]
    if data[APPLICATIONS] and APPLICATIONS not in dict(faults):
        faults += application_mistakes(given)
    trio = [name for name in ("cdh_ca", "cdh_cert", "cdh_key") if data[name]]
    if len(trio) in (1, 2):
        faults.append((trio[0], "set all of cdh_ca, cdh_cert and cdh_key, or none of them"))
    return name_mistakes(host, given, arguments=arguments) + [f"{host}: {name}: {reason}" for name, reason in faults]


def value_mistakes(data: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the mistakes in values that are not files."""
    for name, choices in CHOICES.items():
        if data[name] not in (*choices, DEFAULTS[name]):
            yield name, f"{data[name]!r} is not valid; use {', '.join(choice for choice in choices if choice)}"
    for name in (name for name in SETTINGS if data[name] not in NOT_SET):
        key, text = SETTINGS[name], text_of(data[name])
        if reason := command_fault(key, text) if is_command(key) else setting_fault(KINDS[name], text):
            yield name, reason
    for name in LISTS:
        if isinstance(data[name], str):
            yield name, f"{data[name]!r} is a string; write a list: [{data[name]!r}]"
    unknown_items = [item for item in data["cdh_may_break"] if item not in LINKS]
    if unknown_items and not isinstance(data["cdh_may_break"], str):
        yield (
            "cdh_may_break",
            f"{', '.join(map(repr, unknown_items))}: is not an item of the check; known: {', '.join(LINKS)}",
        )


def application_mistakes(given: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield a mistake for each application that a host is to run and its project lacks."""
    if project := project_of(given):
        names = project.applications or ()
        for name in (name for name in applications_of(given) or () if name not in names):
            yield APPLICATIONS, f"cdh.toml has no application {name!r}; it has {', '.join(names) or 'none'}"


def type_mistakes(data: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the mistakes in values that are not texts."""
    if isinstance(data["cdh_consul"], float):
        yield "cdh_consul", f"{data['cdh_consul']!r} is a number, which drops the 0 of 1.20; write it in quotes"
    for name in SWITCHES:
        if not isinstance(data[name], bool | None):
            yield name, f"{data[name]!r} is not True or False"
    patience = data["cdh_patience"]
    if not isinstance(patience, int) or isinstance(patience, bool) or patience < 1:
        yield "cdh_patience", f"{patience!r} is not a number of seconds"


def setting_fault(rule: str, text: str) -> str:
    """Return why a host would refuse the value of a setting; empty if it accepts it, and for a choice."""
    if any(sign in text for sign in '"\n\\'):
        return "contains a quote, a backslash or a line break"
    if fault := parser.parse_line(f'KEY="{text}"').fault:
        return str(fault).replace(", or use single quotes", "")
    rules = values
    try:
        rules.normalise(rules.Key("text" if rule == "choice" else rule), text)
    except ValueError as error:
        return str(error)
    return ""


def command_fault(key: str, text: str) -> str:
    """Return why a host would read another shell command than this one; empty if it reads the same."""
    line = parser.parse_line(line_of(key, text))
    if text.isprintable() and line.value == text and not line.fault:
        return ""
    return "cannot be written as one line of the settings file; put it into a script on the host"


def membership_mistakes(data: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the keys that contradict a membership by `init` or `join`."""
    if chosen := next((name for name in (SECURE, *JOIN_TOKENS) if data[name]), ""):
        # The deploy starts a secure cluster with that many servers, and each such cluster has that policy.
        fitting = {"cdh_bootstrap_expect": data["cdh_bootstrap_expect"], "cdh_acl": "deny"} if chosen == SECURE else {}
        for name in (*DECIDED, OPEN_GOSSIP, *JOIN_TOKENS):
            if data[name] and name != chosen and data[name] != fitting.get(name):
                yield name, f"contradicts {chosen}, with which the cluster decides this; remove one of them"


def consul_mistakes(source: str) -> list[tuple[str, str]]:
    """Return the mistake in where a host gets Consul from."""
    if source.endswith((".deb", ".rpm")):
        return file_mistakes("cdh_consul", source, public=True)
    if source in {"", CONSUL_LATER} or re.fullmatch(r"[0-9]+\.[0-9]+(\.[0-9]+(-[0-9]+)?)?", source):
        return []
    reason = f'is neither a file (.deb, .rpm) nor a version such as 2.0 or 2.0.3 nor "{CONSUL_LATER}"'
    return [("cdh_consul", f"{source!r} {reason}")]


def gossip_mistakes(data: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the mistakes in what the data say about encryption of gossip."""
    if data[OPEN_GOSSIP] is True and data["cdh_gossip_key"]:
        yield OPEN_GOSSIP, "contradicts cdh_gossip_key; remove one of them"


def repository_mistakes(data: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield the mistakes in the keys that a repository needs beside its address."""
    if data["cdh_repository_url"]:
        for name in ("cdh_version", "cdh_repository_key"):
            if not data[name]:
                yield name, "is needed with cdh_repository_url"
        yield from file_mistakes("cdh_repository_key", data["cdh_repository_key"], public=True)


def unknown(name: str) -> str:
    """Return the reason for an unknown key, with the nearest known one."""
    near = difflib.get_close_matches(name.lower(), DEFAULTS, n=1, cutoff=0.5)
    return f"unknown key; did you mean {near[0]}?" if near else f"unknown key; {command()} deploy.keys lists them all"


def file_mistakes(name: str, value: object, *, public: bool) -> list[tuple[str, str]]:
    """Return the fault of a local file that a key names, without its content."""
    path = Path(str(value))
    if not value:
        reason = ""
    elif not path.is_file():
        reason = "no such file"
    elif not os.access(path, os.R_OK):
        reason = "cannot be read"
    elif not path.stat().st_size:
        reason = "is empty"
    elif not public and path.stat().st_mode & (stat.S_IRWXO | stat.S_IWGRP):
        reason = f"other users can read it; run: chmod 0600 {path}"
    else:
        reason = content_fault(KINDS[name], path) if name in SECRETS else ""
    return [(name, f"{path}: {reason}")] if reason else []


def content_fault(kind: str, path: Path) -> str:
    """Return why a host would refuse the content of a token, a key or a certificate; empty if it accepts it."""
    rules = secrets
    try:
        with path.open("rb") as file:
            rules.normalise(kind, file.read(rules.size_limit(kind) + 1))
    except ValueError as error:
        return str(error)
    return ""
