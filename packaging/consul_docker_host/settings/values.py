"""The types of single settings, each with the reason that it reports for an invalid value."""

import ipaddress
import json
import re
import unicodedata
from collections.abc import Callable, Mapping
from functools import partial
from typing import Annotated, Any

from pydantic import AfterValidator, Field, PlainSerializer, StrictInt, StrictStr

from consul_docker_host.settings import metadata
from consul_docker_host.settings.spelling import as_text
lazy from host_program.consul import releases
lazy from host_program.settings import parser, values

LABEL = r"[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?"
METADATA_ADDRESS = "169.254.169.254"
# The reference grammar of the distribution specification: [host[:port]/]path[:tag][@digest].
IMAGE = (
    r"([A-Za-z0-9.-]+(:[0-9]{1,5})?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*"
    r"(:[A-Za-z0-9_][A-Za-z0-9_.-]{0,127})?(@sha256:[0-9a-f]{64})?"
)
JOIN = r"[A-Za-z0-9.-]+(:[0-9]{1,5})?|\[[0-9A-Fa-f:.]+\](:[0-9]{1,5})?|[0-9A-Fa-f:]{1,45}:[0-9A-Fa-f:.]+"
HOST_NAME = r"(?![0-9.]+\Z)[A-Za-z0-9_][A-Za-z0-9_-]*(\.[A-Za-z0-9_-]+)*\.?"
# Go's notation, which Consul reads: 10s, 1.5s, 1m30s. It must not be 0.
DURATION = r"(?=.*[1-9])([0-9]+(\.[0-9]+)?(ms|s|m|h))+"
CONTACT = re.compile(r" *+(?P<name>[^<>]++)<(?P<mail>[A-Za-z0-9._+'=-]+@[A-Za-z0-9.-]+)> *")
SECRET_WORDS = ("secret", "password", "passwd", "token", "api_key", "access_key", "auth_token", "credentials")


def matched(value: str, pattern: str, reason: str) -> str:
    """Return the value if it matches ``pattern`` completely; else raise ValueError with the reason."""
    if not re.fullmatch(pattern, value):
        raise ValueError(f"{value!r} is not {reason}")
    return value


def matching(pattern: str, reason: str) -> AfterValidator:
    """Return a validator that requires the complete value to match ``pattern``."""
    return AfterValidator(lambda value: matched(value, pattern, reason))


def optional(check: Callable[[str], str]) -> Callable[[str], str]:
    """Return the validator with the empty string allowed, which means "not set" in the settings."""

    def checked(value: str) -> str:
        try:
            return value and check(value)
        except ValueError as error:
            raise ValueError(f'{error}; leave it empty ("") for the default') from None

    return checked


def ipv4_address(value: str) -> str:
    """Accept one IPv4 address."""
    try:
        ipaddress.IPv4Address(value)
    except ValueError:
        raise ValueError(f"{value!r} is not an IPv4 address such as 192.0.2.10") from None
    return value


def ipv6_address(value: str) -> str:
    """Accept one IPv6 address, with %INTERFACE where it needs one."""
    try:
        ipaddress.IPv6Address(value)
    except ValueError:
        raise ValueError(f"{value!r} is not an IPv6 address such as 2001:db8::53") from None
    return value


def unicast_address(value: str) -> str:
    """Accept an IPv4 address that an interface can carry."""
    address = ipaddress.IPv4Address(ipv4_address(value))
    if address.is_multicast or address.is_loopback or address.is_unspecified or address.is_reserved:
        raise ValueError(f"{value!r} is not a usable unicast IPv4 address")
    return value


def bind_address(value: str) -> str:
    """Accept the address of a host, or the network in which each host has one."""
    if "/" not in value:
        return unicast_address(value)
    return values.normalise(values.Key("address"), value)


def as_on_host(kind: str, value: str) -> str:
    """Accept a word that matches the host's pattern for a key of this kind."""
    pattern, reason = values.PATTERNS[kind]
    return matched(value, pattern, reason.removeprefix("is not "))


def link_address(value: str) -> str:
    """Accept the host link's address: unicast, and not the cloud's metadata service."""
    address = value.removesuffix("/32")
    if address == METADATA_ADDRESS:
        raise ValueError(f"{value!r} is the cloud's metadata service; use another one, such as 169.254.1.1")
    return unicast_address(address)


