"""A package whose settings differ from the defaults in all that a host can see."""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from consul_docker_host.core.run import run
from consul_docker_host.package.description import Format
from tests.support.packages import NAME
from tests.support.variants import build_variant

DEFAULTS_PATH = f"/usr/lib/{NAME}/defaults.json"
SITE = """
[package]
version = "1.4.0+site1"
[link]
interface = "site0"
address = "169.254.77.7"
[consul]
datacenter = "site-1"
domain = "corp"
alt_domain = "corp.example"
[consul.extra]
ui_config = { enabled = true }
[consul.ports]
http = 18600
dns = 18500
serf_lan = 18301
serf_wan = 18302
server = 18300
[registrator]
engine = "image"
"""
PLAIN = {"ACL": "off", "CA_FILE": "", "CERT_FILE": "", "KEY_FILE": ""}


def flavoured(folder: Path, package_format: Format) -> Path:
    """Return a package with the settings of ``SITE``; ``folder`` must be new."""
    return build_variant(folder, package_format, settings=SITE)


def built_in(package: Path, folder: Path) -> dict[str, Any]:
    """Return the built-in values of a deb, as its own program reads them on a host; ``folder`` must be new."""
    run(["dpkg-deb", "--extract", str(package), str(folder)])
    values: dict[str, Any] = json.loads((folder / DEFAULTS_PATH.lstrip("/")).read_text())
    return values


def cluster_of_one(values: Mapping[str, Any]) -> dict[str, str]:
    """Return the keys of a host's own file that make it a server by itself, without what only a site has."""
    keys = {"ROLE": "server", "BOOTSTRAP_EXPECT": "1", "OPEN_GOSSIP": "yes", "RETRY_JOIN": ""}
    if needs_site(values):
        keys |= PLAIN | {name: "" for name in values["keys"] if name.endswith("_TOKEN_FILE")}
    return keys


def needs_site(values: Mapping[str, Any]) -> bool:
    """Return whether the package expects certificates or tokens, which the tests do not have."""
    return values["keys"]["ACL"]["value"] != "off" or bool(values["keys"]["CA_FILE"]["value"])
