"""Download the newest version that the project has published, from which `cdh test` tests the upgrade."""

import re
import urllib.error
from http import HTTPStatus
from pathlib import Path

from consul_docker_host.core.download import fetch
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say
from consul_docker_host.core.versions import version_key
from consul_docker_host.core.workspace import file_digest
from consul_docker_host.package.archive_sources import DEFAULT_CHANNEL

INDEX = f"dists/{DEFAULT_CHANNEL}/main/binary-all/Packages"


def fetch_published(repository: str, package: str, version: str, folder: Path) -> Path | None:
    """Return the newest deb in stable that is older than the version; None before the first release."""
    url = f"{repository.rstrip('/')}/apt"
    try:
        stanzas = (dict(re.findall(r"(?m)^([\w-]+): (.*)", each)) for each in _fetch_index(url, folder).split("\n\n"))
        own = {version_key(each["Version"]): each for each in stanzas if each.get("Package") == package}
        earlier = [key for key in own if key < version_key(version)]
        if not earlier:
            say(f"{url} has no version before {version}, so no upgrade is tested")
            return None
        stanza = own[max(earlier)]
        deb = fetch(f"{url}/{stanza['Filename']}", folder / "published.deb")
    except OSError as error:
        hint = "correct repository.url, or download the package yourself and give --upgrade-from its file"
        raise BuildError(f"--upgrade-from published: {url}: {error}", hint=hint) from error
    if file_digest(deb) != stanza["SHA256"]:
        raise BuildError(f"{url}/{stanza['Filename']}: its SHA-256 is not that of the index", hint="publish it again")
    say(f"testing the upgrade from {stanza['Version']}")
    return deb


def _fetch_index(url: str, folder: Path) -> str:
    try:
        return fetch(f"{url}/{INDEX}", folder / "Packages").read_text(errors="replace")
    except urllib.error.HTTPError as error:
        if error.code != HTTPStatus.NOT_FOUND:
            raise
        return ""
