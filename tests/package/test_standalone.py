"""The standalone snippets are valid for cloud-init itself."""

import json

import jsonschema
import pytest

from consul_docker_host.snippets.standalone import NAMES, standalone_snippet
from tests.package.test_cloud_init import cloud_init  # noqa: F401 - a fixture
from tests.support.programs.cloud_init import read_yaml
from tests.unit.kit import copy_checkout, plan_of


@pytest.mark.parametrize("family", NAMES)
def test_cloud_init_s_schema_accepts_the_snippet(tmp_path, cloud_init, family):  # noqa: F811
    validator = jsonschema.Draft4Validator(json.loads(cloud_init.schema.read_text()))
    work = copy_checkout(tmp_path / "checkout")
    config = read_yaml(standalone_snippet(plan_of(work, ""), work, family))
    assert [error.message for error in validator.iter_errors(config)] == []
