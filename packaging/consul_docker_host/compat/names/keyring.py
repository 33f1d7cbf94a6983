"""The module of 0.1.0 that is now ``package.archive_sources``."""

from consul_docker_host.package.archive_sources import (
    APT_KEY,
    CHANNELS,
    DEFAULT_CHANNEL,
    KEY_NAME,
    OVERRIDES,
    PACKAGE,
    RPM_KEY,
    RPM_KEY_NAME,
    KeyringFile,
    apt_source,
    apt_source_path,
    keyring_files,
    source_name,
    yum_source,
    yum_source_path,
)

__all__ = [
    "APT_KEY", "CHANNELS", "DEFAULT_CHANNEL", "KEY_NAME", "OVERRIDES", "PACKAGE", "RPM_KEY", "RPM_KEY_NAME",
    "KeyringFile", "apt_source", "apt_source_path", "keyring_files", "source_name", "yum_source", "yum_source_path",
]  # fmt: skip
