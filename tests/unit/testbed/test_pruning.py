"""Outdated images are removed, also while another process removes some."""

import os

import docker
from docker.errors import ImageNotFound

from consul_docker_host.testbed import images


def test_an_image_that_vanishes_after_it_was_listed_stops_nothing(monkeypatch, tmp_path):
    tags = [f"{images.REPOSITORY}:host-{number:012x}" for number in range(images.KEPT + 1)]
    monkeypatch.setattr(images, "use_file", lambda tag: tmp_path / tag.rpartition(":")[2])
    for moment, tag in enumerate(tags, 1):
        images.use_file(tag).touch()
        os.utime(images.use_file(tag), (moment, moment))
    listed = [*({"Id": tag, "RepoTags": [tag]} for tag in tags), {"Id": "gone", "RepoTags": None}]
    removed = []

    def inspect(name):
        if name == "gone":
            raise ImageNotFound(name)
        return listed[tags.index(name)]

    client = docker.DockerClient(base_url=f"unix://{tmp_path}/none", version="1.41")
    monkeypatch.setattr(client.api, "images", lambda **_: listed)
    monkeypatch.setattr(client.api, "inspect_image", inspect)
    monkeypatch.setattr(client.api, "remove_image", removed.append)

    images.prune(client, tags[-1])

    assert removed == tags[:1]
