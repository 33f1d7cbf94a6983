"""The standalone snippets of a build are valid for cloud-init itself."""

import json

import jsonschema
import pytest

from consul_docker_host.snippets.standalone import NAMES
from tests.package.test_cloud_init import cloud_init  # noqa: F401 - a fixture
from tests.support.programs.cloud_init import read_yaml


@pytest.mark.parametrize("name", NAMES.values())
def test_cloud_init_s_schema_accepts_the_snippet(default_builds, cloud_init, name):  # noqa: F811
    validator = jsonschema.Draft4Validator(json.loads(cloud_init.schema.read_text()))
    config = read_yaml((default_builds["nfpm"].dist / "cloud-init" / name).read_text())
    assert [error.message for error in validator.iter_errors(config)] == []
