"""Choose one of the examples in docs/pipelines for a project, and fill in where it gets the builder."""

import importlib.metadata
import json
import re
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlsplit

from consul_docker_host.core.checkout import ask_git
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.extras import DISTRIBUTION
from consul_docker_host.core.workspace import Workspace

VARIABLE = "CDH_SOURCE"
EXAMPLE_SOURCE = "git+https://git.example.com/consul-docker-host.git@COMMIT"
NONE = "none"
# What needs no escape within the quotes of YAML and Groovy.
PLAIN = re.compile(r"[\w+:/@.~%-]+", re.ASCII)


@dataclass(frozen=True, slots=True, kw_only=True)
class Server:
    """A server that runs pipelines: its example, and the path at which it looks for the file."""

    example: str
    path: str


SERVERS = {
    "github": Server(example="github.yml", path=".github/workflows/cdh.yml"),
    "gitlab": Server(example="gitlab-ci.yml", path=".gitlab-ci.yml"),
    "jenkins": Server(example="Jenkinsfile", path="Jenkinsfile"),
}


def choose(project: Path, name: str) -> Server | None:
    """Return the named server; without a name, the one that the project's files or its remote suggest."""
    if name.lower() == NONE:
        return None
    if name and name.lower() not in SERVERS:
        raise BuildError(f"--pipeline {name}: unknown", hint=f"use {', '.join(SERVERS)} or {NONE}")
    if name:
        return SERVERS[name.lower()]
    present = [server for server in SERVERS.values() if (project / server.path).exists()]
    if present:
        return present[0]
    return SERVERS["gitlab" if "gitlab" in ask_git(project, "remote", "get-url", "origin") else "github"]


def text_of(server: Server, work: Workspace, *, source: str) -> str:
    """Return a server's pipeline, which installs the builder from ``source`` if there is one."""
    text = (work.root / "docs" / "pipelines" / server.example).read_text()
    return text.replace(EXAMPLE_SOURCE, source or EXAMPLE_SOURCE)


def installed_from() -> str:
    """Return the URL from which another machine gets this builder; empty if it was installed from a local path."""
    try:
        record = importlib.metadata.distribution(DISTRIBUTION).read_text("direct_url.json")
    except importlib.metadata.PackageNotFoundError:
        return ""
    return source_of(record or "{}")


def source_of(record: str) -> str:
    """Return the requirement that an installer's record (PEP 610) names, without credentials."""
    origin = json.loads(record)
    url = urlsplit(origin.get("url", ""))
    if url.scheme not in {"http", "https", "ssh"}:
        return ""
    user = "git@" if url.username == "git" else ""
    source = f"{url.scheme}://{user}{url.netloc.rpartition('@')[2]}{url.path}"
    if "vcs_info" in origin:
        source = f"{origin['vcs_info']['vcs']}+{source}@{origin['vcs_info']['commit_id']}"
    return source if PLAIN.fullmatch(source) else ""
