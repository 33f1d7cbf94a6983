"""A settings file that is not TOML: each mistake names file, line, key and a remedy that helps."""

import tomllib

import pytest

from consul_docker_host.settings.syntax import explain_syntax


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("[link]\n\ninterface = dummy7", "3: interface: is not TOML: Invalid value (column 13)"),
        ("# \u2028\nversion = 1.2.0", "2: version: is not TOML: Expected newline"),
        ("a = \u201cb\u201d", "1: a: is not TOML: Invalid value (column 5)"),
        ('[consul]\nretry_join = ["a",\n', "2: retry_join: is not TOML: "),
        ('{"consul": {"role": "server"}}', "1: is not TOML: Invalid statement"),
        ("[dns]\nttl = 1\n[dns]\nttl = 2", "3: [dns]: is not TOML: Cannot declare ('dns',) twice"),
    ],
)
def test_a_mistake_names_line_key_and_remedy(text: str, message: str) -> None:
    with pytest.raises(tomllib.TOMLDecodeError) as caught:
        tomllib.loads(text)
    error = explain_syntax("my.toml", text, caught.value)
    assert error.message.startswith(f"my.toml:{message}")
    assert "with strings in straight quotes" in error.hint


def test_a_value_is_not_shown() -> None:
    text = "[consul]\nencrypt = top-secret"
    with pytest.raises(tomllib.TOMLDecodeError) as caught:
        tomllib.loads(text)
    assert "secret" not in str(explain_syntax("my.toml", text, caught.value))
