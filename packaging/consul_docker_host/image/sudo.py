"""Build an image under sudo: the command that starts it, the caller's Docker logins, and the owner of its files."""

import contextlib
import os
import pwd
import shlex
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from consul_docker_host.core.invocation import LAUNCHER, command
from consul_docker_host.core.run import network_environment
from consul_docker_host.core.workspace import Workspace, cache_path, give
from consul_docker_host.image.bootstrap import CACHE

OUR_VARIABLES = "CONSUL_DOCKER_HOST_"
# Directories with the files of an image's root, whose owners are part of the image.
ROOTS = (CACHE, ".making-")


def sudo_command() -> str:
    """Return the running command line for sudo, which has another PATH and drops variables such as https_proxy."""
    names = sorted({*network_environment(), *(name for name in os.environ if name.startswith(OUR_VARIABLES))})
    kept = [f"--preserve-env={','.join(names)}"] if names else []
    program = LAUNCHER if command() == LAUNCHER else str(Path(sys.argv[0]).absolute())
    return shlex.join(["sudo", *kept, program, *sys.argv[1:]])


def docker_environment() -> dict[str, str]:
    """Return Docker's variables. sudo changes HOME, so DOCKER_CONFIG defaults to the calling user's configuration."""
    variables = {name: value for name, value in os.environ.items() if name.startswith("DOCKER_")}
    try:
        caller = pwd.getpwnam(os.environ["SUDO_USER"])
    except KeyError:
        return variables
    config = Path(caller.pw_dir, ".docker", "config.json")
    if os.access(config, os.R_OK):
        variables.setdefault("DOCKER_CONFIG", str(config.parent))
    return variables


@contextlib.contextmanager
def for_project_owner(work: Workspace) -> Iterator[None]:
    """Give what root writes during the block to the owner of the project, who could not build again otherwise.

    That is build/, dist/images/ and the cache, as far as they are in directories of that user.
    """
    owner = work.project.stat()
    if os.geteuid() != 0 or owner.st_uid == 0:
        yield
        return
    tops = _tops((work.build, work.dist / "images", cache_path()), owner.st_uid)
    try:
        yield
    finally:
        for top in tops:
            give(top, owner.st_uid, owner.st_gid, without=ROOTS)


def _tops(directories: Sequence[Path], user: int) -> list[Path]:
    """Return each directory, or its first parent that is still missing, if it is in a directory of the user."""
    tops = [next(each for each in (path, *path.parents) if each.parent.exists()) for path in directories]
    return [top for top in tops if top.parent.stat().st_uid == user]
