"""Validate what identifies a package: its version, and the URLs of its home page and its files."""

import re
import urllib.parse

SUFFIX = r"[A-Za-z0-9]++(?:[._-][A-Za-z0-9]++)*+"
VERSION = re.compile(rf"[vV]?(?P<release>[0-9]++(?:\.[0-9]++)*+)(?P<pre>[._-]?{SUFFIX})?(?P<rest>(?:[+~]{SUFFIX})*)")
# What `git describe` adds to a tag: the commits since then, and whether files have changed.
SINCE_TAG = re.compile(r"(?:-(?P<commits>[0-9]+)-(?P<commit>g[0-9a-f]{4,}))?(?:-(?P<dirty>dirty))?\Z")
PRERELEASE = re.compile(r"-[A-Za-z]|[._]?(?i:alpha|beta|preview|pre|rc|dev|a|b)(?![A-Za-z])")
URL = re.compile(r"(?P<scheme>(?i:https?))://(?P<host>[^/?#]+)(?P<rest>.*)", re.DOTALL)
HOST = re.compile(r"(?:[A-Za-z0-9._-]+|\[[0-9A-Fa-f:.]+\])(?::[0-9]{1,5})?")
# A directory's URL is also part of shell commands and of dnf's repo file, so it has none of their special characters.
NOT_IN_DIRECTORY = re.compile(r"[^A-Za-z0-9._~/%+@:=,-]|%(?![0-9A-Fa-f]{2})")
NOT_IN_QUERY = re.compile(r"[^A-Za-z0-9._~/%+@:=,?&;!*()-]")
BUCKET = re.compile(r"(s3|gs)://[a-z0-9][a-z0-9._-]*(/[A-Za-z0-9._~+=@,:-]+)*/?")
# nfpm would replace $NAME with a variable of the environment.
NOT_IN_PAGE = re.compile(r"[^A-Za-z0-9._~/%+@:=,?#&;!*'()\[\]-]|%(?![0-9A-Fa-f]{2})")


def version(value: str) -> str:
    """Return a version as dpkg and rpm need it: 1.2.0~rc1 for v1.2.0-rc1, because only ~ sorts before the release."""
    since = SINCE_TAG.search(value)
    tag, later = (value[: since.start()], ".".join(filter(None, since.groups()))) if since else (value, "")
    parts = VERSION.fullmatch(f"{tag}+{later}" if later else tag)
    if parts and re.match(r"-[0-9]", parts["pre"] or ""):
        release, number = parts["release"], re.sub(r"[_-]", ".", parts["pre"][1:])
        raise ValueError(
            f"{value!r} has a number behind a -, which may mean a pre-release or a later build; "
            f"write {release}~{number} to sort before {release}, or {release}+{number} to sort after it"
        )
    if not parts or (parts["pre"] and not PRERELEASE.match(parts["pre"])):
        raise ValueError(f"{value!r} is not a version such as 1.4.0, 1.4.0-rc1 or 1.4.0+site1")
    pre = f"~{parts['pre'].lstrip('._-')}" if parts["pre"] else ""
    return parts["release"] + re.sub(r"[_-]", ".", pre + parts["rest"])


def page_url(value: str) -> str:
    """Accept the http or https URL of a page, with query and fragment."""
    return _url(value, value, NOT_IN_PAGE)


def directory_url(value: str) -> str:
    """Accept the http or https URL of a directory; a fragment, which no client sends, is removed."""
    if "?" in value.partition("#")[0]:
        # The query is not shown, because that of a signed URL is a secret.
        raise ValueError("has a query (?...), but file names are appended to it; give the URL of a plain directory")
    return _url(value, value.partition("#")[0], NOT_IN_DIRECTORY)


def package_url(value: str) -> str:
    """Accept where hosts download the packages: a bucket, a directory's URL, or the URLs of the deb and the rpm.

    A URL may have a query. No message shows it, because that of a signed URL is a secret.
    """
    urls = [_package_url(each) for each in value.split()]
    endings = sorted(without_query(url)[-4:] for url in urls)
    if len(urls) > 1 and (endings != [".deb", ".rpm"] or not all(URL.fullmatch(url) for url in urls)):
        raise ValueError("has spaces; write a space as %20, or give one https URL of a .deb and one of an .rpm")
    return " ".join(urls)


def _package_url(value: str) -> str:
    base, mark, query = value.partition("#")[0].partition("?")
    if base.lower().startswith(("s3:", "gs:")):
        if mark or not BUCKET.fullmatch(base):
            reason = "with letters, digits and . _ ~ + = @ , : - in the path, and no query"
            raise ValueError(f"{base!r} is not s3://BUCKET/PATH or gs://BUCKET/PATH {reason}")
        return base
    checked = _url(base, base, NOT_IN_DIRECTORY)
    if wrong := NOT_IN_QUERY.search(query):
        raise ValueError(f"the query of {base!r} contains {wrong[0]!r}; copy the URL again, without any escaping")
    return f"{checked}?{query}" if query else checked


def without_query(text: str) -> str:
    """Return a text without the queries of the URLs in it."""
    return re.sub(r"\?\S*", "", text)


def repository_url(value: str) -> str:
    """Accept the URL of a directory on a server, or on the host itself."""
    if not value.startswith("file:"):
        return directory_url(value)
    if not re.fullmatch(r"file:///.+", value, re.DOTALL):
        raise ValueError(f"{value!r} is not file:/// and a path, such as file:///srv/repository")
    _check_characters(value, value, NOT_IN_DIRECTORY)
    return value


def _url(value: str, url: str, forbidden: re.Pattern[str]) -> str:
    parts = URL.fullmatch(url)
    if not parts:
        raise ValueError(f"{value!r} is not an http or https address; write https://HOST/PATH")
    if "@" in parts["host"]:
        raise ValueError("contains a user name or password, which every host could read; remove the part up to the @")
    if not HOST.fullmatch(parts["host"]):
        raise ValueError(f"{value!r} has no valid host; write a name in ASCII or an IP address, with :PORT if needed")
    _check_characters(value, parts["rest"], forbidden)
    return f"{parts['scheme'].lower()}://{parts['host']}{parts['rest']}"


def _check_characters(value: str, part: str, forbidden: re.Pattern[str]) -> None:
    if wrong := forbidden.search(part):
        encoded = urllib.parse.quote(wrong[0], safe="", errors="replace")
        raise ValueError(f"{value!r} contains {wrong[0]!r}; write it as {encoded}")
