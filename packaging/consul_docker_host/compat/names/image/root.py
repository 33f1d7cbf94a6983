"""The names that ``image.root`` had in 0.1.0."""

from __future__ import annotations

import shlex

from consul_docker_host.image.bake import BAKE, ENTER, ISOLATED, STEP_SECONDS, WITH_US, clamp_times, copy_over
from consul_docker_host.image.bake import Root as _Root
from consul_docker_host.image.bake import fill_root as bake

__all__ = ["BAKE", "ENTER", "ISOLATED", "STEP_SECONDS", "WITH_US", "Root", "bake", "clamp_times", "copy_over"]


class Root(_Root):
    """A root whose ``enter`` may also be the text of a script, which gets the root and the arguments of a shell."""

    def command(self, *argv: str) -> list[str]:
        """Return the command that runs a program in the root."""
        enter: object = self.enter
        if isinstance(enter, str):
            return [*self.isolated, "sh", "-c", enter, str(self.inside), "-c", shlex.join(argv)]
        return super().command(*argv)
