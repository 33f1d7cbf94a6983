"""Render the files of a standalone host: the setup as plain files, for a new machine without the package.

packaging/standalone/ has the templates; those that the package has too are read from files/.
"""

import json
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

import jinja2

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import PROJECT, Workspace
from consul_docker_host.package.description import Format
from consul_docker_host.package.plan import Plan, Rendered
from consul_docker_host.package.standalone_settings import host_lines, obstacles, with_host_keys
from consul_docker_host.package.templates import render_template, template_environment, template_variables
from consul_docker_host.settings.model import Settings
lazy from host_program.consul import access, releases
lazy from host_program.dns import options
lazy from host_program.firewall import rules

NAME = "consul-standalone"
LIBRARY = f"usr/lib/{PROJECT}"
UNITS = "etc/systemd/system"
CONTAINER_ENV = f"etc/{PROJECT}/container.env"
# The snippet appends to this file.
ENVIRONMENT = "etc/environment"
BRIDGES = ("docker0", "docker_gwbridge", "br-*")
DEFAULT_ROUTE = '{{ GetDefaultInterfaces | include "type" "IPv4" | limit 1 | attr "address" }}'
AUTO_JOIN = "provider="
# User data is small, so it leaves out these values, which Consul has anyway.
CONSUL_DEFAULTS = (
    ("datacenter", "dc1"),
    ("domain", "consul"),
    ("log_level", "INFO"),
    ("ports", {"http": 8500, "dns": 8600, "serf_lan": 8301, "serf_wan": 8302, "server": 8300}),
)


class UnsupportedError(BuildError):
    """The settings ask for something that a standalone host cannot do."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Standalone:
    """The header of a snippet, its files, and the script that starts the host after the programs are installed."""

    header: str
    files: tuple[Rendered, ...]
    setup: str


def render_standalone(plan: Plan, work: Workspace, family: Format, host_keys: Mapping[str, str]) -> Standalone:
    """Return the host of the plan's settings with ``host_keys`` applied; raise UnsupportedError if there is none."""
    if plan.settings is None:
        raise UnsupportedError(f"{plan.name} is not a package of a Docker host")
    settings = with_host_keys(plan.settings, host_keys)
    if reasons := list(obstacles(settings)):
        raise UnsupportedError("; ".join(reasons), hint="use package.yaml or repository.yaml")
    environment = template_environment(work.files)
    environment.loader = jinja2.FileSystemLoader([work.packaging / "standalone", work.files])
    environment.filters["unit_word"] = unit_word
    variables = template_variables(settings) | _variables(settings)
    variables["family"] = family

    def shared(template: str) -> str:
        lines = render_template(environment, template, variables).splitlines(keepends=True)
        return "".join(line for line in lines if line.strip() and not line.startswith("#"))

    def text(template: str) -> str:
        return shared(template) if "/" in template else render_template(environment, template, variables)

    variables["shared"] = shared
    texts = {path: text(template) for path, template in _templates(settings, prepares=variables["prepares"])}
    # User data is small, so Consul's files have no spaces, and a unit has no continued lines.
    texts |= {path: text.replace(" \\\n ", " ") for path, text in texts.items() if path.endswith(".service")}
    texts |= {path: _compact(text) for path, text in texts.items() if re.fullmatch(rf"etc/{NAME}/.*\.json", path)}
    if lines := host_lines(settings, host_keys, work.packaging / "settings.toml"):
        texts[f"etc/{NAME}/host-keys"] = f"# For the package, if it is installed later. Nothing else reads it.\n{lines}"
    services = {f"etc/consul.d/{service.name}.json" for service in settings.services}
    kept = [
        Rendered(path=each.path, content=(plan.tree / each.path).read_bytes(), mode=each.mode, origin=each.origin)
        for each in plan.entries_for(family)
        if (each.origin and not each.link) or each.path in {*services, CONTAINER_ENV}
    ]
    for file in (each for each in plan.entries_for(family) if each.origin):
        if file.path in texts:
            raise UnsupportedError(f"{file.origin}: /{file.path} is a file of the snippet", hint="rename your file")
    variables["kept"] = [f"/{file.path}" for file in kept]
    files = (*(Rendered(path=path, content=content.encode()) for path, content in texts.items()), *kept)
    return Standalone(header=text("header.j2"), files=files, setup=text("setup.sh.j2"))


def _compact(text: str) -> str:
    document = {key: value for key, value in json.loads(text).items() if (key, value) not in CONSUL_DEFAULTS}
    return json.dumps(document, separators=(",", ":")) + "\n"


