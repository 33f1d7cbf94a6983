"""Where the base image comes from."""

from pathlib import Path
from unittest.mock import MagicMock

import pytest
from docker.errors import DockerException

from consul_docker_host.acceptance.images import is_official
from consul_docker_host.acceptance.subject import Subject
from consul_docker_host.testbed.distributions import select


@pytest.mark.parametrize(
    ("name", "engine", "can_pull", "expected"),
    [
        ("debian-13", None, True, True),
        ("debian-13", None, False, False),
        ("debian-13", "unix:///run/own.sock", True, False),
        ("rpm-12", None, True, False),
        ("rocky-9", "unix:///run/own.sock", True, True),
    ],
)
def test_the_official_image_is_used_where_the_machines_engine_has_it(name, engine, can_pull, expected):
    client = MagicMock()
    client.images.get.side_effect = None if can_pull else DockerException("no registry")
    subject = Subject(distribution=select(name)[0], package=Path("a.deb"), settings={}, files={}, engine=engine)
    assert is_official(client, subject) is expected
