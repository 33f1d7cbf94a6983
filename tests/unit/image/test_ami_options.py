"""The options of an AMI: every mistake is named before anything is uploaded."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image.ami import only_raw_image, read_accounts, read_tags


def test_the_image_is_the_only_raw_one(tmp_path):
    work, folder = Workspace(own=tmp_path), tmp_path / "dist/images"
    with pytest.raises(BuildError, match=r"dist/images/ has no raw image\n.* image --format raw makes one"):
        only_raw_image(work)
    folder.mkdir(parents=True)
    for name in ("a.raw", "a.raw.sha256", "a.qcow2"):
        (folder / name).touch()
    assert only_raw_image(work) == folder / "a.raw"
    (folder / "b.raw").touch()
    with pytest.raises(BuildError, match=r"2 raw images\n  give one of: dist/images/a.raw, dist/images/b.raw"):
        only_raw_image(work)


def test_tags():
    assert read_tags(["a=b=c", " empty="]) == {"a": "b=c", "empty": ""}
    with pytest.raises(BuildError, match=r"(?s)--tags team: is not KEY=VALUE.*prefix aws:.*is too long"):
        read_tags(["team", "AWS:x=1", "a=" + "b" * 256])


def test_accounts():
    assert read_accounts(["012345678901", " 012345678901"], kms_key="alias/own") == ("012345678901",)
    with pytest.raises(BuildError, match=r"(?s)--share-with 123: is not .*alias/aws/ebs: AWS manages this key"):
        read_accounts(["123"], kms_key="alias/aws/ebs")
