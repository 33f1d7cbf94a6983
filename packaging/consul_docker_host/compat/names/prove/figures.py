"""The names that prove.figures had in 0.1.0 and 0.2.0."""

from consul_docker_host.maintainers.runner.results import FIGURES_VARIABLE

VARIABLE = FIGURES_VARIABLE
