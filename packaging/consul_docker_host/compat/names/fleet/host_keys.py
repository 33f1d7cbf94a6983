"""The names that ``fleet.host_keys`` had in 0.5.0."""

from __future__ import annotations

from consul_docker_host.fleet.paramiko_login import SETTING, fingerprint, refuse_unknown_keys

__all__ = ["SETTING", "fingerprint", "refuse_unknown_keys"]
