"""The module toolbox of 7ecead3."""

from consul_docker_host.core.programs import (
    FPM_VERSION,
    GEMS_VARIABLE,
    Fpm,
    cached_fpm_folder,
    find_fpm,
    install_fpm,
    python_program,
)

__all__ = ["FPM_VERSION", "GEMS_VARIABLE", "Fpm", "cached_fpm_folder", "find_fpm", "install_fpm", "python_program"]
