"""The files of the test environment."""

from consul_docker_host.core.workspace import ROOT

SOURCES = ROOT / "packaging" / "testbed"


def script(name: str) -> str:
    """Return the text of a script, for `sh -c`."""
    return (SOURCES / name).read_text()