def service_address(value: str) -> str:
    """Accept what Consul publishes as the address of a service: an IP address or a host name."""
    if value in {"0.0.0.0", "::"}:  # noqa: S104 - it is refused
        raise ValueError(f"{value!r} is not an address that a client can connect to")
    if ":" in value and not re.fullmatch(r"[^:]+:[0-9]+", value):
        return ipv6_address(value)
    if re.fullmatch(r"[0-9.]+", value):
        return ipv4_address(value)
    return matched(value, HOST_NAME, "an IP address or a host name without a port")


def service_name(value: str) -> str:
    """Accept a name that Consul resolves as NAME.service.consul, and that is a file name."""
    if "." in value:
        raise ValueError(f"{value!r} contains a dot, so DNS would read it as TAG.NAME; use - or _ instead")
    pattern = r"[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?"
    return matched(value, pattern, "a service name; use at most 63 letters, digits, _ and -, with no - at either end")


def exclude_pattern(value: str) -> str:
    """Accept a pattern for some of the paths in an application's directory."""
    remedy = 'write a path within the application\'s directory, such as "data"'
    parts = [part for part in value.split("/") if part not in {"", "."}]
    if not value.strip():
        raise ValueError(f"is empty; {remedy}")
    if value.startswith("/"):
        raise ValueError(f"{value!r} is an absolute path; {remedy}")
    if ".." in parts:
        raise ValueError(f"{value!r} has ..; {remedy}")
    if value.startswith("!"):
        raise ValueError(f"{value!r} begins with !, but exclude has no exceptions; name only what to leave out")
    if not any(part.strip("*") for part in parts) and parts.count("*") < 2:
        raise ValueError(f"{value!r} names the whole directory; {remedy}")
    return value


def variable_value(value: object) -> object:
    """Return a whole number or a boolean as Compose spells it; refuse a float, because 1.10 would equal 1.1."""
    if isinstance(value, float):
        written = as_text(value)
        raise ValueError(f'{written} is a floating-point number; put it in quotes: "{written}"')
    return str(value).lower() if isinstance(value, int) else value


def datacenter(value: str) -> str:
    """Return a datacenter's name in lower case, as Consul does."""
    reason = "a datacenter name; it may contain only letters, digits, - and _, at most 64 of them"
    return matched(value, r"[A-Za-z0-9_-]{1,64}", reason).lower()


def domain(value: str) -> str:
    """Return a DNS domain in lower case and without outer dots; Consul's own default is written "consul."."""
    reason = "a DNS domain such as consul or dc.example; its labels have at most 63 letters, digits and -"
    return matched(value, rf"(?ai)\.?{LABEL}(\.{LABEL})*\.?", reason).lower().strip(".")


def host_file(value: str) -> str:
    """Accept the absolute path of a file on the host, or none."""
    if value.startswith("/") and (wrong := re.search(r"[^A-Za-z0-9._@+/-]", value)):
        raise ValueError(f"{value!r} contains {wrong[0]!r}; use a path of letters, digits and . _ @ + -")
    return matched(value, r"(/[A-Za-z0-9._@+-]+)*", "the absolute path of a file on the host")


def upstream_server(value: str) -> str:
    """Return a DNS server's address in dnsmasq's notation, which has ``#port`` for ``:port``."""
    if value.startswith("/"):
        raise ValueError(f"{value!r} is for one domain; put it into a file of your own in /etc/dnsmasq.d on the host")
    with_colon = re.fullmatch(r"(?:([0-9.]+)|\[(.+)\]):([0-9]+)", value)
    address, mark, port = (with_colon[1] or with_colon[2], "#", with_colon[3]) if with_colon else value.partition("#")
    # A loopback address is allowed: it means a name server on the host itself.
    if ":" in address:
        checked = ipv6_address(address)
    else:
        checked = address if ipv4_address(address).startswith("127.") else unicast_address(address)
    if mark and not (port.isascii() and port.isdigit() and 0 < int(port) < 65536):
        raise ValueError(f"{value!r} must have a port between 1 and 65535")
    return f"{checked}{mark}{port.lstrip('0')}"


def listen_address(value: str) -> str:
    """Accept an address of the host, or "all"."""
    if value.lower() == "all":
        return "all"
    return ipv6_address(value) if ":" in value else ipv4_address(value)


