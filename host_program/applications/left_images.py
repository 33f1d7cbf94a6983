"""Remove the images that we have pulled for a failed release, or for an application that is gone.

This happens once for each good release, when all its applications serve. Until then, an image that nothing uses may
be one that the deploy has pulled for an application whose turn has not come.
"""

from __future__ import annotations

import contextlib
import json
import os

from host_program import state
from host_program.applications import memory, old_images, project, pulled_images, selection
from host_program.applications.project import Application
from host_program.containers.registrar import UnansweredError, engine
from host_program.settings import Host
from host_program.system.files import locked, matching

# The key of each application's version, by the application's name.
_Release = dict[str, str]


def remove(application: Application) -> None:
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
            old_images.remove_image(application, name, ident, is_kept=False)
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
