"""A build warns of a TTL check that a container could not pass."""

import pytest

from consul_docker_host.package.application_review import review
from tests.unit.package.test_application_review import plugin, project, web

__all__ = ["plugin"]  # pytest finds the fixture here


def warnings(folder, line, access):
    settings, work = project(folder, web(line))
    consul = settings.consul.model_copy(update={"access": access})
    return review(settings.model_copy(update={"consul": consul}), work).warnings


@pytest.mark.parametrize("line", ["labels: [SERVICE_CHECK_TTL=30s]", "environment: {SERVICE_80_CHECK_TTL: 30s}"])
@pytest.mark.parametrize(("access", "where"), [("", "in a cluster of init"), ("read", 'with consul.access = "read"')])
def test_a_ttl_check_is_named_with_its_line_and_the_remedy(tmp_path, line, access, where):
    (warning,) = warnings(tmp_path, line, access)
    assert "compose.yaml:4: SERVICE_" in warning
    assert f"CHECK_TTL needs the level open: {where}," in warning
    assert warning.endswith('set consul.access = "open"')


@pytest.mark.parametrize(("name", "access"), [("CHECK_TTL", "open"), ("CHECK_TTL", "full"), ("CACHE_TTL", "")])
def test_there_is_no_warning_if_the_check_can_pass_or_is_none(tmp_path, name, access):
    assert warnings(tmp_path, f"labels: [SERVICE_{name}=30s]", access) == ()
