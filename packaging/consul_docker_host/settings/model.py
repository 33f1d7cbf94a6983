"""The settings' model: closed and frozen, with one class for each table of settings.toml.

The defaults are those of settings.toml. A field has one of its own only if the files of earlier releases lack its key.
"""

import re
from collections.abc import Iterator, Mapping
from ipaddress import IPv4Network
from typing import Annotated, Literal, NamedTuple, get_args

from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    StrictBool,
    StrictInt,
    ValidationInfo,
    field_validator,
)

from consul_docker_host.core.versions import is_within
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.settings import join_tokens, own_package
from consul_docker_host.settings import values as v
from consul_docker_host.settings.host_fields import defaults, with_host_fields
from consul_docker_host.settings.secret_owners import owned_path, user_id
from consul_docker_host.settings.spelling import as_text, as_type
from consul_docker_host.settings.translations import NEVER, decided_keys
lazy from host_program.consul import releases

# The words that select every application, or none of them.
SELECTIONS = ("all", "none")
ApplicationName = Annotated[
    str, v.matching(r"[a-z0-9][a-z0-9_-]*", "the name of a Compose project; use lower-case letters, digits, - and _")
]
VariableName = Annotated[
    str, v.matching(r"[A-Za-z_][A-Za-z0-9_]*", "the name of a variable; use letters, digits and _")
]


class Fault(NamedTuple):
    """A broken rule between keys of a table: the key to show it at, the reason, the other keys that it compares.

    Keys are relative to the table and may be dotted; an empty key means the table itself.
    """

    key: str
    reason: str
    others: tuple[str, ...] = ()


class Table(BaseModel):
    """A table of the settings: closed (an unknown key is a mistake) and frozen."""

    model_config = ConfigDict(extra="forbid", frozen=True, defer_build=True)

    def faults(self) -> Iterator[Fault]:
        """Yield each broken rule between several keys of this table; validation checks only single values."""
        yield from ()

    @field_validator("*", mode="before")
    @classmethod
    def _spelling(cls, value: object, info: ValidationInfo) -> object:
        annotation = cls.model_fields[str(info.field_name)].annotation
        # A table reports its own keys. This precedes every other rule, because their messages show the value.
        kinds = (annotation, *get_args(annotation))
        is_table = isinstance(value, Mapping | list) and any(type(kind) is type(Table) for kind in kinds)
        if not is_table and join_tokens.TOKEN.search(repr(value)):
            raise ValueError(join_tokens.REFUSAL)
        return as_type(annotation, value)


class Package(Table):
    """The metadata of deb and rpm."""

    name: own_package.Name = PROJECT
    version: v.Version
    revision: Annotated[str, v.matching(r"[0-9][A-Za-z0-9]*([.+~][A-Za-z0-9]+)*", "a revision such as 1 or 2.el9")]
    maintainer: v.Maintainer
    homepage: v.Url
    depends: own_package.Depends = ()
    harmless: tuple[v.Text, ...] = ()


class Overlay(Table):
    """The user's own files in the package."""

    directory: v.Text
    modes: own_package.Modes
    replace: tuple[v.Text, ...] = ()


class Link(Table):
    """The interface and the address that every host has."""

    interface: v.LinkName
    address: v.LinkAddress

    @property
    def mac(self) -> str:
        """The MAC address by which systemd-networkd recognises our link: a local one, derived from the IP address."""
        return "02:00:" + ":".join(f"{int(part):02x}" for part in str(self.address).split("."))


class Ports(Table):
    """Consul's own ports."""

    http: v.Port
    dns: v.Port
    serf_lan: v.Port
    serf_wan: v.Port
    server: v.Port

    def faults(self) -> Iterator[Fault]:
        """Yield ports that are used twice."""
        users = {53: "dnsmasq"}
        for name, port in self:
            if port in users:
                user = users[port]
                yield Fault(name, f"port {port} is already used by {user}", (user,) if port != 53 else ())
            users[port] = name


