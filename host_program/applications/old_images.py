"""Remove the images that only versions before an application's previous one have used."""

from __future__ import annotations

import hashlib
import json

from host_program.applications import compose, memory, project, serving
from host_program.applications.memory import Memory
from host_program.applications.project import Application
from host_program.containers.registrar import engine
from host_program.system.files import read_text
from host_program.system.output import say
from host_program.system.process import run


def key_of(application: Application, images: dict[str, str]) -> str:
    """Return what tells the package's version, with these images, from other versions."""
    files = read_text(application.host.path(f"{application.shipped}.files"))
    return hashlib.sha256(json.dumps([files, images], sort_keys=True).encode()).hexdigest()


def note(application: Application, stored: Memory, images: dict[str, str], containers: list[serving.Container]) -> None:
    """Add this version to the list, unless it is the last one. A changed secret is no new version."""
    ours = [each for each in containers if serving.label(each, compose.DIGEST)]
    running = {each["Config"]["Image"]: each["Image"] for each in ours}
    if not stored.versions and running.items() - images.items():
        stored.versions.append(("", True, running))
    key = key_of(application, images)
    if not stored.versions or stored.versions[-1][0] != key:
        stored.versions.append((key, False, images))


def remove(application: Application, stored: Memory) -> None:
    """Note that the last version serves, and remove the images from before the previous one that has served."""
    *earlier, (key, _, images) = stored.versions
    previous = max((at for at, (other, has_served, _) in enumerate(earlier) if has_served and other != key), default=0)
    stored.versions = [*earlier[previous:], (key, True, images)]
    if not previous:
        return
    others = [Application(application.host, name) for name in project.shipped(application.host)]
    lists = [stored.versions, *(memory.read(each).versions for each in others if each.name != application.name)]
    kept = {pair for versions in lists for _, _, own in versions for pair in own.items()}
    # left_images.py removes those of failed versions.
    old = {pair for _, has_served, own in earlier[:previous] if has_served for pair in own.items()}
    for name, ident in sorted(old - kept):
        remove_image(application, name, ident, is_kept=any(ident == other for _, other in kept))


def remove_image(application: Application, name: str, ident: str, *, is_kept: bool) -> None:
    """Remove an image by its name; by its ID only if it has no name, because another name is somebody else's."""
    image, named = (engine.look_up(application.host, f"/images/{each}/json") or {} for each in (ident, name))
    is_named = named.get("Id") == ident
    if not image or (not is_named and (is_kept or image.get("RepoTags"))):
        return
    # Docker takes one of several names even from an image that is in use.
    users = run("docker", "ps", "--all", "--format={{.Image}}", seconds=compose.SECONDS)
    if not users.is_ok or name in users.out.split():
        return
    if run("docker", "image", "rm", name if is_named else ident, seconds=compose.SECONDS).is_ok:
        say(f"removed the image {name}")
