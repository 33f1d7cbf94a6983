"""The short flags of version 0.1.0 differ from task to task. They work, with a warning, and no help lists them."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from consul_docker_host.core.report import warn

SUITE = {"long": "l", "args": "a"}
DEPLOY = {"inventory": "i", "limit": "l", "waves": "w", "dry": "d", "json": "j"}
# By task and parameter. -s for --settings is not deprecated.
DEPRECATED: dict[str, dict[str, str]] = {
    **{task: {"backend": "b"} for task in ("build", "build.deb", "build.rpm")},
    **{f"bench.{name}": {"rounds": "r"} for name in ("build", "deploy", "host", "install", "repo")},
    **{f"test.{name}": SUITE for name in ("unit", "package", "repository", "deploy", "vm", "image")},
    "bench.image": {"suite": "s", "with_": "w", "rounds": "r"},
    "consul": {"version": "v", "archive": "a", "hashicorp_key": "h", "backend": "b"},
    "deploy": DEPLOY,
    "deploy.remove": DEPLOY,
    "image": {
        "base": "b",
        "format": "f",
        "with_": "w",
        "preload": "p",
        "size": "i",
        "mirror": "m",
        "bios": "o",
        "fresh": "r",
        "accel": "a",
        "settings": "e",
    },
    "image.ami": {"image": "i", "region": "r", "name": "n", "dry": "d"},
    "image.diff": {"old": "o", "new": "n"},
    "repo": {"channel": "c", "key": "k", "with_consul": "w"},
    "repo.key": {"folder": "f", "add": "a"},
    "test": {"long": "l"},
    "test.install": {"distro": "d", "story": "s", **SUITE},
}
# `image -s` was --suite, which had only these values, and is now --settings.
IMAGE_SUITES = ("bookworm", "trixie")


def accept_deprecated(task: str, options: Mapping[str, Any], words: Sequence[str]) -> dict[str, Any]:
    """Return the options that the command line ``words`` means, and warn about its deprecated flags."""
    typed = {word[:2] for word in words}
    for name, letter in DEPRECATED.get(task, {}).items():
        if f"-{letter}" in typed and options.get(name):
            warn(f"{task}: -{letter} is deprecated; use --{name.rstrip('_').replace('_', '-')}")
    meant = dict(options)
    if task == "image" and "-s" in typed:
        for suite in (name for name in options["settings"] or () if name in IMAGE_SUITES):
            warn(f"image: -s {suite} is deprecated; use --suite {suite}")
            meant |= {"suite": suite, "settings": [name for name in meant["settings"] if name != suite]}
    return meant


def hide_deprecated(task: str, rows: Iterable[tuple[str, str | None]]) -> list[tuple[str, str | None]]:
    """Return the rows of a task's help without its deprecated flags, in Invoke's order."""
    hidden = {f"-{letter}" for letter in DEPRECATED.get(task, {}).values()}
    shown = [(", ".join(flag for flag in flags.split(", ") if flag[:2] not in hidden), text) for flags, text in rows]
    return sorted(shown, key=lambda row: (not row[0].startswith("--"), re.sub(r"^-+(\[no-\])?|=.*", "", row[0])))
