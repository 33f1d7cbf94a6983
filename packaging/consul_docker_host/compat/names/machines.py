"""The module of 0.1.0 that is now ``core.architectures``."""

from consul_docker_host.core.architectures import (
    ARCHITECTURES,
    ELF,
    ELF_MACHINES,
    architecture_of,
    is_program,
    own_architecture,
)

__all__ = ["ARCHITECTURES", "ELF", "ELF_MACHINES", "architecture_of", "is_program", "own_architecture"]
