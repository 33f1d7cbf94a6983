"""The comments of settings.toml belong to their keys, also within the example of a service."""

from consul_docker_host.settings.schema import read_comments, read_example_comments

TEXT = """
[a]
one = 1                         # the first

# Services of the host itself, for example:
#
# [[services]]
# name = "a"                    # its name
# [[services.checks]]           # a check
# tcp = "a:1"                   # an address
"""


def test_the_example_of_a_service_is_read_apart():
    comments = read_comments(TEXT)
    assert comments.keys == {"a.one": "the first"}
    services = read_example_comments("services", comments.services)
    assert services.keys == {"services.name": "its name", "services.checks.tcp": "an address"}
    assert services.tables == {"services": "Services of the host itself, for example", "services.checks": "a check"}
