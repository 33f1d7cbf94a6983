"""Read a container's variables and labels SERVICE_*: which port a key is for, and which variables stay private."""

from __future__ import annotations

import binascii
import re
from collections.abc import Iterable
from typing import Any

from host_program.containers.registrar.checks import KEYS as CHECK_KEYS
from host_program.containers.registrar.checks import full_name

PREFIX = "SERVICE_"
# Keys with a meaning of their own. Many applications have other variables SERVICE_* that are not meant for a registrar.
KNOWN = {"also", "enable_tag_override", "id", "ignore", "name", "network", "ports", "tags", *CHECK_KEYS}
EXPLICIT = "meta_"
# A key for one port or a range of ports, and maybe for one protocol.
SCOPED = re.compile(r"([0-9]{1,9})(?:-([0-9]{1,9}))?_(?:(tcp|udp)_)?(.+)", re.DOTALL)
SECRET_NAME = re.compile(
    r"passw|passphrase|secret|token|credential|private|authorization|bearer|jwt|base64|signature|cookie|webhook"
    r"|(keys?|pass|pwd|auth|salt)(?![a-z])|(?<![a-z])(creds?|dsn|hex|otp|pat|pin|psk|pw|sas|seed)(?![a-z])",
    re.IGNORECASE,
)
SECRET_VALUE = re.compile(
    # A URL with a password or a key, a connection string with one, a private key, a JSON Web Token.
    r"://[^/\s:@]*:[^/\s]+@|://[0-9a-f]{32}@|hooks\.slack\.com/|(?i:password|pwd|AccountKey)=|PRIVATE KEY|^eyJ[\w-]+\."
    # A token in a query or a header, and the hash of a password.
    r"|[?&](?i:\w*token|api_?key|sig|secret)=|^(Bearer|Basic) [\w+/=.-]{12,}|^\$(2[aby]|6|argon2\w*)\$"
    # The prefixes by which providers mark their keys.
    r"|\b([sr]k_(live|test)_|whsec_|sk-|gh[pousr]_|github_pat_|glpat-|xox[a-z]-|hv[sb]\.|hf_|npm_|pypi-|dckr_pat_"
    r"|SG\.|AIza|ya29\.|AGE-SECRET-KEY-)[\w.-]{16}|\b(AKIA|ASIA)[A-Z0-9]{16}\b"
    # Within a text, a token or a hash needs more of its form, so that "uses Bearer authentication" is none.
    r"|(?<![\w-])eyJ[\w-]{8,}\.[\w-]*\.|\$2[aby]\$\d\d\$|\$(6|apr1|argon2\w*)\$[\w./=]+\$"
    r"|\b(?i:bearer) (?=[\w+/=.-]*([0-9]|[a-z][A-Z]))[\w+/=.-]{12}"
    # A header, a field or an option whose name says what its value is.
    r"|(?i:authorization\W{1,8}(bearer|token|apikey) (?!auth|token)[\w+/=.-]{8})"
    r"|(?i:(token|api[_-]?key|secret|password)[\"']?[:=][ \"'\[]{0,4}(?=[a-z]*[0-9])(?=[0-9]*[a-z])[a-z0-9]{8})"
    r"|(?i:password)\": ?\"[^\"]|\bcurl\b.{0,200} (-u|--user) ?[\"']?[\w.@-]+:[^\s$]"
)
_BASIC = re.compile(r"\b(?i:basic) +((?:[A-Za-z0-9+/]{4})+(?:[A-Za-z0-9+/]{2,3})?)")
_LOGIN = re.compile(rb"[!-9;-~]{2,}:[^\x00-\x1f]*|:[!-~]{8,}")
OF_CHECK = re.compile("check(?!out|sum|point)")
# These are surely keys of a health check, which SERVICE_SPELL_CHECK and SERVICE_CHECKER_URL are not.
_OF_HEALTH_CHECK = re.compile(
    r"(^|health|https?|tcp|grpc|ttl|liveness|readiness)[_-]?checks?(?![a-z])|check[_-]?(header|body|http)"
)
# A value of this length is too long for metadata, so the rest of it need not be searched.
SEARCHED = 2048
NOT_PUBLISHED = "a variable is not metadata; to publish it, use a label or SERVICE_META_*"
IMAGE_ID = re.compile("[0-9a-f]{12,64}")
NAMES_PER_LINE = 4
NAMES_LIMIT = 40


def read_labels(container: dict[str, Any]) -> dict[str, str]:
    """Return the container's labels."""
    labels = (container.get("Config") or {}).get("Labels") or {}
    return {str(name): str(value) for name, value in labels.items()}


def _read_variables(container: dict[str, Any]) -> dict[str, str]:
    """Return the container's environment variables."""
    lines = (str(line).partition("=") for line in (container.get("Config") or {}).get("Env") or ())
    return {name: value for name, sign, value in lines if sign}


def name_of(container: dict[str, Any]) -> str:
    """Return the container's name."""
    return str(container.get("Name") or "").lstrip("/")


