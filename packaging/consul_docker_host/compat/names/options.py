"""The module options of 7ecead3."""

from consul_docker_host.commands.options import HELP as _HELP

HELP = {**_HELP, "version": _HELP["consul.version"]}
