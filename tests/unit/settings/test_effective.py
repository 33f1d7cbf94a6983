"""The effective settings name the last source of each value."""

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.load import effective_lines
from consul_docker_host.settings.sources import parse_toml


def test_lists_and_own_tables_have_their_last_source():
    first = parse_toml(
        "a.toml",
        b'overlay.directory = "files"\nconsul.retry_join = ["10.0.0.1"]\noverlay.modes = { "/etc/a.conf" = "0600" }',
    )
    second = parse_toml("b.toml", b"consul.retry_join = []")
    assert {
        "consul.retry_join = []  # b.toml",
        'overlay.modes."/etc/a.conf" = "0600"  # a.toml',
    } <= set(effective_lines(Workspace(), [first, second]))
