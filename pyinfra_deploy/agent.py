"""Deprecated: ASK, the start of a shell command that calls the host's own agent."""

from __future__ import annotations

from pyinfra_deploy import script
from pyinfra_deploy.deprecated import warn_deprecated

warn_deprecated("agent", "facts.Api or script.agent_command")

ASK = script.text_of("ask.sh")
