"""Which options install the security updates of an existing image; tests/image/test_updates.py installs real ones."""

import dataclasses
from pathlib import Path

import pytest

from consul_docker_host import image
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image.updates import Updates
from tests.unit.image.test_image import REQUEST


class HandedOverError(Exception):
    """Ends the build when it begins to fill the image."""


@pytest.mark.parametrize(
    ("fresh", "cached", "is_wanted"), [(False, False, True), (True, False, True), (False, True, False)]
)
def test_only_cached_leaves_the_updates_out_and_only_fresh_requires_the_archive(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *, fresh: bool, cached: bool, is_wanted: bool
) -> None:
    def fill_image(*_: object, updates: Updates, **__: object) -> None:
        raise HandedOverError(updates)

    monkeypatch.setattr(image, "copy_disk", lambda *_, **__: None)
    monkeypatch.setattr(image, "fill_image", fill_image)
    work, place = Workspace(root=ROOT), image.Place(scratch=tmp_path)
    request = dataclasses.replace(REQUEST, base=Path("cloud.raw"), debs=(Path("acme_1.0.0_all.deb"),))
    with pytest.raises(HandedOverError) as caught:
        image.make_image(work, request, place, fresh=fresh, cached=cached, has_boot_test=False, is_emulated=False)
    (updates,) = caught.value.args
    assert updates.is_wanted is is_wanted
    assert updates.needs_archive is fresh
