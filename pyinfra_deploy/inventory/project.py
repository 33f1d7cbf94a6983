"""Read what a deploy follows from the project's cdh.toml: package name, datacenter, Consul and applications."""

import functools
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.settings.load import load_values
from consul_docker_host.settings.sources import PROJECT_FILE


@dataclass(frozen=True, slots=True, kw_only=True)
class Project:
    """The settings that the project's package is built with."""

    package_name: str
    datacenter: str
    consul_version: str = ""  # empty also if the agent runs in a container, whose image has the version
    has_agent_container: bool = False
    applications: tuple[str, ...] | None = None  # None without a cdh.toml: the package may have any
    selection: str = ""  # docker.applications
    secret_owners: tuple[tuple[str, int], ...] = ()  # paths on the hosts, each with its user ID
    role: str = "client"
    bootstrap_expect: int = 0
    retry_join: tuple[str, ...] = ()
    manual_choice: str = ""  # the setting that chooses a manually configured cluster, or names a secret for one
    own_token: str = ""  # the setting that names a token, but no other secret of a cluster
    decides_gossip: bool = False  # its settings name a gossip key or a join token, or allow open gossip
    consul_mirror: str = ""
    consul_keys: tuple[str, ...] = ()  # the fingerprints of the keys that may sign Consul's repository


@functools.cache
def read_project(directory: Path | None) -> Project:
    """Return the settings of the project in a directory; the defaults for None, and if it has no cdh.toml."""
    own = [directory / PROJECT_FILE] if directory and (directory / PROJECT_FILE).exists() else []
    settings = load_values(ROOT / "packaging" / "settings.toml", *own)
    consul, is_open = settings.consul, settings.consul.open_gossip == "yes"
    secrets = ("gossip_key_file", "ca_file", "agent_token_file", "dns_token_file", "services_token_file")
    choices = {"open_gossip": is_open, "acl": consul.acl == "allow"} | {name: getattr(consul, name) for name in secrets}
    tokens = {
        "consul.management_token_file": consul.management_token_file,
        "registrator.token_file": settings.registrator.token_file,
    }
    return Project(
        package_name=settings.package.name,
        datacenter=consul.datacenter,
        consul_version=consul.version if consul.run == "package" else "",
        has_agent_container=consul.run == "container",
        applications=tuple(each.name for each in settings.applications) if own else None,
        secret_owners=tuple(pair for each in settings.applications for pair in each.secret_owners.items()),
        selection=" ".join(settings.docker.applications),
        decides_gossip=is_open or any((consul.gossip_key_file, consul.join_token_file, consul.join_token_command)),
        role=consul.role,
        bootstrap_expect=consul.bootstrap_expect,
        retry_join=consul.retry_join,
        manual_choice=next((f"consul.{name}" for name, value in choices.items() if value), ""),
        own_token=next(filter(tokens.get, tokens), ""),
        consul_mirror=settings.cloud_init.consul_mirror.rstrip("/"),
        consul_keys=settings.cloud_init.consul_key_fingerprint,
    )
