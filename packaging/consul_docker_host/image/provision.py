"""Read the user's own files and scripts for an image, and refuse those that an image must not have."""

from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

from consul_docker_host.core.content import find_lines, read_content
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.incomplete import refuse_incomplete
from consul_docker_host.core.workspace import Workspace, only_one
from consul_docker_host.image.request import check_each, find_file
from consul_docker_host.package.overlay import check_line_ends, render_overlay
from consul_docker_host.package.plan import Rendered
from consul_docker_host.package.plans import make_plan
from consul_docker_host.package.secrets import JOIN_TOKEN, PRIVATE_KEY
from consul_docker_host.settings.model import Settings


def find_directories(paths: Sequence[str]) -> tuple[Path, ...]:
    """Return the directories of ``--files``."""
    return check_each(_find_directory, paths)


def _find_directory(path: str) -> Path:
    refuse_incomplete(Path(path), f"--files {path}")
    if not Path(path).is_dir():
        hint = "give a directory that is laid out as the image: DIR/etc/motd becomes /etc/motd"
        raise BuildError(f"--files {path}: no such directory", hint=hint)
    return Path(path).absolute()


def read_files(work: Workspace, settings: Settings, directories: Sequence[Path]) -> tuple[Rendered, ...]:
    """Return the files in these directories by the rules of the overlay; of two with one path the later one counts."""
    if not directories:
        return ()
    with only_one(work):
        plan = make_plan(settings, work)
    packaged, day = [entry.path for entry in plan.entries], datetime.fromtimestamp(plan.epoch, UTC).date().isoformat()
    files: dict[str, Rendered] = {}
    for directory in directories:
        overlay = settings.overlay.model_copy(update={"directory": str(directory), "modes": {}, "replace": ()})
        try:
            found = render_overlay(settings.model_copy(update={"overlay": overlay}), work, ours=packaged, day=day)
        except BuildError as error:
            raise BuildError(f"--files {error.message.removeprefix('overlay.directory: ')}", hint=error.hint) from None
        files |= {file.path: file for file in found}
    return tuple(files.values())


def find_scripts(paths: Sequence[str]) -> tuple[Path, ...]:
    """Return the scripts of ``--script``, in their order."""
    return check_each(_find_script, paths)


def _find_script(path: str) -> Path:
    script = find_file(path, "--script")
    # A shell runs a script that names no interpreter.
    name = "script" if read_content(script, 2) == b"#!" else "script.sh"
    for error in check_line_ends(Rendered(path=name, content=script, mode=0o755, origin=f"--script {path}")):
        raise error
    for pattern, name in ((PRIVATE_KEY, "a private key"), (JOIN_TOKEN, "a join token")):
        for line in find_lines(script, pattern):
            hint = "everybody who gets the image can read it: remove it here, and copy it to each host"
            raise BuildError(f"--script {path}:{line}: contains {name}", hint=hint)
    return script
