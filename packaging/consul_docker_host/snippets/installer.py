"""Write install.sh for dist/ and for the repository, and the values that it shares with the snippets."""

import urllib.parse
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core.versions import DEFAULT_CONSUL
from consul_docker_host.package import archive_sources as sources
from consul_docker_host.package.description import FORMATS, Format
from consul_docker_host.package.plan import Plan, RepositoryPlan
from consul_docker_host.snippets.programs import assignments, consul_values, parts, unused_parts

NAME, PIN = "install.sh", "pin-consul.sh"
# Each is a URL scheme, and the part that reads such a bucket.
BUCKETS = ("s3", "gs")


@dataclass(frozen=True, slots=True, kw_only=True)
class Download:
    """A package that a host fetches: its file name and its SHA-256."""

    name: str
    sha256: str


def is_signed(plan: Plan) -> bool:
    """Return whether the packages' URL has a signature, which makes a secret of each file that contains it."""
    return "?" in plan.package_url


def package_urls(plan: Plan) -> str:
    """Return the packages' URLs as the part ``download`` reads them: the path of a directory ends with a slash."""
    urls = []
    for url in plan.package_url.split():
        base, mark, query = url.partition("?")
        if base.startswith(BUCKETS):
            # A bucket's URI has the object's name as it is.
            scheme, _, path = base.partition(":")
            base = f"{scheme}:{urllib.parse.quote(path)}"
        is_file = base.endswith(tuple(f".{name}" for name in FORMATS))
        urls.append((base if is_file else base.rstrip("/") + "/") + mark + query)
    return " ".join(urls)


def unused_buckets(plan: Plan) -> list[str]:
    """Return the parts for the kinds of bucket that the packages are not in."""
    return [name for name in BUCKETS if not plan.package_url.startswith(f"{name}:")]


def download_values(downloads: Mapping[Format, Download]) -> dict[str, str]:
    """Return the packages' names and digests for the part ``download``; empty for a format that was not built."""
    values = {}
    for package_format in FORMATS:
        download = downloads.get(package_format, Download(name="", sha256=""))
        # A bucket decodes + in a URL as a space.
        values[package_format.upper()] = urllib.parse.quote(download.name, safe="")
        values[f"{package_format.upper()}_SHA256"] = download.sha256
    return values


def repository_values(plan: RepositoryPlan, channel: str, packages: Sequence[str]) -> dict[str, str]:
    """Return the variables of the part ``from-repository``."""
    values = {"REPOSITORY": plan.url.rstrip("/"), "REPO_ID": sources.source_name(channel)}
    values["PACKAGES"] = " ".join(packages)
    return values | consul_values(plan.consul_mirror, plan.consul_key_fingerprint, plan.consul_version)


def package_installer(plan: Plan, scripts: Path, downloads: Mapping[Format, Download]) -> str:
    """Return dist/install.sh; ``scripts`` is packaging/cloud-init."""
    values = {"PACKAGE_URL": package_urls(plan)} | download_values(downloads)
    values |= consul_values(plan.consul_mirror, plan.consul_key_fingerprint, plan.consul_version)
    without = [*unused_buckets(plan), *unused_parts(plan.consul_version, has_applications=plan.has_applications)]
    body = assignments(values) + parts(scripts, "install-package", without=without)
    return _framed(scripts, f"{plan.name} {plan.version}, from this directory or else PACKAGE_URL", body)


def repository_installer(plan: RepositoryPlan, scripts: Path, *, has_keyring: bool) -> str:
    """Return the repository's install.sh, which installs from the default channel."""
    channel = sources.DEFAULT_CHANNEL
    values = repository_values(plan, channel, [plan.package, *([sources.PACKAGE] if has_keyring else [])]) | {
        "DEB_KEY": f"/{sources.APT_KEY}",
        "DEB_SOURCE": f"/{sources.apt_source_path(channel)}",
        "DEB_TEXT": sources.apt_source(plan.url, channel, plan.package),
        "DEB_PATTERN": sources.source_pattern(plan.url),
        "RPM_KEY": f"/{sources.RPM_KEY}",
        "RPM_SOURCE": f"/{sources.yum_source_path(channel)}",
        "RPM_TEXT": sources.yum_source(plan.url, channel),
        "KEY": plan.key,
    }
    body = assignments(values) + parts(
        scripts, "install-repository", without=unused_parts(plan.consul_version, has_applications=plan.has_applications)
    )
    return _framed(scripts, f"{plan.package} from {plan.url}", body)


def pin_script(version: str, scripts: Path) -> str:
    """Return the script that pins Consul as install.sh does, for those who install step by step."""
    script = parts(scripts, "pin-alone", without=["own-series"] if version else [])
    return f"#!/bin/sh\n# Pins Consul.\nset -eu\n{assignments({'CONSUL_VERSION': version or DEFAULT_CONSUL})}{script}"


def _framed(scripts: Path, what: str, body: str) -> str:
    return (scripts / f"{NAME}.in").read_text().replace("@WHAT@", what).replace("    @BODY@\n", body)
