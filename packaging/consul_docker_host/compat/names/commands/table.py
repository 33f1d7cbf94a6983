"""The names that commands.table had in 0.2.0."""

from consul_docker_host.maintainers.commands.table import OF_CHECKOUT

__all__ = ["OF_CHECKOUT"]
