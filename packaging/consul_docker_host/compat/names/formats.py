"""The module of 0.1.0 that is now ``package.control``."""

from consul_docker_host.package.control import (
    DEB_RELATIONS,
    DESCRIPTION_WIDTH,
    RPM_ARCHITECTURES,
    RPM_RELATIONS,
    artefact_name,
    control_text,
    long_description,
    paragraphs,
    rpm_description,
)

__all__ = [
    "DEB_RELATIONS", "DESCRIPTION_WIDTH", "RPM_ARCHITECTURES", "RPM_RELATIONS", "artefact_name", "control_text",
    "long_description", "paragraphs", "rpm_description",
]  # fmt: skip
