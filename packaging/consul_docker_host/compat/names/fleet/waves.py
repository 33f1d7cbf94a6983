"""The names that ``fleet.waves`` had in 0.2.0 and before."""

from __future__ import annotations

from consul_docker_host.fleet.planning import waves

# calls/fleet.py adds this function.
has_shown = vars(waves)["any_succeeded"]
