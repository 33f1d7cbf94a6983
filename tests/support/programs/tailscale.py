"""The part of Tailscale that sets up a host's DNS, built from its own source; its header says what is missing."""

from pathlib import Path

from consul_docker_host.core.workspace import built_once, cache_folder, content_key
from consul_docker_host.testbed.golang import build_program

SOURCE = Path(__file__).with_name("tailscale-source")


def program_name() -> str:
    """Return the program's name in the cache."""
    return content_key([path.read_bytes() for path in sorted(SOURCE.iterdir())])[:12]


def tailscale_program() -> Path:
    """Return the program, built on the first call."""
    place = cache_folder("tailscale-source") / program_name()
    return built_once(place, lambda target: build_program(SOURCE, ".", target))
