"""What each level of access promises."""

import pytest

from consul_docker_host.acceptance.access import REQUESTS, Answer, promised

WRITING = ["read-key", "write-key", "register-service"]
EVERYTHING = [*WRITING, "take-snapshot", "change-catalog"]


@pytest.mark.parametrize(
    ("level", "acl", "has_token", "allowed"),
    [
        ("dns", "deny", True, []),
        ("read", "off", False, ["read-key"]),
        ("read", "deny", True, ["read-key", "take-snapshot"]),
        ("keys", "off", False, ["read-key"]),
        ("", "off", False, WRITING),
        ("open", "off", False, WRITING),
        ("open", "allow", True, WRITING),
        ("open", "deny", True, EVERYTHING),
        ("full", "off", False, EVERYTHING),
        ("full", "allow", False, [*WRITING, "change-catalog"]),
        ("full", "deny", False, []),
    ],
)
def test_what_a_level_allows(level, acl, has_token, allowed):
    answers = {each.name: promised(each, level=level, acl=acl, has_token=has_token) for each in REQUESTS}
    assert [name for name, answer in answers.items() if answer is Answer.ALLOWED] == allowed


@pytest.mark.parametrize(("level", "allowed"), [("", WRITING[:2]), ("keys", WRITING[:2]), ("open", WRITING)])
def test_what_a_level_allows_in_a_cluster_of_init(level, allowed):
    answers = {each.name: promised(each, level=level, acl="off", has_token=False, is_init=True) for each in REQUESTS}
    assert [name for name, answer in answers.items() if answer is Answer.ALLOWED] == allowed
