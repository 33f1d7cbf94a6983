"""The name that release 0.3 gave consul_docker_host.maintainers in a checkout. The wheel must not have it."""

from consul_docker_host.compat.devtools import install

install()
