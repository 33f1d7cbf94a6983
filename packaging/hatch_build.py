"""Put the builder into the wheel. pyproject.toml maps the rest of packaging/ to the builder's data/."""

from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class Builder(BuildHookInterface):  # type: ignore[type-arg]  # its parameters differ between versions
    """Adds what Hatchling's table of sources cannot map: a subdirectory of a mapped directory, and a single file."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Add the files, except to an editable installation, which runs from the checkout."""
        if version != "editable":
            build_data["force_include"] |= {
                "packaging/consul_docker_host": "consul_docker_host",
                "CHANGELOG.md": "consul_docker_host/data/CHANGELOG.md",
            }