@with_host_fields
class Consul(Table):
    """The agent's configuration."""

    run: Literal["package", "container"]
    version: v.ConsulVersion = ""
    image: v.FixedImage
    datacenter: Annotated[str, AfterValidator(v.datacenter)]
    node_name: Annotated[
        str,
        v.matching(
            r"([A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?)?", "a host name without dots; use letters, digits and -"
        ),
    ]
    role: Literal["client", "server"]
    bootstrap_expect: Literal[0, 1, 3, 5, 7]
    retry_join: tuple[v.JoinAddress, ...]
    bind_addr: v.OptionalAddress
    bind_interface: v.OptionalInterface = ""
    domain: v.Domain
    alt_domain: v.OptionalDomain
    log_level: Literal["TRACE", "DEBUG", "INFO", "WARN", "ERROR"]
    access: Literal["", "full", "open", "keys", "read", "dns"]
    local_script_checks: StrictBool
    gossip_key_file: v.HostFile
    open_gossip: Literal["yes", "no"] = "no"
    ca_file: v.HostFile
    cert_file: v.HostFile
    key_file: v.HostFile
    acl: Literal["off", "allow", "deny"]
    agent_token_file: v.HostFile
    dns_token_file: v.HostFile
    services_token_file: v.HostFile
    management_token_file: v.HostFile = ""
    join_token_file: v.HostFile = ""
    join_token_command: v.ShellCommand = ""
    ports: Ports
    extra: v.FurtherKeys

    @property
    def unit(self) -> str:
        """The systemd unit of the agent."""
        return "consul.service" if self.run == "package" else "consul-docker-host-agent.service"

    @property
    def is_closed(self) -> bool:
        """Whether the agent admits nobody until its host gets a gossip key."""
        return not self.gossip_key_file and self.open_gossip == "no"

    def faults(self) -> Iterator[Fault]:
        """Yield keys that contradict each other."""
        tls = {"ca_file": self.ca_file, "cert_file": self.cert_file, "key_file": self.key_file}
        missing = [name for name, value in tls.items() if not value]
        if 0 < len(missing) < len(tls):
            reason = "is empty; set all of ca_file, cert_file and key_file for TLS, or none of them"
            yield Fault(missing[0], reason, tuple(tls))
        if self.role == "server" and self.bootstrap_expect == 0:
            reason = 'is 0; with role = "server" set it to the number of servers in the cluster: 1, 3, 5 or 7'
            yield Fault("bootstrap_expect", reason, ("role",))
        if self.role == "client" and self.bootstrap_expect:
            reason = f'is {self.bootstrap_expect} with role = "client"; set it to 0, or role to "server"'
            yield Fault("bootstrap_expect", reason, ("role",))
        has_cluster = self.role == "server" or self.retry_join
        if has_cluster and self.is_closed and not (self.join_token_file or self.join_token_command):
            reason = (
                "needs a gossip key; set gossip_key_file to the path of the key on the hosts,"
                ' or open_gossip = "yes", which lets anybody join who reaches a host'
            )
            others = ("gossip_key_file", "open_gossip", *join_tokens.SOURCES)
            yield Fault("role" if self.role == "server" else "retry_join", reason, others)
        if self.alt_domain and self.alt_domain == self.domain:
            yield Fault("alt_domain", f"{self.alt_domain!r} is the same as domain; leave it empty", ("domain",))
        for name, remedy in decided_keys(self.extra):
            yield Fault(f"extra.{name}", remedy if name in NEVER else f"is decided by this package; {remedy}")
        for name, source in join_tokens.find_conflicts(dict(self)):
            yield Fault(name, f"cannot be combined with {source}, whose token decides it; remove one", (source,))
        for name in ("agent_token_file", "dns_token_file", "services_token_file"):
            if getattr(self, name) and self.acl == "off":
                yield Fault(name, 'is set with acl = "off"; set acl to "allow" or "deny", or remove it', ("acl",))
        yield from self._other_image()

    def _other_image(self) -> Iterator[Fault]:
        """Yield a fault if the agent's image has another Consul than ``version``.

        The image does not follow by itself, because its digest would be lost.
        """
        tag = re.fullmatch(r"(.*):v?([0-9]+(?:\.[0-9]+)+)[^:/]*", self.image.partition("@")[0])
        if self.run != "container" or not self.version or not tag or is_within(tag[2], self.version):
            return
        series = releases.series_of(tag[2])
        # A company's own image may have a version of its own.
        if tag[1].endswith("hashicorp/consul") or releases.is_usable(series):
            release = self.version if self.version.count(".") > 1 else f"{self.version}.PATCH"
            remedy = f'set image = "{tag[1]}:{release}@sha256:DIGEST", or version = "{tag[2]}"'
            reason = f'has Consul {tag[2]}, but version is "{self.version}"; {remedy}'
            yield Fault("image", reason, ("version", "run"))


