"""The names that prove.suites had in 0.1.0 and 0.2.0."""

from __future__ import annotations

from consul_docker_host.core.programs import find_validator
from consul_docker_host.core.report import stage
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.maintainers.runner.suites import SUITE_TIMEOUT, scenario_options
from consul_docker_host.testbed import tools

LONG_TIMEOUT = SUITE_TIMEOUT
VALIDATING = frozenset({"unit", "package", "verify"})


def story_options(work: Workspace, *, distro: str, story: str) -> str:
    """Return pytest's options for one distribution and one scenario."""
    return scenario_options(work, distro=distro, word=story)


def ensure_consul() -> None:
    """Link a Consul where the validators look for it, unless the machine has its own."""
    if not find_validator("consul"):
        with stage("downloading or building Consul"):
            tools.link_consul()
