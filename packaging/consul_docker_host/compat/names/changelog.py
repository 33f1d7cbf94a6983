"""The module of 0.1.0 that is now ``package.changelog``."""

from consul_docker_host.package.changelog import (
    HEADING,
    LATEST,
    Release,
    as_chglog,
    as_debian,
    as_spec,
    for_version,
    read_changelog,
    source_date_epoch,
)

__all__ = [
    "HEADING", "LATEST", "Release", "as_chglog", "as_debian", "as_spec", "for_version", "read_changelog",
    "source_date_epoch",
]  # fmt: skip