def _templates(settings: Settings, *, prepares: bool) -> Iterator[tuple[str, str]]:
    """Yield the path and the template of each file; a template with a directory is the package's."""
    yield f"etc/systemd/network/95-{NAME}.netdev", f"usr/lib/systemd/network/95-{PROJECT}.netdev.j2"
    yield f"etc/systemd/network/0-{NAME}.network", f"usr/lib/systemd/network/0-{PROJECT}.network.j2"
    yield f"etc/NetworkManager/conf.d/{NAME}.conf", f"usr/lib/NetworkManager/conf.d/{PROJECT}.conf.j2"
    yield f"{UNITS}/{NAME}.service", "link.service.j2"
    if settings.guard.enabled:
        yield f"etc/{NAME}/guard.nft", "guard.nft.j2"
    for name in ("agent", "client", *(("extra",) if settings.consul.extra else ())):
        yield f"etc/{NAME}/{name}.json", f"{LIBRARY}/templates/consul.d/{name}.json.j2"
    yield f"etc/{NAME}/host.json", "host.json.j2"
    if prepares:
        yield f"etc/{NAME}/prepare.sh", "prepare.sh.j2"
    yield f"{UNITS}/consul.service.d/50-{NAME}.conf", "consul.conf.j2"
    yield f"etc/dnsmasq.d/{NAME}.conf", "dnsmasq.conf.j2"
    yield f"{UNITS}/dnsmasq.service.d/50-{NAME}.conf", "dnsmasq-unit.conf.j2"
    yield f"etc/systemd/resolved.conf.d/{NAME}.conf", f"usr/lib/systemd/resolved.conf.d/{PROJECT}.conf.j2"
    yield f"{UNITS}/{NAME}-resolver.service", "resolver.service.j2"
    yield f"{UNITS}/{NAME}-resolver.path", "resolver.path.j2"
    if settings.registrator.enabled:
        yield f"{UNITS}/{NAME}-registrator.service", "registrator.service.j2"
    if settings.docker.dns == "daemon":
        yield "etc/docker/daemon.json", "daemon.json.j2"
    if settings.environment.enabled:
        yield ENVIRONMENT, "environment.j2"
        yield f"etc/profile.d/{NAME}.sh", "profile.sh.j2"
        yield f"etc/systemd/system.conf.d/{NAME}.conf", f"usr/lib/systemd/system.conf.d/{PROJECT}.conf.j2"


def _token_files(settings: Settings) -> dict[str, str]:
    """Return the files of the tokens that are set, by their key below acl.tokens."""
    purposes = {
        "agent": settings.consul.agent_token_file,
        "dns": settings.consul.dns_token_file,
        "config_file_service_registration": settings.consul.services_token_file,
    }
    return {purpose: file for purpose, file in purposes.items() if file}


def newer_tokens(settings: Settings) -> dict[str, tuple[tuple[int, int], str]]:
    """Return the tokens whose key an older Consul refuses: the first series that has it, and what is lost before."""
    found = {}
    for purpose in _token_files(settings):
        key = f"acl.tokens.{purpose}"
        if difference := releases.DIFFERENCES.get(key):
            loss = f"Consul before {releases.shown(difference.since)} has no {key}: {difference.without}"
            found[purpose] = (difference.since, loss)
    return found


def _variables(settings: Settings) -> dict[str, Any]:
    consul, registrator = settings.consul, settings.registrator
    tokens = _token_files(settings)
    auto_join = [entry for entry in consul.retry_join if AUTO_JOIN in entry]
    return {
        "tokens": tokens,
        "newer_tokens": newer_tokens(settings),
        "auto_join": auto_join,
        "prepares": bool(tokens or auto_join or consul.gossip_key_file or consul.ca_file),
        "host_settings": dict(_host_settings(settings)),
        "dnsmasq_options": " ".join(f"--{key}={value}" for key, value in options.OPTIONS.items()),
        "bridges": BRIDGES,
        "metadata": {"SERVICES": list(rules.SERVICES), "SERVICES6": list(rules.SERVICES6)},
        "registrator_arguments": [*registrator.flags, *" ".join(registrator.options).split()],
    }


def _host_settings(settings: Settings) -> Iterator[tuple[str, object]]:
    """Yield the keys of Consul that the package renders on the host."""
    consul = settings.consul
    # Without an address Consul finds several private ones, such as docker0's, and exits.
    yield "bind_addr", consul.bind_addr or DEFAULT_ROUTE
    if consul.node_name:
        yield "node_name", consul.node_name
    yield "server", consul.role == "server"
    if consul.role != "server":
        # See RestartKillSignal= in Consul's drop-in.
        yield "skip_leave_on_interrupt", True
    if consul.role == "server" and consul.bootstrap_expect:
        yield "bootstrap_expect", consul.bootstrap_expect
    if servers := [entry for entry in consul.retry_join if AUTO_JOIN not in entry]:
        yield "retry_join", servers
    if consul.ca_file:
        copies = {f"{name}_file": f"/run/{NAME}/{name}.pem" for name in ("ca", "cert", "key")}
        defaults = copies | {"verify_incoming": True, "verify_outgoing": True}
        yield "tls", {"defaults": defaults, "internal_rpc": {"verify_server_hostname": True}}
    if consul.access == "full":
        return
    # The gRPC ports give private keys to whoever asks.
    yield "addresses", {"grpc": "127.0.0.1", "grpc_tls": "127.0.0.1"}
    http = {"block_endpoints": list(access.BLOCKED_UNDER_ACLS if consul.acl == "deny" else access.BLOCKED)}
    # The level "keys" needs the ACLs of a cluster of `init`.
    if consul.access in {"keys", "read"}:
        http["allow_write_http_from"] = ["127.0.0.0/8", "::1/128", f"{settings.link.address}/32"]
    yield "http_config", http


def unit_word(word: str) -> str:
    """Return one argument of a command in a unit, in which none of its characters is syntax (systemd.service(5))."""
    if re.fullmatch(r"[\w.,:/=+-]+", word, re.ASCII):
        return word
    return "\\;" if word == ";" else json.dumps(word, ensure_ascii=False).replace("%", "%%").replace("$", "$$")
