"""The names that commands.build had in 0.1.0 and 0.2.0."""

from consul_docker_host.maintainers.commands.release import lock

__all__ = ["lock"]
