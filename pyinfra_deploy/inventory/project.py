"""Read what a deploy follows from the project's cdh.toml: package name, datacenter, Consul and applications."""

import functools
import re
import tomllib
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.invocation import command
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.settings.secret_owners import owned_path, user_id

FILE = "cdh.toml"
# Any of these settings in [consul] describes a manually configured cluster.
_OF_MANUAL_CLUSTER = ("retry_join", "bootstrap_expect", "gossip_key_file", "ca_file")


class ProjectError(ValueError):
    """cdh.toml cannot be read."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Project:
    """The settings that the project's package is built with."""

    package_name: str
    datacenter: str
    consul_version: str = ""  # empty also if the agent runs in a container, whose image has the version
    applications: tuple[str, ...] | None = None  # None without a cdh.toml: the package may have any
    selection: str = ""  # docker.applications
    secret_owners: tuple[tuple[str, int], ...] = ()  # paths on the hosts, each with its user ID
    describes_cluster: bool = False  # its settings configure a cluster manually
    decides_gossip: bool = False  # its settings name a gossip key or a join token, or allow open gossip
    consul_mirror: str = ""
    consul_keys: tuple[str, ...] = ()  # the fingerprints of the keys that may sign Consul's repository


@functools.cache
def read_project(directory: Path | None) -> Project:
    """Return the settings of the project in a directory; the defaults for None, and if it has no cdh.toml."""
    tables = tomllib.loads((ROOT / "packaging" / "settings.toml").read_text())
    package, consul, docker, applications = tables["package"], tables["consul"], tables["docker"], None
    cloud_init = tables["cloud_init"]
    owners: dict[str, int] = {}
    if directory and (path := directory / FILE).exists():
        try:
            own = tomllib.loads(path.read_text(encoding="utf-8-sig"), parse_float=str)
            package, consul = {**package, **own.get("package", {})}, {**consul, **own.get("consul", {})}
            docker = {**docker, **own.get("docker", {})}
            # The default is an empty list too, but a user's own one selects no application.
            if dict(own.get("docker", {})).get("applications") == []:
                docker["applications"] = ["none"]
            cloud_init = {**cloud_init, **own.get("cloud_init", {})}
            applications = tuple(str(each["name"]) for each in own.get("applications", ()))
            for each in own.get("applications", ()):
                owners |= {owned_path(key): user_id(user) for key, user in dict(each.get("secret_owners", {})).items()}
        except (OSError, ValueError, TypeError, KeyError, RecursionError) as error:
            raise ProjectError(f"{path}: {error}; {command()} build explains the mistake") from None
    version = str(consul["version"]).strip().removeprefix("v").removesuffix(".x")
    if not re.fullmatch(r"([0-9]+(\.[0-9]+){1,2})?", version):
        reason = f'{consul["version"]!r} is neither a series such as "2.0" nor a release such as "2.0.3"'
        raise ProjectError(f"{FILE}: consul.version: {reason}")
    selection = docker["applications"]
    is_open = str(consul["open_gossip"]).lower() == "yes"
    return Project(
        package_name=str(package["name"]),
        datacenter=str(consul["datacenter"]),
        consul_version=version if str(consul["run"]).lower() == "package" else "",
        applications=applications,
        secret_owners=tuple(owners.items()),
        selection=" ".join(map(str, selection)) if isinstance(selection, list) else str(selection),
        decides_gossip=is_open or any(map(consul.get, ("gossip_key_file", "join_token_file", "join_token_command"))),
        describes_cluster=is_open or any(map(consul.get, _OF_MANUAL_CLUSTER)) or str(consul["acl"]).lower() != "off",
        consul_mirror=str(cloud_init["consul_mirror"]).partition("#")[0].rstrip("/"),
        consul_keys=_fingerprints(cloud_init["consul_key_fingerprint"]),
    )


def _fingerprints(value: object) -> tuple[str, ...]:
    """Return one fingerprint or a list of them, without the spaces that gpg prints."""
    given = value if isinstance(value, list) else str(value).split(",")
    return tuple(str(each).replace(" ", "").upper() for each in given)
