"""What the standalone snippets do with each setting, and the settings of a build with a host's keys applied."""

import difflib
import json
import operator
import re
import tomllib
from collections.abc import Iterator, Mapping
from pathlib import Path

from pydantic import ValidationError

from consul_docker_host.core.errors import BuildError
from consul_docker_host.settings.host_fields import host_defaults
from consul_docker_host.settings.host_keys import HostKey, read_host_keys
from consul_docker_host.settings.mistakes import mistake_reason
from consul_docker_host.settings.model import Settings

# Each setting is in exactly one of these three.
HONOURED = frozenset(
    {
        *("package.name", "package.version", "package.depends", "overlay.directory", "overlay.modes", "services"),
        "overlay.replace",
        *("link.interface", "link.address", "docker.dns", "environment.enabled", "guard.enabled", "guard.bridges"),
        *(f"consul.{key}" for key in ("datacenter", "node_name", "role", "bootstrap_expect", "retry_join")),
        *(f"consul.{key}" for key in ("bind_addr", "domain", "alt_domain", "log_level", "local_script_checks")),
        *(f"consul.{key}" for key in ("access", "acl", "gossip_key_file", "ca_file", "cert_file", "key_file")),
        *(f"consul.{key}_token_file" for key in ("agent", "dns", "services")),
        *(f"consul.ports.{key}" for key in ("http", "dns", "serf_lan", "serf_wan", "server")),
        *(f"dns.{key}" for key in ("ttl", "cache_size", "upstreams", "reverse_zones")),
        *(f"registrator.{key}" for key in ("enabled", "image", "resync", "ttl", "ttl_refresh", "deregister")),
        *(f"registrator.{key}" for key in ("internal", "tags", "options", "token_file")),
        *("docker.dns_if_new", "consul.open_gossip"),
        *("consul.extra", "consul.version", "cloud_init.consul_mirror", "cloud_init.consul_key_fingerprint"),
    }
)
# They concern only the packages, their repository or the other snippets. The registrar is always Registrator's image.
IRRELEVANT = frozenset(
    {
        *("package.revision", "package.maintainer", "package.homepage", "consul.image", "registrator.engine"),
        *(f"repository.{key}" for key in ("url", "key_file", "channel", "valid_days")),
        *("package.harmless", "cloud_init.package_url", "cloud_init.install_programs"),
        *("docker.applications", "test.files", "test.needs_network", "test.variables"),
        *(f"image.{key}" for key in ("suite", "base", "format", "architecture", "size", "bios", "mirrors")),
        *(f"image.{key}" for key in ("consul", "files", "scripts", "preload")),
    }
)
# With another value than this one there is no snippet.
ONLY = {"consul.run": "package", "applications": ()} | {
    key: default for key, default in host_defaults().items() if key not in HONOURED | IRRELEVANT
}
# Host keys that choose what a standalone host does not have, each with the values that it can honour.
ONLY_KEYS = {"CONSUL_IMAGE": (), "REGISTRATOR_ENGINE": ("image",), "APPLICATIONS": ("none", "")}
# What makes Consul's own user ask a cloud, apart from retry_join.
USES_CLOUD = re.compile(r'provider=|"(ca_provider|type)": "(aws|azure|gcp)')


def obstacles(settings: Settings) -> Iterator[str]:
    """Yield each setting that a standalone host cannot honour, with its value."""
    for key, only in ONLY.items():
        if (value := operator.attrgetter(key)(settings)) != only:
            setting = "[[applications]]" if key == "applications" else f"{key} = {json.dumps(value)}"
            yield f"{setting} needs the package"
    if "/" in settings.consul.bind_addr:
        yield f"consul.bind_addr = {json.dumps(settings.consul.bind_addr)} needs the package"
    if settings.guard.enabled and USES_CLOUD.search(json.dumps(settings.consul.extra, default=dict)):
        yield "consul.extra lets Consul use the cloud's metadata, which the static firewall keeps it from"


def with_host_keys(settings: Settings, given: Mapping[str, str]) -> Settings:
    """Return the settings with these keys of /etc/default/consul-docker-host in place; a wrong one is a BuildError."""
    keys = {key.name: key for key in read_host_keys()}
    for name, text in given.items():
        if name not in keys:
            near = difflib.get_close_matches(name.upper(), keys, n=1)
            raise BuildError(f"{name} is not a host key", hint=f"did you mean {near[0]}?" if near else "")
        if text not in ONLY_KEYS.get(name, (text,)):
            raise BuildError(f"{name}={text} needs the package", hint="leave it out, or use package.yaml")
        table_name, field = keys[name].setting.split(".")
        table = getattr(settings, table_name)
        try:
            table = table.model_validate({**dict(table), field: _value(keys[name], text)})
        except ValidationError as error:
            raise BuildError(f"{name}={text}: {mistake_reason(error.errors()[0])}") from error
        settings = settings.model_copy(update={table_name: table})
    if len({bool(path) for path in (settings.consul.ca_file, settings.consul.cert_file, settings.consul.key_file)}) > 1:
        raise BuildError("CA_FILE, CERT_FILE and KEY_FILE go together", hint="give all three, or none")
    if "BOOTSTRAP_EXPECT" in given and settings.consul.bootstrap_expect and settings.consul.role != "server":
        raise BuildError(f"BOOTSTRAP_EXPECT={given['BOOTSTRAP_EXPECT']} is for servers", hint="add ROLE=server")
    for fault in settings.faults():
        raise BuildError(f"{fault.key}: {fault.reason}")
    return settings


def _value(key: HostKey, text: str) -> object:
    if key.kind == "count":
        return int(text or 0) if re.fullmatch("[0-9]*", text) else text
    if key.kind == "join":
        # Cloud auto-join contains spaces, so only a ; separates its entries.
        return [part.strip() for part in re.split(";" if "provider=" in text else r"[;,\s]+", text) if part.strip()]
    return text.split() if key.separator else text


def host_lines(settings: Settings, given: Mapping[str, str], defaults: Path) -> str:
    """Return the lines of /etc/default/consul-docker-host by which any build of the package continues this host.

    They have the ``given`` keys and the values that differ from those in the file ``defaults``.
    """
    tables = tomllib.loads(defaults.read_text())
    lines = []
    for key in read_host_keys():
        table, field = key.setting.split(".")
        default = key.separator.join(tables[table][field]) if key.separator else str(tables[table][field])
        value = key.built_in(settings)
        if key.name in given or (value != default and key.kind != "image" and key.name not in ONLY_KEYS):
            lines.append(f"{key.line(value)}\n")
    return "".join(lines)
