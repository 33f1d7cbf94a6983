"""Find HashiCorp's site of releases, and the newest release in its index, of all or of a series."""

import json
import os
import re
import tempfile
from pathlib import Path

from consul_docker_host.core import proxy
from consul_docker_host.core.download import fetch, is_address
from consul_docker_host.core.errors import BuildError

RELEASES = "https://releases.hashicorp.com/consul"
MIRROR_VARIABLE = "CONSUL_DOCKER_HOST_RELEASES"
FIRST_ANSWER_SECONDS = 5.0


def mirror() -> str:
    """Return the address of the user's mirror of the site; empty if there is none."""
    address = os.environ.get(MIRROR_VARIABLE, "").rstrip("/")
    if address and not is_address(address):
        raise BuildError(f"{MIRROR_VARIABLE}={address}: is not an http or https URL", hint="correct or unset it")
    return address


def release_of(version: str) -> str:
    """Return the newest free release of a series such as "2.0"; a release is returned as it is, without network.

    The index is not signed. It only chooses among the releases of the series, and each of those is verified.
    """
    if version.count(".") != 1:
        return version
    exact = f'name a release instead of the series, such as consul.version = "{version}.0"'
    return _newest(f"{version}.", what=f"Consul {version}", exact=exact)


def latest_release() -> str:
    """Return the newest free release of all series."""
    return _newest("", what="Consul", exact="name a release")


def _newest(prefix: str, *, what: str, exact: str) -> str:
    url = f"{mirror() or RELEASES}/index.json"
    try:
        with tempfile.TemporaryDirectory(prefix="consul-") as scratch:
            index = json.loads(fetch(url, Path(scratch, "index.json"), connect=FIRST_ANSWER_SECONDS).read_bytes())
        names: list[str] = list(index["versions"].keys())
    except OSError as error:
        cause = f"{getattr(error, 'reason', error)} {proxy.note(url)}"
        reason = f"cannot find the newest release of {what}: {url}: {cause}"
        raise BuildError(reason, hint=f"set {MIRROR_VARIABLE} to a mirror of the site, or {exact}") from error
    except (ValueError, LookupError, TypeError, AttributeError) as error:
        raise BuildError(
            f"{url}: is not an index of releases {proxy.note(url)}", hint=f"check the proxy or mirror, or {exact}"
        ) from error
    # Enterprise builds and previews have a suffix: 2.0.5+ent, 2.1.0-rc1.
    free = [name for name in names if name.startswith(prefix) and re.fullmatch(r"\d+\.\d+\.\d+", name, re.ASCII)]
    if not free:
        raise BuildError(f"{url}: has no free release of {what}", hint="choose a series that it lists")
    return max(free, key=lambda name: [int(number) for number in name.split(".")])
