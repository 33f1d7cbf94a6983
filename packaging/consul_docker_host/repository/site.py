"""Exchange the repository with the web server that serves it, by rsync."""

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from consul_docker_host.core.report import stage
from consul_docker_host.core.run import run
from consul_docker_host.repository.swap import SIGNED

PASSED = ("RSYNC_RSH", "SSH_AUTH_SOCK")
SECONDS = 3600.0
HINT = "--site needs rsync on both machines, and an existing directory such as deploy@example.com:/var/www/packages"


@contextlib.contextmanager
def changing_site(site: str, folder: Path) -> Iterator[None]:
    """Fetch the site into ``folder``, and upload that if the block succeeds; do neither without a site."""
    if not site:
        yield
        return
    remote, local = f"{site.rstrip('/')}/", f"{folder}/"
    with stage(f"fetching {site}"):
        folder.parent.mkdir(parents=True, exist_ok=True)
        _copy(remote, local)
    yield
    with stage(f"uploading to {site}"):
        # No index may name a package that is not there yet.
        _copy(local, remote, *(f"--exclude={name}*" for name in SIGNED))
        # Other files of the site stay, such as an .htaccess.
        _copy(local, remote, "--delete-after", "--filter=protect /*")


def _copy(source: str, target: str, *options: str) -> None:
    environment = {name: os.environ[name] for name in PASSED if name in os.environ}
    # Two signatures of one second have the same size and time.
    argv = ["rsync", "--archive", "--modify-window=-1", *options, "--", source, target]
    run(argv, env=environment, timeout=SECONDS, hint=HINT)