@with_host_fields
class Dns(Table):
    """The resolver in front of Consul."""

    ttl: Annotated[StrictInt, Field(ge=0, le=2)]  # an answer may be at most 2 s old
    cache_size: Annotated[StrictInt, Field(ge=0, le=1_000_000)]
    upstreams: tuple[v.Upstream, ...]
    listen: tuple[v.Listen, ...]
    reverse_zones: tuple[v.Network, ...]

    @property
    def reverse_domains(self) -> tuple[str, ...]:
        """The zones below in-addr.arpa for ``reverse_zones``, each split at the next octet, without repeats."""
        domains: dict[str, None] = {}
        for zone in map(IPv4Network, self.reverse_zones):
            octets = -(-zone.prefixlen // 8)
            for part in zone.subnets(new_prefix=octets * 8):
                labels = str(part.network_address).split(".")[:octets]
                domains[".".join(reversed(labels)) + ".in-addr.arpa"] = None
        return tuple(domains)


@with_host_fields
class Docker(Table):
    """How containers find the resolver, and which applications run."""

    dns: Literal["per-container", "daemon"]
    dns_if_new: StrictBool = True
    applications: tuple[ApplicationName, ...] = ()

    def faults(self) -> Iterator[Fault]:
        """Yield a selection that contradicts itself."""
        if len(set(self.applications)) > 1 and set(SELECTIONS).intersection(self.applications):
            yield Fault("applications", 'has "all" or "none" beside other words; write one of them, or only names')


@with_host_fields
class Registrator(Table):
    """The container that registers other containers in Consul."""

    enabled: StrictBool
    engine: Literal["image", "native"]
    image: v.Image
    resync: Annotated[StrictInt, Field(ge=1, le=86_400)]
    ttl: Annotated[StrictInt, Field(ge=0, le=86_400)]
    ttl_refresh: Annotated[StrictInt, Field(ge=0, le=86_400)]
    deregister: Literal["always", "on-success"]
    internal: StrictBool
    tags: tuple[v.Tag, ...]
    options: tuple[v.RegistratorOption, ...]
    token_file: v.HostFile
    tag_labels: tuple[v.LabelPrefix, ...] = ()
    drain_seconds: Annotated[StrictInt, Field(ge=0, le=99)] = 5

    @property
    def flags(self) -> tuple[str, ...]:
        """The options of the command that these settings stand for."""
        refresh = ("-ttl", str(self.ttl), "-ttl-refresh", str(self.ttl_refresh)) if self.ttl else ()
        internal = ("-internal",) if self.internal else ()
        tags = ("-tags", ",".join(self.tags)) if self.tags else ()
        fixed = ("-cleanup", "-resync", str(self.resync), "-retry-attempts", "-1", "-deregister", self.deregister)
        return (*fixed, *refresh, *internal, *tags)

    def faults(self) -> Iterator[Fault]:
        """Yield keys that contradict each other."""
        if bool(self.ttl) != bool(self.ttl_refresh):
            reason = f"is {self.ttl_refresh} with ttl = {self.ttl}; set both or neither"
            yield Fault("ttl_refresh", reason, ("ttl",))
        elif self.ttl and self.ttl_refresh >= self.ttl:
            reason = f"{self.ttl_refresh} must be less than ttl ({self.ttl}), or services expire before each refresh"
            yield Fault("ttl_refresh", reason, ("ttl",))


class Environment(Table):
    """The variables for shells and services."""

    enabled: StrictBool


@with_host_fields
@with_host_fields
class Guard(Table):
    """The firewall rules that protect the address."""

    enabled: StrictBool
    bridges: tuple[v.BridgePattern, ...]


@with_host_fields
class Backup(Table):
    """The backups that a server makes by a timer."""


@with_host_fields
class Metrics(Table):
    """The metrics that a timer writes."""


class Repository(Table):
    """The repository that serves the packages."""

    url: v.RepositoryUrl
    key_file: v.Text
    channel: Literal["stable", "testing"]
    valid_days: Annotated[StrictInt, Field(ge=0, le=3650)]


class CloudInit(Table):
    """What the cloud-init snippets and install.sh install, and from where."""

    package_url: v.PackageUrl
    install_programs: StrictBool = False
    consul_mirror: v.OptionalUrl = ""
    consul_key_fingerprint: Annotated[tuple[v.Fingerprint, ...], Field(min_length=1)] = tuple(
        defaults()["cloud_init"]["consul_key_fingerprint"]
    )


class Check(Table):
    """One health check of a host service; exactly one of http, tcp, ttl and args."""

    name: v.Text = ""
    # Printable ASCII without quotes and backslash.
    http: Annotated[
        str,
        v.matching(
            r"(https?://[!#-&(-\[\]-~]+)?", "an http or https address; write spaces, quotes and non-ASCII as %XX"
        ),
    ] = ""
    tcp: Annotated[str, v.matching(r"(([A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\]):[0-9]{1,5})?", "host:port")] = ""
    ttl: Annotated[str, v.matching(f"({v.DURATION})?", "a duration such as 10s or 1m30s")] = ""
    args: tuple[v.Text, ...] = ()
    interval: v.Duration = "10s"
    timeout: v.Duration = "5s"

    def faults(self) -> Iterator[Fault]:
        """Yield a fault unless the check has exactly one kind."""
        kinds = [name for name in ("http", "tcp", "ttl", "args") if getattr(self, name)]
        if not kinds:
            yield Fault("", "must have one of http, tcp, ttl and args")
        for name in kinds[1:]:
            yield Fault(name, f"cannot be combined with {kinds[0]}; write a check for each", (kinds[0],))


class Service(Table):
    """A service of the host itself, published from /etc/consul.d/NAME.json."""

    name: Annotated[str, AfterValidator(v.service_name)]
    port: Annotated[StrictInt, Field(ge=0, le=65535)] = 0
    address: Annotated[str, AfterValidator(v.optional(v.service_address))] = ""
    tags: tuple[v.Text, ...] = ()
    meta: Mapping[
        Annotated[str, v.matching(r"[A-Za-z0-9_-]{1,128}", "a key; it may contain only letters, digits, - and _")],
        Annotated[v.Text, BeforeValidator(as_text)],
    ] = {}
    checks: tuple[Check, ...] = ()

    @field_validator("name")
    @classmethod
    def _not_ours(cls, value: str) -> str:
        if value == "consul":
            raise ValueError(f"{value!r} is reserved: /etc/consul.d/{value}.json belongs to the agent")
        return value


class Application(Table):
    """A Compose project that the package carries."""

    name: ApplicationName
    directory: v.Text
    images: tuple[v.Text, ...] = ()
    exclude: tuple[Annotated[v.Text, AfterValidator(v.exclude_pattern)], ...] = ()
    generated: tuple[v.Text, ...] = ()
    data_per_host: StrictBool = False
    variables: Mapping[VariableName, Annotated[v.Text, BeforeValidator(v.variable_value)]] = {}
    secret_owners: Mapping[Annotated[str, AfterValidator(owned_path)], Annotated[int, BeforeValidator(user_id)]] = {}

    @field_validator("name")
    @classmethod
    def _not_a_selection(cls, value: str) -> str:
        if value in SELECTIONS:
            raise ValueError(f"{value!r} is reserved for the host setting APPLICATIONS; choose another name")
        return value


class Trial(Table):
    """What `cdh test` and the boot test of an image need to know about applications and units."""

    needs_network: tuple[v.Text, ...] = ()
    variables: Mapping[VariableName, Annotated[v.Text, BeforeValidator(as_text)]] = {}
    files: Mapping[Annotated[str, v.matching(r"(/[^/]+)+", "the absolute path of a file on the hosts")], v.Text] = {}


class Image(Table):
    """The disk image; the flags of `cdh image` override these keys."""

    suite: v.Text = ""
    base: v.Text = ""
    format: Literal["qcow2", "raw", "vhd", "gce", "tar"] = "qcow2"
    architecture: v.Text = ""
    size: v.Text = ""
    bios: StrictBool = False
    mirrors: tuple[v.Text, ...] = ()
    consul: v.Text = ""
    files: tuple[v.Text, ...] = ()
    scripts: tuple[v.Text, ...] = ()
    preload: tuple[v.Text, ...] = ()

    def faults(self) -> Iterator[Fault]:
        """Yield the keys for a new system, if an existing one is named."""
        for key in ("suite", "mirrors", "bios"):
            if self.base and getattr(self, key):
                yield Fault(
                    key, "cannot be combined with base, which already provides the system; remove one", ("base",)
                )


class Settings(Table):
    """All settings of one build."""

    package: Package
    overlay: Overlay = Overlay(directory="", modes={})
    link: Link
    consul: Consul
    dns: Dns
    docker: Docker
    registrator: Registrator
    environment: Environment
    guard: Guard
    backup: Backup = Backup()
    metrics: Metrics = Metrics()
    repository: Repository
    cloud_init: CloudInit
    image: Image = Image()
    test: Trial = Trial()
    services: tuple[Service, ...] = ()
    applications: tuple[Application, ...] = ()

    @property
    def application_images(self) -> tuple[str, ...]:
        """The image files of all applications and of image.preload, relative to the project and without repeats."""
        names = (name for application in self.applications for name in application.images)
        return tuple(dict.fromkeys((*names, *self.image.preload)))

    def faults(self) -> Iterator[Fault]:
        """Yield broken rules between tables, and between services."""
        yield from self._loops()
        yield from self._application_names()
        yield from self._secret_owners()
        first: dict[str, int] = {}
        for index, service in enumerate(self.services):
            if service.name in first:
                earlier = first[service.name]
                reason = f"{service.name!r} is already the name of service {earlier + 1}"
                yield Fault(f"services.{index}.name", reason, (f"services.{earlier}.name",))
            first.setdefault(service.name, index)
            for number, check in enumerate(service.checks):
                if check.args and not self.consul.local_script_checks:
                    reason = f"{service.name!r} has a check with args; set consul.local_script_checks = true"
                    yield Fault(f"services.{index}.checks.{number}.args", reason, ("consul.local_script_checks",))

    def _application_names(self) -> Iterator[Fault]:
        """Yield names that two applications have, and selected ones that none has."""
        names = [application.name for application in self.applications]
        for index, name in enumerate(names):
            if (earlier := names.index(name)) < index:
                reason = f"{name!r} is already the name of application {earlier + 1}"
                yield Fault(f"applications.{index}.name", reason, (f"applications.{earlier}.name",))
        for name in self.docker.applications:
            if name not in (*names, *SELECTIONS):
                reason = f"{name!r} is not the name of an application; use {', '.join((*names, 'all'))} or none"
                yield Fault("docker.applications", reason, tuple(f"applications.{n}.name" for n in range(len(names))))

    def _secret_owners(self) -> Iterator[Fault]:
        """Yield the files to which two applications give different owners."""
        first: dict[str, tuple[int, int]] = {}
        for index, application in enumerate(self.applications):
            for path, owner in application.secret_owners.items():
                earlier, other = first.setdefault(path, (index, owner))
                if other != owner:
                    reason = f"application {earlier + 1} gives {path} to user {other}; use another path for {owner}"
                    others = (f"applications.{earlier}.secret_owners",)
                    yield Fault(f"applications.{index}.secret_owners", reason, others)

    def _loops(self) -> Iterator[Fault]:
        """Yield the upstream servers that would ask dnsmasq again, which the host refuses as well.

        127.0.0.1 is allowed, because another name server may have that address on the hosts.
        """
        remedy = "name the servers of your network"
        for index, server in enumerate(self.dns.upstreams):
            address = server.removesuffix("#53")
            if address in {"127.0.0.53", "127.0.0.54"}:
                yield Fault(f"dns.upstreams.{index}", f"{server!r} is systemd-resolved, which asks dnsmasq; {remedy}")
            elif address in {self.link.address, "::"}:
                yield Fault(f"dns.upstreams.{index}", f"{server!r} is dnsmasq itself; {remedy}", ("link.address",))