def link_name(value: str) -> str:
    """Accept the name of an interface that no other program uses."""
    if value == "lo" or value.startswith(("docker", "br-", "podman")):
        raise ValueError(f"{value!r} is reserved for Docker, Podman or loopback; use another name, such as dummy0")
    return matched(
        value,
        r"[A-Za-z][A-Za-z0-9_.-]{0,14}",
        "an interface name; it starts with a letter, and has at most 15 letters, digits and . _ -",
    )


def network(value: str) -> str:
    """Accept an IPv4 network in CIDR notation, /8 to /32."""
    try:
        parsed = ipaddress.IPv4Network(value)
    except ValueError as error:
        raise ValueError(f"{value!r} is not an IPv4 network such as 10.1.0.0/16 ({error})") from None
    if parsed.prefixlen < 8 or "/" not in value:
        raise ValueError(f"{value!r} must have a prefix between /8 and /32, such as 10.1.0.0/16")
    return value


def printable(value: str) -> str:
    """Accept one line of printable characters; every template quotes it for the file it goes into."""
    for character in (each for each in value if not each.isprintable()):
        if name := unicodedata.name(character, ""):
            raise ValueError(f"{value!r} contains U+{ord(character):04X} ({name.lower()}); replace or remove it")
        raise ValueError(f"{value!r} contains a line break or a control character")
    return value


def shell_command(value: str) -> str:
    """Accept a command that a host's settings file could hold as well."""
    if not value:
        return value
    is_kept = parser.parse_line(parser.format_line("KEY", value)).value == value
    if not (is_kept and printable(value).isascii() and value == value.strip()):
        raise ValueError(f"{value!r} is not ASCII with plain quotes and no spaces around it; put it into a script")
    return value


def join_address(value: str) -> str:
    """Accept what ``retry_join`` takes: an address, a name, either with a port, or cloud auto-join without secrets."""
    if re.fullmatch(r"[0-9.]+(:[0-9]+)?", value):
        ipv4_address(value.partition(":")[0])
    elif re.fullmatch(r"[0-9A-Fa-f]*:[0-9A-Fa-f:.]*", value) and not re.fullmatch(r"[^:]+:[0-9]+", value):
        ipv6_address(value)
    if not value.startswith("provider="):
        return matched(value, JOIN, "an address, a name or cloud auto-join (provider=...)")
    for key in re.findall(r"(?<![A-Za-z_])([A-Za-z_]++) *=", printable(value)):
        if key != "tag_key" and any(word in key.lower() for word in SECRET_WORDS):
            raise ValueError(f"{key} is a secret; give the host a role (instance profile) instead")
    return matched(value, r"[A-Za-z0-9_=., /:@%+*\[\]-]+", "cloud auto-join without quotes")


def fixed_image(value: str) -> str:
    """Accept an image reference with a fixed version: a digest, or a tag that contains a number."""
    matched(value, IMAGE, "an image reference such as name/consul:1.22.7")
    name, _, digest = value.partition("@")
    tag = name.rpartition("/")[2].partition(":")[2]
    if not digest and not re.search(r"[0-9]", tag):
        raise ValueError(f"{value!r} has no fixed version; add a tag such as :1.22.7, or a digest")
    return value


def consul_version(value: str) -> str:
    """Return a series or a release of Consul that hosts can use, without a leading v; or the empty string."""
    version = value.strip().removeprefix("v").removesuffix(".x")
    if value and not re.fullmatch(r"[1-9][0-9]?(\.(0|[1-9][0-9]?)){1,2}", version):
        raise ValueError(f'{value!r} is neither a series such as "2.0" nor a release such as "2.0.3"')
    if value and not releases.is_usable(releases.series_of(version)):
        known = ", ".join(map(releases.shown, releases.SERIES))
        raise ValueError(f"{value!r} is not a supported Consul; choose one of the series {known}")
    return version


def registrator_option(value: str) -> str:
    """Accept one option of Registrator's command line; refuse those that our own settings set."""
    own = {"ip", "cleanup", "resync", "retry-attempts", "ttl", "ttl-refresh", "deregister", "internal", "tags"}
    name = value.lstrip("-").partition("=")[0]
    if not re.fullmatch(r"--?[A-Za-z][A-Za-z-]*(=[A-Za-z0-9._:/@,+-]*)?", value):
        raise ValueError(f"{value!r} is not an option such as -useIpFromLabel=name")
    if name in own:
        raise ValueError(f"-{name} is set by another key of [registrator]; remove it here")
    return value


