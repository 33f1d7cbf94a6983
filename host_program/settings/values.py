"""Validate and normalise the value of a key. The builder and the deploy use these rules as well.

A host accepts every value that the builder accepts in its settings, and some that only make sense for a single host.
"""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import NamedTuple

IPV4 = r"(?:(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])\.){3}(?:25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])"
IPV6_PARTS = 8
PORT_LIMIT = 65535
SHOWN_LIMIT = 80
NOT_A_NETWORK = "is not an IPv4 network such as 10.0.0.0/16"
UNPRINTABLE = "contains a character that cannot be printed"
# For the kinds that a pattern describes: the pattern, and the reason if a value does not match it.
PATTERNS = {
    "datacenter": ("[A-Za-z0-9_-]+", "may contain only letters, digits, - and _"),
    "node-name": ("[A-Za-z0-9][A-Za-z0-9-]*", "may contain only letters, digits and -"),
    "count": ("[0-9]{1,2}", "must be a number from 0 to 99"),
    "image": ("[A-Za-z0-9._:/@][A-Za-z0-9._:/@-]*", "is not the name of an image"),
    "bridges": (r"[A-Za-z0-9_.-]{1,15}\*?", "is not the name of an interface"),
    "interface": ("[A-Za-z0-9_.-]{1,15}", "is not the name of an interface"),
    "prefixes": (r"[A-Za-z0-9][A-Za-z0-9_.:/-]*", "is not the beginning of a label, such as traefik."),
    "applications": ("[a-z0-9][a-z0-9_-]*", "is not the name of an application, nor all or none"),
}


class Key(NamedTuple):
    """A key of the host's settings file: the rule for its value, and its built-in value."""

    kind: str
    required: bool = False
    choices: tuple[str, ...] = ()
    value: str = ""

    @property
    def is_file(self) -> bool:
        """Whether the key names a file with a secret or a certificate."""
        return self.kind.endswith("-file")


def normalise(key: Key, value: str, dnsmasq: Collection[str] = ()) -> str:
    """Return the value as programs use it; raise ValueError with the reason if it is invalid.

    Lists have one space between their items, and choices are in lower case. ``dnsmasq`` has that server's addresses.
    """
    value = value.replace("\t", " ").strip(" ")
    if reason := character_fault(value):
        raise ValueError(reason)
    if not value:
        if key.required:
            raise ValueError("is empty; give it a value, or remove it to get the built-in one")
        return ""
    if key.is_file or key.kind == "path":
        # The value is not shown, because it may be the secret itself.
        if not value.startswith("/"):
            raise ValueError("must be an absolute path")
        # One of 64 gossip keys begins with a slash.
        if re.fullmatch("[A-Za-z0-9+/]{22}==|[A-Za-z0-9+/]{43}=", value):
            raise ValueError("must be the path of a file, not the key itself")
        return value
    if key.kind == "join":
        return _join(value)
    if key.kind == "servers":
        return " ".join(_server(item, dnsmasq) for item in _items(value))
    if key.kind in {"listen", "bridges", "prefixes", "applications"}:
        return _words(key, value)
    return value if key.kind == "text" else _word(key, value)


def character_fault(text: str) -> str:
    """Return the reason if a text has anything but printable ASCII; else empty."""
    if text.isascii() and text.isprintable():
        return ""
    code = next(ord(character) for character in text if not " " <= character <= "~")
    if chr(code) in "\u2018\u2019\u201a\u201c\u201d\u201e":
        return "has typographic quotes; use \" or '"
    # A byte that is not UTF-8 is decoded as a surrogate.
    name = f"the byte 0x{code & 0xFF:02X}" if "\udc80" <= chr(code) <= "\udcff" else f"U+{code:04X}"
    return f"{UNPRINTABLE} in ASCII ({name}); remove it"


def shown(text: str, instead: str = "the value") -> str:
    """Return a text in quotes for a message, unless it is long or may be a token, a key or a password."""
    is_hidden = len(text) > SHOWN_LIMIT or re.search(r"=|[A-Za-z0-9+/]{22}|[0-9A-Fa-f-]{36}|:[^:/]*@", text)
    return instead if is_hidden else f'"{text}"'


def _items(value: str) -> list[str]:
    return value.replace(",", " ").split()


