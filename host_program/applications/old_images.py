"""Remove the images that only former versions, a failed release or an application that is gone have used.

This happens once for each good release, when all its applications serve. Until then, an image that nothing uses may
be one that the deploy has pulled for an application whose turn has not come.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os

from host_program import state
from host_program.applications import compose, memory, project, pulled_images, selection, serving
from host_program.applications.memory import Memory
from host_program.applications.project import Application
from host_program.containers.registrar import UnansweredError, engine
from host_program.settings import Host
from host_program.system.files import locked, matching, read_text
from host_program.system.output import say
from host_program.system.process import run

# The key of each application's version, by the application's name.
_Release = dict[str, str]


def remove_left(application: Application) -> None:
    """Remove them if this application has completed a new release. A rollback to the one before finds its images."""
    host = application.host
    # If Docker does not answer, the next run of a unit tries again.
    with locked(host.path(state.SERVED_RELEASE_LOCK)), contextlib.suppress(UnansweredError):
        state.SERVED_RELEASE.remove_unfinished(host)
        release = _serving_release(host)
        former = _former_release(host)
        if release is None or release == former:
            return
        needed = _served_images(host, {*release, *former})
        for record, name, ident in pulled_images.read(host):
            if ident in needed:
                continue
            remove_image(application, name, ident, is_kept=False)
            if not engine.look_up(host, f"/images/{ident}/json"):
                record.remove(host)
        application.write(state.SERVED_RELEASE, json.dumps(release))


def _serving_release(host: Host) -> _Release | None:
    """Return what the host runs; None while an application is still to be updated or removed, or has failed."""
    release = {}
    for name in {*selection.selected(host), *project.started(host)}:
        application = Application(host, name)
        record = application.record()
        versions = memory.read(application).versions
        if not record or record.fingerprint != selection.wanted_fingerprint(application) or not versions:
            return None
        key, has_served, _ = versions[-1]
        if not has_served:
            return None
        release[name] = key
    return release


def _former_release(host: Host) -> _Release:
    """Return the last good release; if none is recorded, it may have had any application that has run here."""
    try:
        return dict(json.loads(state.SERVED_RELEASE.read(host)))
    except (ValueError, TypeError):
        return {os.path.basename(path).rpartition(".")[0]: "" for path in matching(host, state.APPLICATION_MEMORY("*"))}


def _served_images(host: Host, names: set[str]) -> set[str]:
    """Return the IDs of the images with which these applications serve, or have served in their previous version."""
    versions = (version for name in names for version in memory.read(Application(host, name)).versions)
    return {ident for _, has_served, images in versions if has_served for ident in images.values()}


def key_of(application: Application, images: dict[str, str]) -> str:
    """Return what tells the package's version, with these images, from other versions."""
    files = read_text(application.host.path(f"{application.shipped}.files"))
    return hashlib.sha256(json.dumps([files, images], sort_keys=True).encode()).hexdigest()


def note_used(
    application: Application, stored: Memory, images: dict[str, str], containers: list[serving.Container]
) -> None:
    """Add this version to the list, unless it is the last one. A changed secret is no new version."""
    ours = [each for each in containers if serving.label(each, compose.DIGEST)]
    running = {each["Config"]["Image"]: each["Image"] for each in ours}
    if not stored.versions and running.items() - images.items():
        stored.versions.append(("", True, running))
    key = key_of(application, images)
    if not stored.versions or stored.versions[-1][0] != key:
        stored.versions.append((key, False, images))


def remove_old(application: Application, stored: Memory) -> None:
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
