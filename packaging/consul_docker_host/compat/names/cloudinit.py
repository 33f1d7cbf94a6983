"""The module of 0.1.0 that is now ``snippets.cloudinit``; it writes today's snippets."""

from __future__ import annotations

import gzip
import json
import re
from dataclasses import replace
from pathlib import Path
from typing import Any

from consul_docker_host.core.programs import python_program
from consul_docker_host.core.run import run
from consul_docker_host.package.plan import MOVED, Entry, Plan
from consul_docker_host.snippets import cloudinit as today
from consul_docker_host.snippets import writer
from consul_docker_host.snippets.cloudinit import LEFT_OUT, first_choice, host_path, repository_snippet, root_file
from consul_docker_host.snippets.programs import SCRIPTS

__all__ = [
    "APPEND", "COMMENT", "CONSUL_SOURCE", "FULL_LIMIT", "HEADER", "LEFT_OUT", "MOVED", "SIZE_LIMIT", "dump",
    "first_choice", "gzipped_size", "host_path", "inline_snippet", "limit_of", "minified", "repository_snippet",
    "root_file", "snippet_text", "snippets", "write_snippets",
]  # fmt: skip

SIZE_LIMIT = 16 * 1024
FULL_LIMIT = 48 * 1024
HEADER = """#cloud-config
# {title}
# Made by consul-docker-host {version}. A change belongs in the settings of the build, or on the host in
# /etc/default/consul-docker-host.
"""
APPEND = [{"name": "list", "settings": ["append"]}, {"name": "dict", "settings": ["no_replace", "recurse_list"]}]
COMMENT = re.compile(r"[#;](?![A-Z_]+=)|\n|Documentation=man:")
CONSUL_SOURCE = """\
# Consul comes from HashiCorp's own repository (https://www.hashicorp.com/official-packaging-guide). Add two files
# to `write_files`, and `consul` to `packages`: their key (https://apt.releases.hashicorp.com/gpg) as
# /usr/share/keyrings/hashicorp-archive-keyring.asc, and as /etc/apt/sources.list.d/hashicorp.sources
#   Types: deb
#   URIs: https://apt.releases.hashicorp.com
#   Suites: bookworm
#   Components: main
#   Signed-By: /usr/share/keyrings/hashicorp-archive-keyring.asc
"""


def snippets(plan: Plan) -> dict[str, str]:
    """Return the snippets by file name, whatever their size: today's files exceed the limits of ``limit_of``."""
    made = {"inline.yaml": inline_snippet(plan), "inline-full.yaml": inline_snippet(plan, is_full=True)}
    return made | ({"repository.yaml": repository_snippet(plan)} if plan.repository.key else {})


def inline_snippet(plan: Plan, *, is_full: bool = False) -> str:
    """Return the cloud-config that contains the package's core files, or all of them."""
    entries = tuple(entry for entry in plan.entries if is_full or getattr(entry, "is_core", True))
    return today.inline_snippet(replace(plan, entries=entries), SCRIPTS)


def snippet_text(plan: Plan, entry: Entry, *, is_full: bool) -> str:
    """Return a file as the snippets contain it, which is unchanged in both."""
    del is_full
    return (plan.tree / entry.path).read_text(encoding="utf-8")


def dump(config: dict[str, Any], *, title: str, plan: Plan, note: str = "") -> str:
    """Return a snippet's text: the header with a ``note`` below it, then the cloud-config."""
    return HEADER.format(title=title, version=plan.version) + note + writer.dump(config)


def write_snippets(made: dict[str, str], folder: Path) -> tuple[Path, ...]:
    """Write the snippets into a directory and return their paths."""
    for name, text in made.items():
        today.write_snippet(text, folder / name)
    return tuple(folder / name for name in made)


def limit_of(name: str) -> tuple[int, str]:
    """Return a snippet's limit in gzipped bytes, and the clouds that have it."""
    return (FULL_LIMIT, "Azure and OpenStack") if name == "inline-full.yaml" else (SIZE_LIMIT, "EC2")


def gzipped_size(text: str) -> int:
    """Return the size of the compressed text in bytes."""
    return len(gzip.compress(text.encode(), compresslevel=9, mtime=0))


def minified(text: str) -> str:
    """Return a shell script, unit, drop-in or JSON without comments and unneeded spaces; scripts need shfmt."""
    if text.startswith("{"):
        return json.dumps(json.loads(text), ensure_ascii=False, separators=(",", ":")) + "\n"
    if text.startswith("#!") or "# shellcheck shell=sh" in text:
        return run([python_program("shfmt"), "-ln=posix", "-mn"], stdin=text).stdout
    return "".join(line for line in text.splitlines(keepends=True) if not COMMENT.match(line))
