"""The values that make a package the user's own: its name, further dependencies, and the overlay."""

import re
from collections.abc import Mapping
from typing import Annotated, Literal

from pydantic import AfterValidator, BeforeValidator, StrictStr

from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.settings import values as v

Format = Literal["deb", "rpm"]
# Packages that a host has beside this one.
TAKEN = frozenset(
    {
        *("consul", f"{PROJECT}-archive-keyring", "docker", "docker-ce", "docker.io", "moby-engine"),
        *("dnsmasq", "iproute", "iproute2", "nftables", "procps", "python3", "systemd"),
    }
)
# rpm also knows capabilities, such as perl(JSON) and /usr/bin/jq.
NAMES = {"deb": r"[a-z0-9][a-z0-9.+-]+", "rpm": r"[A-Za-z0-9_/][A-Za-z0-9._+/-]*(?:\([A-Za-z0-9._:+-]+\))?"}
CONSTRAINT = r" *(?P<open>\()? *(?P<operator><<|>>|[<>=]=?) *(?P<version>[0-9][A-Za-z0-9.+~:-]*) *(?(open)\))"
OPERATORS = {"deb": {"<": "<<", ">": ">>", "==": "="}, "rpm": {"<<": "<", ">>": ">", "==": "="}}
BY_FORMAT = '{ deb = "dnsutils", rpm = "bind-utils" }'


def package_name(value: str) -> str:
    """Accept a name that deb and rpm allow, and that no other package of a host has."""
    if value in TAKEN:
        raise ValueError(f"{value!r} is the name of another package on the hosts; use one such as acme-docker-host")
    reason = "a package name such as acme-docker-host; it may contain only lower-case letters, digits, -, + and ."
    return v.matched(value, r"[a-z0-9][a-z0-9.+-]*[a-z0-9]", reason)


def relation(dependency: str | Mapping[Format, str], package_format: Format) -> str:
    """Return an item of package.depends in one format's syntax; empty if it is only for the other format."""
    if not isinstance(dependency, str) and not dependency.get(package_format):
        return ""
    text = dependency if isinstance(dependency, str) else dependency[package_format]
    choices = []
    for choice in text.split("|"):
        match = re.fullmatch(f"(?P<name>{NAMES[package_format]})(?:{CONSTRAINT})?", choice.strip())
        if not match:
            raise ValueError(
                f'{text!r} is not a dependency of the {package_format}; write one package an item: "jq", '
                f'"curl >= 7.0", "curl | wget", or {BY_FORMAT} where the names differ'
            )
        operator = OPERATORS[package_format].get(match["operator"], match["operator"])
        form = "{} ({} {})" if package_format == "deb" else "{} {} {}"
        choices.append(form.format(match["name"], operator, match["version"]) if operator else match["name"])
    if package_format == "deb" or len(choices) == 1:
        return " | ".join(choices)
    return f"({' or '.join(choices)})"


def checked_dependency(value: object) -> object:
    """Accept a dependency for both formats, or a table with one for each."""
    if isinstance(value, Mapping):
        if set(value) - set(NAMES) or not all(isinstance(text, str) for text in value.values()):
            raise ValueError(f"may have only the keys deb and rpm, each with a string: {BY_FORMAT}")
        if not any(value.values()):
            raise ValueError(f"names no package; write {BY_FORMAT}")
    elif not isinstance(value, str):
        raise ValueError(f'{value!r} is neither a string such as "jq" nor a table such as {BY_FORMAT}')
    relation(value, "deb")
    relation(value, "rpm")
    return value


def checked_mode(value: object) -> object:
    """Accept permissions in octal; the builder must be able to read the file that it has written."""
    if isinstance(value, Mapping):
        raise ValueError('is a table; write the path in quotes: "/etc/acme/app.conf" = "0640"')
    if not isinstance(value, str):
        raise ValueError(f'{value!r} is not a string; write the mode in quotes, such as "0640"')
    return v.matched(value, r"0?[4-7][0-7]{2}", 'a mode from "0400" to "0777"')


Name = Annotated[StrictStr, AfterValidator(package_name)]
Depends = tuple[Annotated[str | Mapping[Format, str], BeforeValidator(checked_dependency)], ...]
Modes = Mapping[str, Annotated[str, BeforeValidator(checked_mode)]]
