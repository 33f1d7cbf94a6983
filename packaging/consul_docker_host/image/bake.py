"""Install our packages into the root of an image.

No service is started. Only an existing image gets the network, to fetch its updates and what our packages depend on,
and the user's scripts get it.
"""

import shutil
import tempfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from consul_docker_host.core.architectures import own_architecture
from consul_docker_host.core.content import Content, write_content
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import say, stage, warn
from consul_docker_host.core.run import TAIL_LINES, run
from consul_docker_host.core.versions import DEFAULT_CONSUL
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image.ordering import order_after_loading
from consul_docker_host.image.request import Request, require_consul
from consul_docker_host.image.root import (
    ENTER_FOREIGN,
    STEP_SECONDS,
    WITH_US,
    Root,
)
from consul_docker_host.image.token_command import programs_of
from consul_docker_host.package.plan import Rendered
from consul_docker_host.snippets.programs import parts, unused_parts

SCRIPT_SECONDS = 3600.0
BAKE = "var/tmp/bake"
# A script shares this machine's kernel and network, and must not set up their firewall, clock or name by mistake.
CONFINED = ("setpriv", "--bounding-set", "-net_admin,-sys_admin,-sys_boot,-sys_module,-sys_time")


def timeout_factor(request: Request) -> int:
    """Return how many times longer than usual a step may take, because emulated programs are slow."""
    return 1 if request.architecture == own_architecture() else 4


def fill_root(
    work: Workspace, request: Request, root: Root, *, epoch: int, inspect: Callable[[Root], None] = lambda _: None
) -> None:
    """Copy the image's files, our packages and the preloaded images into the root, install them and seal it.

    The user's files and scripts come after the packages. ``inspect`` gets the complete root before it is sealed.
    """
    scripts = work.packaging / "images"
    copy_over(scripts / "every", root.tree)
    if request.base is None:
        copy_over(scripts / "tree", root.tree)
        root.step(scripts / "base.sh", epoch=epoch)
    place = root.tree / BAKE
    (place / "preload").mkdir(parents=True)
    for path in request.debs:
        shutil.copyfile(path, place / path.name)
    for path in request.preload:
        # A container image may have secrets, so only root reads it.
        shutil.copyfile(path, place / "preload" / path.name).chmod(0o600)
    is_online, seconds = request.base is not None, STEP_SECONDS * timeout_factor(request)
    # The pin comes first, because a dependency may fetch Consul from the sources of an existing image.
    shutil.copyfile(work.packaging / "cloud-init" / "parts" / "pin-deb.sh", place / "pin-deb.sh")
    root.step(scripts / "consul.sh", "pin", request.consul_version, DEFAULT_CONSUL, epoch=epoch)
    with stage(f"installing {', '.join(deb.name for deb in request.debs)}"):
        arguments = ["online"] if is_online else []
        root.step(scripts / "bake.sh", *arguments, epoch=epoch, is_online=is_online, seconds=seconds)
    if request.files:
        _stage_own_files(place / "files", request.files)
        root.step(scripts / "files.sh", epoch=epoch)
    for script in request.scripts:
        _run_script(work, request, root, script, epoch=epoch)
    limit_logs = parts(work.packaging / "cloud-init", "docker-logs", without=unused_parts(""))
    _stage_file(place / "docker-logs.sh", limit_logs.encode(), 0o644)
    root.step(scripts / "docker-logs.sh", epoch=epoch)
    if request.consul_version and (version := root.step(scripts / "consul.sh", "version", epoch=epoch).stdout.strip()):
        require_consul(request, version, source=f"--base {request.base}" if request.base else "the image")
    if request.preload:
        order_after_loading(root.tree, (file.path for file in request.files))
    inspect(root)
    root.step(scripts / "seal.sh", epoch=epoch)
    _warn_of_missing(work, request, root, epoch=epoch)


def _warn_of_missing(work: Workspace, request: Request, root: Root, *, epoch: int) -> None:
    """Warn of each program of the token command that the root lacks; the boot test does not run that command."""
    if programs := programs_of(request.token_command):
        for program in root.step(work.packaging / "images" / "missing.sh", *programs, epoch=epoch).stdout.split():
            warn(
                f"consul.join_token_command runs {program}, which the image does not have, so its hosts cannot join; "
                "add its package to package.depends, or install it by image.files or image.scripts"
            )


def _stage_own_files(directory: Path, files: tuple[Rendered, ...]) -> None:
    for note in dict.fromkeys(file.note for file in files if file.note):
        say(note)
    for file in files:
        path = directory / file.path
        if file.link:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.symlink_to(file.link)
        else:
            _stage_file(path, file.content, file.mode)


def _stage_file(path: Path, content: Content, mode: int) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    write_content(content, path)
    path.chmod(mode)


def _run_script(work: Workspace, request: Request, root: Root, script: Path, *, epoch: int) -> None:
    """Run a script of the user in the root, with the network; raise BuildError with its name if it fails."""
    inside, name = f"{BAKE}/scripts/{script.name}", f"--script {work.shown(script)}"
    _stage_file(root.tree / inside, script, 0o755)
    runner, seconds = work.packaging / "images" / "script.sh", SCRIPT_SECONDS * timeout_factor(request)
    online = replace(root, enter=ENTER_FOREIGN, emulated=(*root.emulated, *CONFINED))
    try:
        with stage(f"running {script.name}"):
            result = online.step(runner, f"/{inside}", epoch=epoch, is_online=True, seconds=seconds, check=False)
    except BuildError as error:
        raise BuildError(f"{name}: did not finish within {seconds / 60:.0f} minutes; no image was made") from error
    if result.returncode:
        tail = "".join(f"\n    {line}" for line in result.output.splitlines()[-TAIL_LINES:])
        hint = "scripts run in a chroot: they can enable units, but not start services or change the kernel"
        raise BuildError(f"{name}: exited with {result.returncode}; no image was made{tail}", hint=hint)


def copy_over(folder: Path, tree: Path) -> None:
    """Copy the files of a directory into a root, under the same paths, with modes that no checkout's umask changes."""
    with tempfile.TemporaryDirectory(prefix="image-files-") as copy:
        shutil.copytree(folder, copy, dirs_exist_ok=True)
        for path in (Path(copy), *Path(copy).rglob("*")):
            path.chmod(0o755 if path.stat().st_mode & 0o100 else 0o644)
        run([*WITH_US, "cp", "-a", "--no-preserve=ownership,timestamps", f"{copy}/.", str(tree)])
