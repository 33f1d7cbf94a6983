"""The files that lead a machine to the archive: its key, apt's source and dnf's repo file.

The keyring package, the repository's files to copy and the cloud-init snippet all use these texts, byte for byte, so
dpkg asks no question about a file that was copied by hand before the package came. The deploy runs without the builder
and has its own texts; a test compares them with these.
"""

import re
from collections.abc import Iterator

from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.package.description import Format
from consul_docker_host.package.plan import Rendered, RepositoryPlan

PACKAGE = f"{PROJECT}-archive-keyring"
INCLUDED = ("consul", PROJECT, PACKAGE)
CHANNELS = ("stable", "testing")
# Every machine has this channel; testing is added to it.
DEFAULT_CHANNEL, TESTING = CHANNELS
KEY_NAME = f"{PACKAGE}.asc"
APT_KEY = f"usr/share/keyrings/{KEY_NAME}"
APT_PIN = f"etc/apt/preferences.d/{PROJECT}"
OVERRIDES = f"""\
# The package exists to install the archive's address together with its key.
{PACKAGE}: package-installs-apt-sources *
# The preference is about this archive alone: no other package of a host can come from it.
{PACKAGE}: package-installs-apt-preferences *
# The package diverts a file of its own, and dpkg does that only for a local diversion.
{PACKAGE}: package-uses-local-diversion *
"""
# What the field Include of the source says to apt 3.1 and later (apt_preferences(5)).
PIN = f"""\
Explanation: This archive cannot replace another package of this host.
Package: *
Pin: release o={PROJECT}
Pin-Priority: -1

Package: {" ".join(INCLUDED)}
Pin: release o={PROJECT}
Pin-Priority: 500
"""
RPM_KEY_NAME = f"RPM-GPG-KEY-{PROJECT}"
RPM_KEY = f"etc/pki/rpm-gpg/{RPM_KEY_NAME}"


def source_name(channel: str) -> str:
    """Return the name of a channel's files, without suffix: testing is a source beside stable, not instead of it."""
    return PROJECT if channel == DEFAULT_CHANNEL else f"{PROJECT}-{channel}"


def apt_source_path(channel: str) -> str:
    """Return the path of apt's source on a host."""
    return f"etc/apt/sources.list.d/{source_name(channel)}.sources"


def yum_source_path(channel: str) -> str:
    """Return the path of dnf's repo file on a host."""
    return f"etc/yum.repos.d/{source_name(channel)}.repo"


def included(package: str) -> str:
    """Return the names of the packages that may come from the archive; ``package`` is the name in the settings."""
    return " ".join(dict.fromkeys((*INCLUDED, package)))


def apt_source(url: str, channel: str, package: str = PROJECT) -> str:
    """Return apt's source (deb822, sources.list(5)) of a channel."""
    lines = ("Types: deb", f"URIs: {url.rstrip('/')}/apt", f"Suites: {channel}", "Components: main")
    # Since apt 3.1 no other package can come from here; older versions ignore the field.
    return "\n".join((*lines, f"Include: {included(package)}", f"Signed-By: /{APT_KEY}", ""))


def source_pattern(url: str) -> str:
    """Return what `grep -E` finds in any source of the repository; apt ignores the scheme and the login."""
    place = re.sub(r"^\w+://([^/]*@)?", "", url.rstrip("/"))
    return f"^[^#]*[/@]{re.sub(r'[][.+*?(){}|^$]', r'\\\g<0>', place)}/apt/*([[:space:]]|$)"


def yum_source(url: str, channel: str) -> str:
    """Return dnf's repo file of a channel: packages and metadata must both be signed."""
    lines = (
        f"[{source_name(channel)}]",
        f"name={PROJECT} ({channel})",
        f"baseurl={url.rstrip('/')}/rpm/{channel}",
        "enabled=1",
        "gpgcheck=1",
        "repo_gpgcheck=1",
        f"gpgkey=file:///{RPM_KEY}",
    )
    return "\n".join((*lines, ""))


def keyring_files(repository: RepositoryPlan) -> Iterator[Rendered]:
    """Yield the files of the keyring package, except its documentation."""
    texts: dict[Format, dict[str, str]] = {
        "deb": {
            APT_KEY: repository.key,
            apt_source_path(DEFAULT_CHANNEL): apt_source(repository.url, DEFAULT_CHANNEL, repository.package),
            APT_PIN: PIN.replace(included(PROJECT), included(repository.package)),
            f"usr/share/lintian/overrides/{PACKAGE}": OVERRIDES,
        },
        "rpm": {RPM_KEY: repository.key, yum_source_path(DEFAULT_CHANNEL): yum_source(repository.url, DEFAULT_CHANNEL)},
    }
    for name, files in texts.items():
        yield from (Rendered(path=path, content=text.encode(), formats=(name,)) for path, text in files.items())
