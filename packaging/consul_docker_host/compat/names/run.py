"""The module of 0.1.0 that is now ``core.run``."""

from consul_docker_host.core.run import (
    DEFAULT_TIMEOUT,
    END_SECONDS,
    NETWORK,
    PASSED,
    SYSTEM_PATH,
    TAIL_LINES,
    Result,
    base_environment,
    command_line,
    end_running,
    failure_text,
    find_program,
    follow,
    network_environment,
    program_path,
    run,
    start,
)

__all__ = [
    "DEFAULT_TIMEOUT", "END_SECONDS", "NETWORK", "PASSED", "SYSTEM_PATH", "TAIL_LINES", "Result", "base_environment",
    "command_line", "end_running", "failure_text", "find_program", "follow", "network_environment", "program_path",
    "run", "start",
]  # fmt: skip
