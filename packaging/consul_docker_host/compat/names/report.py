"""The module of 0.1.0 that is now ``core.report``."""

from consul_docker_host.core.report import SLOW_SECONDS, is_terminal, say, stage, table

__all__ = ["SLOW_SECONDS", "is_terminal", "say", "stage", "table"]
