"""The shell text that installs Docker and Consul where they are missing, joined from packaging/cloud-init/parts/."""

import re
import shlex
import string
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path

from consul_docker_host.core.versions import DEFAULT_CONSUL
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.package.description import Format
from consul_docker_host.package.plan import Plan

HASHICORP = {"deb": "https://apt.releases.hashicorp.com", "rpm": "https://rpm.releases.hashicorp.com"}
SCRIPTS = ROOT / "packaging" / "cloud-init"
INCLUDE = re.compile(r" *\. \./(?P<name>[a-z0-9-]+)\.sh")
_CONTINUATION = re.compile(r"(?: \\|(?<=\|)|(?<=&&)|(?<= then)|(?<= do)|(?<= \{))\n")
_STANDALONE_PARTS = ("standalone-dns", "standalone-logs", "standalone-pin-deb", "standalone-pin-rpm")
# The standalone snippets have no room for these.
_TOO_LARGE = ("report-proxy", "proxy-login")


def programs_script(plan: Plan, scripts: Path, family: Format) -> str:
    """Return a complete script for ``sh``; ``scripts`` is packaging/cloud-init.

    It exits on a failure and sets a trap, so it needs a shell of its own. Text that is appended to it may call
    ``add PACKAGE...``, ``has PROGRAM`` and ``fail TEXT``, and ``refresh`` for apt's lists.
    """
    given = consul_values(plan.consul_mirror, plan.consul_key_fingerprint)
    values = {"url": given[f"CONSUL_{family.upper()}_URL"], "keys": given["CONSUL_KEYS"]}
    names = ["common", "get", "key", family]
    without = {*unused_parts(plan.consul_version), *_TOO_LARGE}
    if plan.consul_version:
        values["CONSUL_VERSION"] = plan.consul_version
        names += [f"pin-{family}", "version"]
    else:
        # With default settings there is room only for the finished rule.
        without = without - {f"standalone-pin-{family}"} | {f"choose-{family}"}
    if plan.settings:
        values["dns"] = f'"dns": ["{plan.settings.link.address}"]'
        without.remove("standalone-logs")
        if plan.settings.docker.dns_if_new:
            without.remove("standalone-dns")
    return assignments(values) + _with_default_series(parts(scripts, *names, f"programs-{family}", without=without))


def _with_default_series(script: str) -> str:
    """Fill in the placeholders of the parts ``standalone-pin-deb`` and ``standalone-pin-rpm``."""
    major, minor = DEFAULT_CONSUL.split(".")
    differing = (f"{DEFAULT_CONSUL[:place]}[!{DEFAULT_CONSUL[place]}]" for place in range(1, len(DEFAULT_CONSUL)))
    others = (f"[{string.digits.replace(major, '')}]", *differing, f"{DEFAULT_CONSUL}[{string.digits}]")
    patterns = " ".join(f"consul-{each}*" for each in others)
    return script.replace("@MAJOR@", major).replace("@MINOR@", minor).replace("@OTHERS@", patterns)


def consul_values(mirror: str, fingerprints: Sequence[str], version: str = "") -> dict[str, str]:
    """Return the variables of the parts ``programs`` and ``pinning``."""
    urls = {f"CONSUL_{family.upper()}_URL": mirror.rstrip("/") or url for family, url in HASHICORP.items()}
    return urls | {"CONSUL_KEYS": " ".join(fingerprints), "CONSUL_VERSION": version or DEFAULT_CONSUL}


def unused_parts(version: str, *, has_applications: bool = False) -> tuple[str, ...]:
    """Return the parts that an installer does not need with this consul.version, and for this package."""
    return (*_STANDALONE_PARTS, *(() if version else ("kept-consul",)), *(() if has_applications else ("compose",)))


def assignments(values: Mapping[str, str]) -> str:
    """Return shell lines that set these variables."""
    return "".join(f"{name}={shlex.quote(value)}\n" for name, value in values.items())


def parts(scripts: Path, *names: str, without: Collection[str] = ()) -> str:
    """Return these parts with those that they include, except ``without``.

    User data is small, so comments, empty lines and indentation are removed, and continued lines are joined.
    """
    lines = (line for name in names for line in _lines(scripts / "parts", name, without))
    return _CONTINUATION.sub(" ", "".join(f"{line.lstrip()}\n" for line in lines))


def _lines(folder: Path, name: str, without: Collection[str]) -> Iterator[str]:
    for line in (folder / f"{name}.sh").read_text().splitlines():
        if include := INCLUDE.fullmatch(line):
            yield from () if include["name"] in without else _lines(folder, include["name"], without)
        elif line and not line.lstrip().startswith("#"):
            yield line
