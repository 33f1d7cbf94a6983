"""The module of 0.1.0 that is now ``core.errors``."""

from consul_docker_host.core.errors import HINTS, BuildError, describe

__all__ = ["HINTS", "BuildError", "describe"]
