"""The module of 0.1.0 that is now ``package.templates``."""

from consul_docker_host.package.templates import as_json, render_template, template_environment, template_variables

__all__ = ["as_json", "render_template", "template_environment", "template_variables"]
