"""Pin the container images of the defaults and of a new project: a tag may be moved, but a digest names one content."""

import json
import re
import urllib.error
import urllib.parse
import urllib.request
from http.client import HTTPException, HTTPMessage

from consul_docker_host.core.report import say
from consul_docker_host.core.workspace import Workspace, write_text

FILES = ("packaging/settings.toml", "packaging/project/cdh.toml")
SECONDS = 20.0
DIGEST = r"sha256:[0-9a-f]{64}"
IMAGE = re.compile(rf'^image = "(?P<name>[^"@]+):(?P<tag>[^"@:/]+)(?:@{DIGEST})?"', re.MULTILINE)
# An index names the image of each architecture, and its digest is the one to pin. Old registries name both differently.
KINDS = (
    "application/vnd.oci.image.index.v1+json",
    "application/vnd.docker.distribution.manifest.list.v2+json",
    "application/vnd.oci.image.manifest.v1+json",
    "application/vnd.docker.distribution.manifest.v2+json",
)
DOCKER_HUB = "registry-1.docker.io"


def pin_images(work: Workspace) -> None:
    """Write the present digest behind the tag of each image; one whose registry does not answer is unchanged."""
    for file in FILES:
        _pin_file(work, file)


def _pin_file(work: Workspace, file: str) -> None:
    settings = work.root / file

    def pin(match: re.Match[str]) -> str:
        name, tag = match["name"], match["tag"]
        try:
            digest = find_digest(name, tag)
        except (OSError, HTTPException, ValueError) as error:
            if isinstance(error, urllib.error.HTTPError):
                error.close()  # it is the answer too, and Python warns of one that nobody closed
            say(f"{file}: {name}:{tag} is unchanged, its registry gives no digest: {error}")
            return match[0]
        say(f"{file}: {name}:{tag} has {digest}")
        return f'image = "{name}:{tag}@{digest}"'

    text = settings.read_text()
    if (pinned := IMAGE.sub(pin, text)) != text:
        write_text(settings, pinned)


def find_digest(name: str, tag: str) -> str:
    """Ask the registry of an image for the digest of a tag; raise OSError or ValueError if it gives none.

    https://distribution.github.io/distribution/spec/api/#existing-manifests
    """
    host, _, path = name.partition("/")
    if not path or not (set(".:") & set(host) or host == "localhost"):
        host, path = DOCKER_HUB, name if path else f"library/{name}"
    # Docker speaks to a registry of this machine without TLS as well.
    scheme = "http" if host.partition(":")[0] in {"localhost", "127.0.0.1"} else "https"
    url = f"{scheme}://{host}/v2/{path}/manifests/{tag}"
    headers = {"Accept": ", ".join(KINDS)}
    try:
        answer = _headers(url, headers)
    except urllib.error.HTTPError as error:
        error.close()
        if error.code != 401:
            raise
        headers["Authorization"] = f"Bearer {_token(error.headers.get('WWW-Authenticate', ''))}"
        answer = _headers(url, headers)
    digest = answer.get("Docker-Content-Digest", "")
    if not re.fullmatch(DIGEST, digest):
        raise ValueError(f"{url}: {digest!r} is not a digest")
    return digest


def _headers(url: str, headers: dict[str, str]) -> HTTPMessage:
    request = urllib.request.Request(url, headers=headers, method="HEAD")  # noqa: S310 - http or https, see find_digest
    with urllib.request.urlopen(request, timeout=SECONDS) as answer:  # noqa: S310 - as above
        received: HTTPMessage = answer.headers
        return received


def _token(challenge: str) -> str:
    """Return the token for everybody that the registry asks for; its challenge says where it is."""
    words = dict(re.findall(r'(\w+)="([^"]*)"', challenge))
    realm = words.pop("realm", "")
    if not realm.startswith(("https://", "http://")):
        raise ValueError(f"{challenge!r} names no place for a token")
    with urllib.request.urlopen(f"{realm}?{urllib.parse.urlencode(words)}", timeout=SECONDS) as answer:  # noqa: S310
        document = json.load(answer)
    return str(document.get("token") or document["access_token"])
