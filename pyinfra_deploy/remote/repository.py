"""The files that add a package repository to a host: deb822 for apt, a repo file for dnf or zypper, and its key.

Paths and bytes are those of the archive's keyring package, so that dpkg and rpm find no changes when it is installed
later. The builder writes the same texts. This package may run without the builder, so a test compares the two.
"""

from collections.abc import Iterable
from urllib.parse import urlsplit

NAME = "consul-docker-host"
CHANNELS = ("stable", "testing")
KEY_FILES = {
    "deb": f"/usr/share/keyrings/{NAME}-archive-keyring.asc",
    "rpm": f"/etc/pki/rpm-gpg/RPM-GPG-KEY-{NAME}",
}


def channels(channel: str) -> tuple[str, ...]:
    """Return the channels of a host that uses ``channel``: testing is added to stable."""
    return CHANNELS[: CHANNELS.index(channel) + 1]


def source_name(channel: str) -> str:
    """Return the name of a channel's source."""
    return NAME if channel == CHANNELS[0] else f"{NAME}-{channel}"


def source_file(family: str, channel: str, *, is_zypper: bool = False) -> str:
    """Return the path of apt's, dnf's or zypper's source of a channel on a host."""
    name = source_name(channel)
    if is_zypper:
        return f"/etc/zypp/repos.d/{name}.repo"
    return f"/etc/yum.repos.d/{name}.repo" if family == "rpm" else f"/etc/apt/sources.list.d/{name}.sources"


def source_files() -> tuple[str, ...]:
    """Return the paths of the sources of all channels, for all package managers."""
    of_zypper = (source_file("rpm", channel, is_zypper=True) for channel in CHANNELS)
    return (*(source_file(family, channel) for family in KEY_FILES for channel in CHANNELS), *of_zypper)


def find_other_channels(listed: Iterable[str], url: str) -> set[str]:
    """Return the channels that files of the host list; apt would refuse all its sources after we added another key."""
    wanted, ours = _locate(f"{url.rstrip('/')}/apt"), source_files()
    entries = (line.split(" ", 2) for line in listed)
    return {suite for address, suite, file in entries if _locate(address) == wanted and file not in ours}


def _locate(url: str) -> tuple[str | None, str]:
    parts = urlsplit(url)
    return parts.hostname, parts.path.rstrip("/")


def source_text(family: str, url: str, channel: str, package: str = NAME) -> str:
    """Return the source of a channel; the repository is in ``apt`` and ``rpm/CHANNEL`` below ``url``."""
    url = url.rstrip("/")
    if family == "rpm":
        lines = [f"[{source_name(channel)}]", f"name={NAME} ({channel})", f"baseurl={url}/rpm/{channel}", "enabled=1"]
        lines += ["gpgcheck=1", "repo_gpgcheck=1", f"gpgkey=file://{KEY_FILES['rpm']}"]
    else:
        lines = ["Types: deb", f"URIs: {url}/apt", f"Suites: {channel}", "Components: main"]
        included = dict.fromkeys(("consul", NAME, f"{NAME}-archive-keyring", package))
        lines += [f"Include: {' '.join(included)}", f"Signed-By: {KEY_FILES['deb']}"]
    return "\n".join((*lines, ""))
