"""Get the container images of the applications, so that a first boot needs no registry."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from consul_docker_host.core import proxy
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.report import stage, warn
from consul_docker_host.core.run import Result, find_program, network_environment, run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image.declared import place_of
from consul_docker_host.image.request import Request, require_architecture
from consul_docker_host.image.saved_images import container_architecture, full_name, names_in
from consul_docker_host.image.sudo import docker_environment
from consul_docker_host.package.applications import needs_of
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.sources import Source

DOCKER_SECONDS = 3600.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Missing:
    """An image that no file has. ``place`` names its application for messages; ``is_optional``: hosts may pull it."""

    image: str
    place: str
    is_optional: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Wanted:
    """What the applications add to a request: their files by the names in the image, and the images that these lack."""

    files: dict[str, Path]
    missing: tuple[Missing, ...]


class _UnavailableError(Exception):
    """Neither Docker nor skopeo can provide an image; the text says why."""


def find_wanted(work: Workspace, settings: Settings, request: Request, sources: Sequence[Source] = ()) -> Wanted:
    """Return what the applications need; one BuildError has every file and reference that cannot be preloaded."""
    mistakes, files = Mistakes(), dict[str, Path]()
    archives = {path.resolve(): "--preload" for path in request.preload}
    for index, application in enumerate(settings.applications):
        place = f"{place_of(sources, 'applications', index, 'images')}: applications.{index + 1}.images:"
        for number, name in enumerate(application.images, 1):
            if (path := (work.project / name).resolve()) not in archives:
                # Two applications may each have an image.tar.
                archives[path], files[f"{application.name}.{number}.{path.name}"] = place, path
    found = []
    for path, place in archives.items():
        with mistakes.collected():
            found.append(names_in(path, place))
            if path in files.values():
                require_architecture(f"{place} {path}", container_architecture(path), request.architecture)
    mistakes.refuse()
    names = {name for each in found for name in each or ()}
    missing = [each for each in _needed(work, settings, sources, mistakes) if full_name(each.image) not in names]
    mistakes.refuse()
    if None in found:
        for each in missing:
            warn(f"{each.place}: only the boot test can tell whether a file has {each.image}")
        missing = []
    return Wanted(files=files, missing=tuple(missing))


def _needed(work: Workspace, settings: Settings, sources: Sequence[Source], mistakes: Mistakes) -> Iterator[Missing]:
    """Yield the images that can be preloaded, and report the others."""
    for index, application in enumerate(settings.applications):
        place = f"{place_of(sources, 'applications', index, 'name')}: application {application.name}"
        needs, is_optional = needs_of(application, settings, work), application.name in settings.test.needs_network
        for image in (*needs.images, *needs.open_images):
            each = Missing(image=image, place=place, is_optional=is_optional)
            with mistakes.collected():
                if image in needs.open_images:
                    _give_up(each, "a variable in its name has no value", "give it the hosts' value in test.variables")
                elif "@" in image:
                    _give_up(each, "docker load drops digests", "name the image by a tag alone")
                else:
                    yield each


def _give_up(missing: Missing, reason: str, remedy: str) -> None:
    message = f"{missing.place}: {missing.image} cannot be preloaded: {reason}"
    if not missing.is_optional:
        raise BuildError(message, hint=f"{remedy}; or add the application to test.needs_network, so that hosts pull it")
    warn(f"{message}; hosts will pull it")


def gather(wanted: Wanted, folder: Path, architecture: str) -> tuple[Path, ...]:
    """Return the files to preload, in a new directory; Docker or skopeo provides the missing images."""
    folder.mkdir()
    for name, path in wanted.files.items():
        (folder / name).symlink_to(path)
    mistakes, saved = Mistakes(), set[str]()
    save = _save_with_docker if find_program("docker") else _save_with_skopeo
    for each in wanted.missing:
        if (name := full_name(each.image)) in saved:
            continue
        with mistakes.collected(), stage(f"getting {each.image}"):
            try:
                save(name, folder / f"docker-image-{len(saved) + 1}.tar", architecture)
                saved.add(name)
            except _UnavailableError as error:
                remedy = "write it to a file with docker save, and add that to the application's `images`"
                _give_up(each, f"no file of `images` or `preload` has it, and {error}", remedy)
    mistakes.refuse()
    return tuple(sorted(folder.iterdir()))


def _save_with_docker(name: str, target: Path, architecture: str) -> None:
    """Write an image of this machine's Docker, which pulls it if necessary."""
    done = _fetch("docker", "image", "inspect", "--format={{.Architecture}}", "--", name)
    if done.returncode:
        done = _fetch("docker", "pull", "--quiet", f"--platform=linux/{architecture}", "--", name)
    elif done.stdout.strip() != architecture:
        raise _UnavailableError(f"this machine's Docker has it for {done.stdout.strip()}, not for {architecture}")
    if not done.returncode:
        done = _fetch("docker", "save", f"--output={target}", "--", name)
    if done.returncode:
        raise _UnavailableError("this machine's Docker cannot get it: " + done.stderr.strip().rpartition("\n")[2])


def _save_with_skopeo(name: str, target: Path, architecture: str) -> None:
    """Write an image from its registry with skopeo, which needs no engine."""
    if find_program("skopeo") is None:
        raise _UnavailableError("this machine has no Docker and no skopeo")
    # skopeo ends the path at its first colon, and the directory's name may have one.
    archive = f"docker-archive:{target.name}:{name}"
    done = _fetch("skopeo", f"--override-arch={architecture}", "copy", f"docker://{name}", archive, cwd=target.parent)
    if done.returncode:
        reason = "skopeo cannot get it: " + done.stderr.strip().rpartition("\n")[2]
        reason += f" {proxy.note_of(network_environment())}"
    elif (other := container_architecture(target)) not in ("", architecture):
        reason = f"its registry has it for {other}, not for {architecture}"
    else:
        return
    target.unlink(missing_ok=True)
    raise _UnavailableError(reason)


def _fetch(*argv: str, cwd: Path | None = None) -> Result:
    return run(argv, cwd=cwd, env=network_environment() | docker_environment(), timeout=DOCKER_SECONDS, check=False)
