"""The reference of settings and keys: every key is there, with its default, its valid values and its comment."""

import tomllib

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.host_keys import read_host_keys
from consul_docker_host.settings.model import Settings
from tests.unit.kit import DEFAULTS, model_keys
from tools.docs.settings_page import describe_settings, read_comments

WORK = Workspace()
COMMENTED = """
[a]                             # about a
one = "x # no comment"          # the first
                                # and its rest
# Above two keys.
two = 2
three = ["#"]

# About b.
[b]
four = 4                        # the last
"""


def test_a_comment_belongs_to_its_keys() -> None:
    comments = read_comments(COMMENTED)
    assert comments.tables == {"a": "about a", "b": "About b."}
    assert comments.keys == {
        "a.one": "the first and its rest",
        "a.two": "Above two keys.",
        "a.three": "Above two keys.",
        "b.four": "the last",
    }


def test_every_key_has_its_row_with_a_meaning() -> None:
    text = describe_settings(WORK)
    for dotted in model_keys(Settings):
        table, _, name = dotted.rpartition(".")
        part = text.partition(f"## [{table}]\n")[2].partition("\n## ")[0]
        rows = [line for line in part.splitlines() if line.startswith(f"| `{name}`")]
        assert dotted == "consul.extra" or (len(rows) == 1 and not rows[0].endswith("|  |")), dotted


def test_limits_and_choices_are_the_model_s() -> None:
    text = describe_settings(WORK)
    assert '<br>Values: `""`, `"full"`, `"open"`, `"keys"`, `"read"`, `"dns"` |' in text
    assert "<br>Values: 0 to 2 |" in text


def test_every_key_of_a_host_has_one_row_with_its_three_names() -> None:
    text = describe_settings(WORK)
    assert '| `bind_addr`<br>`HOST_IP`<br>`cdh_host_ip` | `""` | The address at which other hosts' in text
    assert [key.name for key in read_host_keys() if text.count(f"<br>`{key.name}`<br>`cdh_") != 1] == []


def test_the_example_of_a_service_is_that_of_the_settings() -> None:
    example = describe_settings(WORK).partition("## [[services]]")[2].partition("```toml\n")[2].partition("```")[0]
    assert tomllib.loads(example)["services"][0]["checks"]
    assert 'name = "redis"' in DEFAULTS.read_text()
