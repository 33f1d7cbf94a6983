"""The task that validates a project's packages."""

from consul_docker_host.commands.build import read_settings
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import NOTHING_GIVEN, Given
lazy from consul_docker_host.backends import choose_backend
lazy from consul_docker_host.core.programs import find_fpm
lazy from consul_docker_host.testbed import tools
lazy from consul_docker_host.verify.packages import verify as run_validators


def verify(*, settings: Given = NOTHING_GIVEN, strict: bool = False) -> None:
    """Run all validators of the tree and the packages.

    Missing validators are listed; with --strict they are installed, and the task fails if one is still missing.
    """
    work = Workspace()
    chosen = read_settings(work, settings)
    if strict:
        needed = [name for name, each in tools.packages().items() if each.is_needed(["verify", "fpm"])]
        tools.install(["consul", "fpm", *needed]).refuse()
    names = ("nfpm", "fpm") if strict or find_fpm() else ("nfpm",)
    builders = {name: choose_backend(name).backend.build for name in names}
    run_validators(work, chosen, builders=builders, is_strict=strict)
