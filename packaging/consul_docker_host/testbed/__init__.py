"""The test environment: a Docker engine, base images, and hosts that boot systemd in containers."""

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import ROOT

SOURCES = ROOT / "packaging" / "testbed"


class NeedsRootError(BuildError):
    """Only root can make a base image here."""


def script(name: str) -> str:
    """Return the text of a script, for `sh -c`."""
    return (SOURCES / name).read_text()
