"""The lines in which a build says what its settings leave open, or what hosts lose by them."""

from collections.abc import Iterator

from consul_docker_host.package.standalone import newer_tokens
from consul_docker_host.settings.model import Settings
lazy from host_program.consul import releases


def list_advice(settings: Settings, *, has_standalone: bool, is_for_user_data: bool = True) -> Iterator[str]:
    """Yield the lines of a build; ``has_standalone``: it has written the standalone snippets."""
    has_standalone = has_standalone and is_for_user_data
    if settings.applications and is_for_user_data:
        others = "" if settings.cloud_init.install_programs else ", or user data without cloud_init.install_programs,"
        yield f"applications need Docker Compose 2: install.sh brings it, but hosts of inline.yaml{others} must have it"
    registrator = settings.registrator
    if registrator.enabled and (has_standalone or registrator.engine == "image") and "@" not in registrator.image:
        hosts = "hosts" if registrator.engine == "image" else "standalone hosts"
        yield (
            f"registrator.image has no digest: {hosts} give Docker's socket to whatever {registrator.image} names"
            " when they pull it; append @sha256:DIGEST, which `docker pull` prints"
        )
    if has_standalone:
        yield from lost_tokens(settings)


def lost_tokens(settings: Settings) -> Iterator[str]:
    """Yield a line for each token of a standalone host that the Consul of the settings cannot use."""
    series = releases.series_of(settings.consul.version)
    for since, loss in newer_tokens(settings).values():
        if series and series < since:
            yield f"consul.version is {settings.consul.version}, and {loss}"
