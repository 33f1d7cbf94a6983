"""The names that prove.repeat had in 0.1.0 and 0.2.0."""

from consul_docker_host.maintainers.runner.repeat import case_named

story_named = case_named
