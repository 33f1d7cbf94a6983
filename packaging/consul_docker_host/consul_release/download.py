"""Download Consul's official release for an image, verify it, and keep it in the user's cache.

The key is downloaded too, because HashiCorp extends its expiry date; only its fingerprint is pinned.
"""

import os
import re
import shutil
import tempfile
from pathlib import Path

from consul_docker_host.consul_release import index
from consul_docker_host.consul_release.release import Archive
from consul_docker_host.core import proxy
from consul_docker_host.core.download import CONNECT_SECONDS, check_digest, fetch
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import stage
from consul_docker_host.core.run import find_program, run
from consul_docker_host.core.versions import DEFAULT_CONSUL
from consul_docker_host.core.workspace import cache_path, content_key, replacing
from consul_docker_host.repository.signing import GPG, short_home

# The key of the release archives. HashiCorp's apt and rpm repositories have another one.
FINGERPRINT = "C874011F0AB405110D02105534365D9472D7468F"
KEY = "https://www.hashicorp.com/.well-known/pgp-key.txt"
FINGERPRINT_VARIABLE = "CONSUL_DOCKER_HOST_RELEASES_FINGERPRINT"
TAG = re.compile(r":v?([0-9]+\.[0-9]+\.[0-9]+)(@|$)")
CACHE = "consul-releases"
WITHOUT = "add --with consul=FILE (the task consul builds one), or --no-proof for machines that get Consul later"


def version_of(agent_image: str) -> str:
    """Return the release in the tag of the agent's container image; without one, the default series."""
    tag = TAG.search(agent_image)
    return tag[1] if tag else DEFAULT_CONSUL


def download_release(version: str, architecture: str) -> Archive:
    """Return the verified archive in the cache; raise BuildError if it cannot be downloaded or is not HashiCorp's."""
    mirror = index.mirror()
    fingerprint = (os.environ.get(FINGERPRINT_VARIABLE) or FINGERPRINT).replace(" ", "").upper()
    name = f"consul_{version}_linux_{architecture}.zip"
    cached = cache_path(CACHE, f"{name.removesuffix('.zip')}-{content_key([fingerprint])[:12]}.zip")
    if not cached.exists():
        if not find_program("gpg"):
            raise BuildError("not installed: gpg, which verifies Consul's release", hint="apt-get install gpg")
        release = f"{mirror or index.RELEASES}/{version}"
        with tempfile.TemporaryDirectory(prefix="consul-") as scratch, stage(f"downloading Consul {version}"):
            folder = Path(scratch)
            sums = _get(f"{release}/consul_{version}_SHA256SUMS", folder, index.FIRST_ANSWER_SECONDS)
            signature = _get(f"{release}/{sums.name}.sig", folder)
            key = _get(f"{mirror}/pgp-key.txt" if mirror else KEY, folder)
            if _signer(sums, signature, key) != fingerprint:
                reason = f"has no valid signature by the key {fingerprint}"
                raise BuildError(f"{release}/{sums.name}: {reason}", hint=f"do not use these files; {WITHOUT}")
            archive = _get(f"{release}/{name}", folder)
            check_digest(archive, name=name, sums=sums, source=f"{release}/{name}", hint="run the command again")
            with replacing(cached) as beside:
                shutil.copyfile(archive, beside)
    return Archive(file=cached, version=version, architecture=architecture)


def _get(url: str, folder: Path, seconds: float = CONNECT_SECONDS) -> Path:
    try:
        return fetch(url, folder / url.rpartition("/")[2], connect=seconds)
    except OSError as error:
        reason = f"{url}: {getattr(error, 'reason', error)} {proxy.note(url)}"
        raise BuildError(f"the image would contain no Consul: cannot download {reason}", hint=WITHOUT) from error


def _signer(file: Path, signature: Path, key: Path) -> str:
    """Return the fingerprint of the primary key that has signed a file; empty unless both are valid."""
    with short_home() as environment:
        run([*GPG, "--no-autostart", "--import", str(key)], env=environment, check=False)
        result = run([*GPG, "--status-fd", "1", "--verify", str(signature), str(file)], env=environment, check=False)
    # An expired or revoked key has VALIDSIG too, but no GOODSIG (doc/DETAILS of GnuPG).
    good = re.findall(r"^\[GNUPG:\] GOODSIG ", result.stdout, re.MULTILINE)
    valid = re.findall(r"^\[GNUPG:\] VALIDSIG .* (\w+)$", result.stdout, re.MULTILINE)
    return str(valid[0]) if result.returncode == 0 and len(good) == len(valid) == 1 else ""
