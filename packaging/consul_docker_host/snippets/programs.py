"""The shell text that installs Docker and Consul where they are missing, joined from packaging/cloud-init/parts/."""

import re
import shlex
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path

from consul_docker_host.core.workspace import ROOT
from consul_docker_host.package.description import Format
from consul_docker_host.package.plan import Plan

HASHICORP = {"deb": "https://apt.releases.hashicorp.com", "rpm": "https://rpm.releases.hashicorp.com"}
SCRIPTS = ROOT / "packaging" / "cloud-init"
INCLUDE = re.compile(r"(?P<indent> *)\. \./(?P<name>[a-z0-9-]+)\.sh")
_CONTINUATION = re.compile(r"(?: \\|(?<=\|)|(?<=&&))\n *")
_STANDALONE_PARTS = ("standalone-dns", "standalone-logs")
# The standalone snippets have no room for these.
_TOO_LARGE = ("report-proxy", "proxy-login")
VERSION_PARTS = ("pinning", "choose-deb", "choose-rpm")


def programs_script(plan: Plan, scripts: Path, family: Format) -> str:
    """Return a complete script for ``sh``; ``scripts`` is packaging/cloud-init.

    It exits on a failure and sets a trap, so it needs a shell of its own. Text that is appended to it may call
    ``add PACKAGE...``, ``has PROGRAM`` and ``fail TEXT``, and ``refresh`` for apt's lists.
    """
    given = consul_values(plan.consul_mirror, plan.consul_key_fingerprint)
    values = {"url": given[f"CONSUL_{family.upper()}_URL"], "keys": given["CONSUL_KEYS"]}
    values |= version_values(plan.consul_version)
    pinning = (f"pin-{family}", "version") if plan.consul_version else ()
    names = ("common", "get", "key", family, *pinning, f"programs-{family}")
    without = {*unused_parts(plan.consul_version), *_TOO_LARGE}
    if plan.settings:
        values["dns"] = f'"dns": ["{plan.settings.link.address}"]'
        without.remove("standalone-logs")
        if plan.settings.docker.dns_if_new:
            without.remove("standalone-dns")
    return assignments(values) + parts(scripts, *names, without=without)


def consul_values(mirror: str, fingerprints: Sequence[str], version: str = "") -> dict[str, str]:
    """Return the variables of the parts ``programs`` and ``pinning``."""
    urls = {f"CONSUL_{family.upper()}_URL": mirror.rstrip("/") or url for family, url in HASHICORP.items()}
    return urls | {"CONSUL_KEYS": " ".join(fingerprints)} | version_values(version)


def version_values(version: str) -> dict[str, str]:
    """Return the variable of the part ``version``, if consul.version is set."""
    return {"CONSUL_VERSION": version} if version else {}


def unused_parts(version: str, *, has_applications: bool = False) -> tuple[str, ...]:
    """Return the parts that an installer does not need with this consul.version, and for this package."""
    return (*_STANDALONE_PARTS, *(() if version else VERSION_PARTS), *(() if has_applications else ("compose",)))


def assignments(values: Mapping[str, str]) -> str:
    """Return shell lines that set these variables."""
    return "".join(f"{name}={shlex.quote(value)}\n" for name, value in values.items())


def parts(scripts: Path, *names: str, without: Collection[str] = ()) -> str:
    """Return these parts with those that they include, except ``without``.

    User data is small, so comments and empty lines are removed, continued lines are joined, and a level of indentation
    is one space.
    """
    lines = (line for name in names for line in _lines(scripts / "parts", name, without))
    return _CONTINUATION.sub(" ", "".join(line.replace("    ", " ") + "\n" for line in lines))


def _lines(folder: Path, name: str, without: Collection[str]) -> Iterator[str]:
    for line in (folder / f"{name}.sh").read_text().splitlines():
        if include := INCLUDE.fullmatch(line):
            inner = () if include["name"] in without else _lines(folder, include["name"], without)
            yield from (include["indent"] + each for each in inner)
        elif line and not line.lstrip().startswith("#"):
            yield line