def maintainer(value: str) -> str:
    """Accept ``Name <mail@host>``, which deb and rpm require."""
    contact = CONTACT.fullmatch(printable(value))
    if not contact:
        raise ValueError(f"{value!r} is not of the form Name <mail@host>, with one name and one address")
    name = contact["name"].rstrip()
    if wrong := re.search(r"[$`\\]", name):
        raise ValueError(f"{value!r} contains {wrong[0]}, which packaging tools would interpret; remove it")
    if name.count('"') % 2:
        raise ValueError(f'{value!r} has a " without a second one; add that, or remove it')
    return f"{name} <{contact['mail']}>"


def fingerprint(value: str) -> str:
    """Return an OpenPGP fingerprint in upper case and without the spaces that gpg prints."""
    reason = "a key's fingerprint; it has 40 hexadecimal digits, as `gpg --show-keys FILE` prints them"
    return matched(value, r" *([0-9A-Fa-f] *){40}", reason).replace(" ", "").upper()


def json_tables(value: Mapping[str, Any]) -> Mapping[str, Any]:
    """Accept tables that JSON can express: TOML also has dates, times, and numbers that are none."""
    try:
        json.dumps(value, allow_nan=False)
    except TypeError, ValueError:
        raise ValueError("contains a date, a time, inf or nan, which Consul's configuration cannot have") from None
    return value


FurtherKeys = Annotated[Mapping[str, Any], AfterValidator(json_tables)]
Text = Annotated[StrictStr, AfterValidator(printable)]
ShellCommand = Annotated[StrictStr, AfterValidator(shell_command)]
Port = Annotated[StrictInt, Field(ge=1, le=65535)]
LinkName = Annotated[StrictStr, AfterValidator(link_name)]
BridgePattern = Annotated[
    StrictStr,
    matching(
        r"[A-Za-z][A-Za-z0-9_.-]{0,14}\*?", "an interface name of at most 15 characters, with an optional * at its end"
    ),
]
Domain = Annotated[StrictStr, AfterValidator(domain)]
OptionalDomain = Annotated[StrictStr, AfterValidator(lambda value: value and domain(value))]
HostFile = Annotated[StrictStr, AfterValidator(host_file)]
OptionalAddress = Annotated[StrictStr, AfterValidator(optional(bind_address))]
OptionalInterface = Annotated[StrictStr, AfterValidator(optional(partial(as_on_host, "interface")))]
LinkAddress = Annotated[StrictStr, AfterValidator(link_address)]
Upstream = Annotated[StrictStr, AfterValidator(upstream_server)]
Listen = Annotated[StrictStr, AfterValidator(listen_address)]
Network = Annotated[StrictStr, AfterValidator(network)]
JoinAddress = Annotated[StrictStr, AfterValidator(join_address)]
Image = Annotated[StrictStr, matching(IMAGE, "an image reference such as name/registrator:v9.2.0")]
FixedImage = Annotated[StrictStr, AfterValidator(fixed_image)]
ConsulVersion = Annotated[StrictStr, AfterValidator(consul_version)]
Tag = Annotated[
    StrictStr,
    matching(
        r"[A-Za-z0-9][A-Za-z0-9._:/=+-]{0,127}",
        "a tag; it starts with a letter or digit, and has at most 128 of them and . _ : / = + -",
    ),
]
LabelPrefix = Annotated[StrictStr, AfterValidator(partial(as_on_host, "prefixes"))]
RegistratorOption = Annotated[StrictStr, AfterValidator(registrator_option)]
Maintainer = Annotated[StrictStr, AfterValidator(maintainer)]
Version = Annotated[StrictStr, AfterValidator(metadata.version)]
Url = Annotated[StrictStr, AfterValidator(metadata.page_url)]
RepositoryUrl = Annotated[StrictStr, AfterValidator(metadata.repository_url)]
OptionalUrl = Annotated[StrictStr, AfterValidator(lambda value: value and metadata.directory_url(value))]
# A dump of the settings has no signature.
PackageUrl = Annotated[StrictStr, AfterValidator(metadata.package_url), PlainSerializer(metadata.without_query)]
Fingerprint = Annotated[StrictStr, AfterValidator(fingerprint)]
Duration = Annotated[StrictStr, matching(DURATION, "a duration such as 10s or 1m30s")]
