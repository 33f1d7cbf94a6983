"""Warn about names that remain only for deploys written against version 0.1.0."""

import functools
import sys


@functools.cache
def warn_deprecated(name: str, replacement: str) -> None:
    """Print the warning once, however many hosts there are."""
    sys.stderr.write(f"warning: pyinfra_deploy.{name} is deprecated; use {replacement}\n")
