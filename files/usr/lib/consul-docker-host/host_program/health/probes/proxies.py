"""Find the files that set a proxy for programs, but no exception for our address, which no proxy reaches."""

from __future__ import annotations

import glob
import json
import re
from typing import Any

from host_program.settings import Host
from host_program.system.files import read_text

OURS = "/etc/profile.d/consul-docker-host.sh"
SHELL_FILES = ("/etc/environment", "/etc/profile", "/etc/profile.d/*.sh")
SYSTEMD_FILES = ("/etc/systemd/system.conf", "/etc/systemd/system.conf.d/*.conf")
DOCKER_FILES = ("/root/.docker/config.json", "/home/*/.docker/config.json")
# Programs read the address of a proxy for HTTP from one of these variables.
PROXY = re.compile(r"^[^#\n]*\b(?:http_proxy|HTTP_PROXY|all_proxy|ALL_PROXY)=[\"']?\S", re.MULTILINE)
EXCEPTION = re.compile(r"\bno_proxy=(.*)", re.IGNORECASE)
FILE_LIMIT = 65536


def look(host: Host) -> tuple[str, ...]:
    """Return the paths of the files, in the order in which they are read."""
    paths = [path for path in _paths(host, (*SHELL_FILES, *SYSTEMD_FILES)) if _is_without_exception(host, path)]
    paths += [path for path in _paths(host, DOCKER_FILES) if _is_docker_without(host, path)]
    return tuple(paths)


def _paths(host: Host, patterns: tuple[str, ...]) -> list[str]:
    return [
        path[len(host.root) :] for pattern in patterns for path in sorted(glob.glob(glob.escape(host.root) + pattern))
    ]


def _is_without_exception(host: Host, path: str) -> bool:
    if path <= OURS and path.startswith("/etc/profile"):
        # Our own file is read after these, and adds the exception.
        return False
    lines = [line for line in read_text(host.path(path), FILE_LIMIT).splitlines() if not line.lstrip().startswith("#")]
    if not any(PROXY.search(line) for line in lines):
        return False
    return not any(_is_exception(host, match[1]) for line in lines if (match := EXCEPTION.search(line)))


def _is_exception(host: Host, value: str) -> bool:
    items = re.split(r"[\s,;\"']+", value.partition("#")[0])
    return host.built_in.address in items or "*" in items


def _is_docker_without(host: Host, path: str) -> bool:
    try:
        proxies = json.loads(read_text(host.path(path), FILE_LIMIT)).get("proxies")
    except (ValueError, AttributeError, RecursionError):
        return False
    return any(_lacks_exception(host, each) for each in proxies.values()) if isinstance(proxies, dict) else False


def _lacks_exception(host: Host, proxy: Any) -> bool:
    if not isinstance(proxy, dict) or not (proxy.get("httpProxy") or proxy.get("allProxy")):
        return False
    return not _is_exception(host, str(proxy.get("noProxy") or ""))