def started_at(container: dict[str, Any]) -> str:
    """Return when the container's present run began, as Docker writes it."""
    return str((container.get("State") or {}).get("StartedAt") or "")


def image_name(container: dict[str, Any]) -> str:
    """Return the last part of the image's name; empty if the image was given by its ID."""
    image = str((container.get("Config") or {}).get("Image") or "")
    name = image.partition("@")[0].rpartition("/")[2].partition(":")[0]
    return "" if image.startswith("sha256:") or IMAGE_ID.fullmatch(name) else name


def _keyed(pairs: dict[str, str]) -> dict[str, str]:
    return {name[len(PREFIX) :].lower(): value for name, value in pairs.items() if name.startswith(PREFIX)}


def read_settings(container: dict[str, Any]) -> dict[str, str]:
    """Return the variables and labels SERVICE_*, by their keys in lower case; even an empty label overrides."""
    return {**_keyed(_read_variables(container)), **_keyed(read_labels(container))}


def bare(key: str) -> str:
    """Return a key without its port and protocol."""
    match = SCOPED.fullmatch(key)
    return match[4] if match else key


def is_secret(name: str, value: str) -> bool:
    """Return whether an environment variable looks like a secret."""
    return bool(SECRET_NAME.search(name) or SECRET_VALUE.search(value) or _has_login(value))


def _has_login(value: str) -> bool:
    """Return whether the word "Basic" is followed by USER:PASSWORD in base64."""
    return any(_LOGIN.fullmatch(binascii.a2b_base64(f"{each}==")) for each in _BASIC.findall(value))


def is_private(key: str, value: str) -> bool:
    """Return whether a key of a health check must not become metadata, whether it is a variable or a label."""
    return is_secret("", value[:SEARCHED]) if bare(key) in CHECK_KEYS else _is_unknown_check(key)


def _is_unknown_check(key: str) -> bool:
    return _is_unknown(key) and _OF_HEALTH_CHECK.search(bare(key)) is not None


def read_public(container: dict[str, Any]) -> dict[str, str]:
    """Return the settings that may become metadata: the labels, and the variables SERVICE_META_*."""
    variables = _keyed(_read_variables(container))
    explicit = {key: value for key, value in variables.items() if bare(key).startswith(EXPLICIT)}
    return {**explicit, **_keyed(read_labels(container))}


def withhold(settings: dict[str, str], public: dict[str, str]) -> tuple[dict[str, str], list[str]]:
    """Return the settings without those that have no meaning and are not ``public``, and lines with their names."""
    withheld = {key for key in settings if key not in public and _is_unknown(key) and not _is_unknown_check(key)}
    names = [full_name(key) for key in sorted(withheld) if settings[key]]
    if len(names) > NAMES_LIMIT:
        names[NAMES_LIMIT:] = [f"and {len(names) - NAMES_LIMIT} more"]
    groups = (", ".join(names[at : at + NAMES_PER_LINE]) for at in range(0, len(names), NAMES_PER_LINE))
    lines = [f"left out {group}: {NOT_PUBLISHED}" for group in groups]
    return {key: value for key, value in settings.items() if key not in withheld}, lines


def _is_unknown(key: str) -> bool:
    return bare(key) not in KNOWN and not bare(key).startswith(EXPLICIT)


def unknown_checks(settings: dict[str, str]) -> list[str]:
    """Return a line for each key that seems to be meant for a check; the service would pass without one."""
    keys = [key for key, value in settings.items() if value and _is_unknown(key) and OF_CHECK.search(key)]
    effects = {full_name(key): "no check and no metadata" if _is_unknown_check(key) else "no check" for key in keys}
    return [
        f"{name} is not a known key, and adds {effect}; see man consul-docker-host-labels"
        for name, effect in effects.items()
    ]


def _is_for(match: re.Match[str], port: int, protocol: str) -> bool:
    return int(match[1]) <= port <= int(match[2] or match[1]) and match[3] in {None, protocol}


def for_port(settings: dict[str, str], port: int, protocol: str) -> tuple[dict[str, str], dict[str, str]]:
    """Return the settings for every port, and those for this one.

    A narrower range overrides a wider one, and SERVICE_80_TCP_NAME overrides SERVICE_80_NAME.
    """
    matches = {key: SCOPED.fullmatch(key) for key in settings}
    common = {key: settings[key] for key, match in matches.items() if not match and not key.isdigit()}
    own = [match for match in matches.values() if match and _is_for(match, port, protocol)]
    own.sort(key=lambda match: (int(match[1]) - int(match[2] or match[1]), bool(match[3])))
    return common, {match[4]: settings[match[0]] for match in own}


def without_port(settings: dict[str, str], ports: Iterable[tuple[int, str]]) -> list[str]:
    """Return the keys that are for none of the ports, such as one with the host's port in place of the container's."""
    matches = [SCOPED.fullmatch(key) for key, value in settings.items() if value and bare(key) != "ignore"]
    left = [match for match in matches if match]
    for port in ports:
        left = [match for match in left if not _is_for(match, *port)]
    return [full_name(match[0]) for match in left]
