"""The names that prove.consul_binary had in 0.1.0 and 0.2.0."""

from __future__ import annotations

from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed.consul_binary import SOURCE, VERSIONS, is_buildable
from consul_docker_host.testbed.golang import build_program


def build_from_source(version: str, target: Path, machine: str = "") -> None:
    """Build the version that go.mod pins."""
    if not is_buildable(version):
        raise BuildError(f"{SOURCE}/go.mod does not pin Consul {version}", hint=f"only {VERSIONS[0]} can be built")
    build_program(SOURCE, "github.com/hashicorp/consul", target, architecture=machine)