def _word(key: Key, text: str) -> str:
    if key.kind == "choice":
        *others, last = key.choices
        is_valid, reason = text.lower() in key.choices, f"must be {', '.join(others)} or {last}"
    elif key.kind == "address" and "/" in text:
        is_valid, reason = re.fullmatch(rf"{IPV4}/(?:3[0-2]|[12][0-9]|[1-9])", text) is not None, NOT_A_NETWORK
    elif key.kind == "address":
        is_valid, reason = is_address(text), "is not an IP address"
    elif key.kind == "listen":
        if text.lower() == "all":
            return "all"
        is_valid, reason = is_ipv4(text) or is_ipv6(text), "is not an IP address, nor the word all"
    else:
        pattern, reason = PATTERNS[key.kind]
        is_valid = re.fullmatch(pattern, text) is not None
    if not is_valid:
        raise ValueError(f"{shown(text)} {reason}")
    return text.lower() if key.kind in {"choice", "datacenter"} else text


def _words(key: Key, value: str) -> str:
    if key.kind != "applications":
        return " ".join(_word(key, item) for item in _items(value))
    names = [_word(key, item.lower()) for item in _items(value)]
    if len(set(names)) > 1 and {"all", "none"}.intersection(names):
        raise ValueError("has all or none beside other words; write one of them alone, or only names")
    return " ".join(dict.fromkeys(names))


def _server(text: str, dnsmasq: Collection[str]) -> str:
    """Return a DNS server in dnsmasq's notation, which has #port for :port."""
    with_colon = re.fullmatch(r"(?:([0-9.]+)|\[(.+)\]):([0-9]+)", text)
    address, mark, port = (with_colon[1] or with_colon[2], "#", with_colon[3]) if with_colon else text.partition("#")
    port = port.lstrip("0")
    if not (is_ipv4(address) or is_ipv6(address)) or (mark and not _is_port(port)):
        raise ValueError(f"{shown(text)} is not an IP address (with #port where it is not 53)")
    if port in {"", "53"}:
        if address in {"127.0.0.53", "127.0.0.54"}:
            raise ValueError(f'"{text}" is systemd-resolved, which asks dnsmasq; name the servers of your network')
        if address in {*dnsmasq, "0.0.0.0", "::"}:  # noqa: S104 - nothing is bound
            raise ValueError(f'"{text}" is dnsmasq itself; name the servers of your network')
    return f"{address}{mark}{port}"


def _join(value: str) -> str:
    """Return the servers to join. Cloud auto-join contains spaces, so beside it a semicolon separates all entries."""
    entries = []
    for group in value.split(";"):
        if "provider=" in group:
            # Its syntax: https://github.com/hashicorp/go-discover
            words = re.sub(r'"(?:\\.|[^"\\])*"', "x", group).replace(" = ", "=").split()
            if not all(re.fullmatch(r'[a-z][a-z0-9_-]*=[^"]*', word) for word in words):
                raise ValueError("cloud auto-join has only words such as tag_key=consul; put ; before another entry")
            entries.append(group.strip())
            continue
        for item in _items(group):
            if not _is_peer(item):
                raise ValueError(f"{shown(item)} is not an address or a name; write a list as 10.0.0.1,10.0.0.2:8301")
            entries.append(item)
    return (";" if "provider=" in value else " ").join(entries)


def _is_peer(text: str) -> bool:
    """Return whether the text is an address or a name with an optional port, or a template of go-sockaddr."""
    parts = re.fullmatch(r"(?:\[(.+)\]|([\w.-]+)|\{\{.+\}\})(?::([0-9]+))?", text)
    if not parts:
        return is_ipv6(text)
    if parts[3] and not _is_port(parts[3]):
        return False
    if parts[1]:
        return is_ipv6(parts[1]) or is_ipv4(parts[1])
    return not parts[2] or is_ipv4(parts[2]) or re.search("[A-Za-z]", parts[2]) is not None


def _is_port(text: str) -> bool:
    return re.fullmatch("[0-9]{1,5}", text) is not None and 0 < int(text) <= PORT_LIMIT


def is_ipv4(text: str) -> bool:
    """Return whether the text is an IPv4 address with four decimal parts."""
    return re.fullmatch(IPV4, text) is not None


def is_ipv6(text: str) -> bool:
    """Return whether the text is an IPv6 address, with %INTERFACE where it needs one."""
    address, has_scope, scope = text.partition("%")
    if has_scope and not re.fullmatch("[A-Za-z0-9_.-]{1,15}", scope):
        return False
    before, gap, after = address.partition("::")
    parts = [part for half in (before, after) if half for part in half.split(":")]
    if parts and is_ipv4(parts[-1]) and not address.endswith(":"):
        parts[-1:] = ["0", "0"]
    has_size = len(parts) < IPV6_PARTS if gap else len(parts) == IPV6_PARTS
    return has_size and all(re.fullmatch("[0-9A-Fa-f]{1,4}", part) for part in parts)


def is_address(text: str) -> bool:
    """Return whether the text is the IP address of a host."""
    return is_ipv4(text) or (is_ipv6(text) and "%" not in text)
