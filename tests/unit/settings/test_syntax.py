"""A settings file that is not TOML: each mistake names file, line, key and a remedy that helps."""

import tomllib

import pytest

from consul_docker_host.settings.syntax import explain_syntax

QUOTES = "write strings in quotes and lists in [ ]"
STRAIGHT = 'replace the typographic quotes with straight ones: "'


@pytest.mark.parametrize(
    ("text", "message", "remedy"),
    [
        ("[link]\n\ninterface = dummy7", "3: interface: is not TOML: the value has no quotes", QUOTES),
        ("# \u2028\nversion = 1.2.0", "2: version: is not TOML: the value is not a number", QUOTES),
        ("interval = 10s", "1: interval: is not TOML: the value is not a number", QUOTES),
        ("a = [192.0.2.1]", "1: a: is not TOML: the value is not a number", QUOTES),
        ("a = \u201cb\u201d", "1: a: is not TOML: \u201c is a typographic quote", STRAIGHT),
        ('a = "b\u201d\n', "1: a: is not TOML: \u201d is a typographic quote", STRAIGHT),
        ("a = [\u2018b\u2019]", "1: a: is not TOML: \u2018 is a typographic quote", STRAIGHT),
        ("a =\u00a01", "1: a: is not TOML: the line has the invisible character U+00A0 NO-BREAK SPACE", "remove it"),
        ("enabled = yes", "1: enabled: is not TOML: a switch is true or false", "write true"),
        ("enabled = False # x", "1: enabled: is not TOML: a switch is true or false", "write false"),
        ("acl = off", "1: acl: is not TOML: off needs quotes", 'write "off" for a choice, or false'),
        ("a =\nb = 1", "1: a: is not TOML: the value is missing", "write it behind the ="),
        ("a = null", "1: a: is not TOML: there is no null", "remove the line"),
        ("a = 0644", "1: a: is not TOML: a number cannot begin with 0", "remove the leading 0"),
        ("a = 1,", "1: a: is not TOML: the line ends with a comma", "remove it"),
        ("a = 1 // b", "1: a: is not TOML: a comment begins with #", "write #"),
        ("```toml\na = 1", "1: is not TOML: this is the fence of a Markdown block", "remove the lines"),
        ("; b", "1: is not TOML: a comment begins with #", "write #"),
        ('a = "b", "c"', "1: a: is not TOML: several values need a list", "write them in [ ]"),
        ('a = ""Acme" <a@b>"', "1: a: is not TOML: a quote within the string ends it", "write the string in the"),
        ('a = "\\d"', "1: a: is not TOML: a backslash in double quotes", "write \\\\ for a backslash"),
        ("a = 1 b = 2", "1: a: is not TOML: there are two keys in the line", "write each in a line"),
        ("a = {\n  b = 1\n  c = 2\n}", "3: c: is not TOML: a table in { } lacks a comma", "write , between keys"),
        ("a = {\n  b = 1,,\n}", "2: b: is not TOML: a table in { } has two commas in a row", "remove one"),
        ("a = {\n  b = 1,\n", "2: b: is not TOML: a key or the closing } of a table is missing", "write the key, or }"),
        ("a = { b = 1,\n[c]\n", "2: [c]: is not TOML: a key or the closing } of a table", "write the key, or }"),
        ("a = {\n  b = yes,\n}", "2: b: is not TOML: a switch is true or false", "write true"),
        ('a = "C:\\xyz"', "1: a: is not TOML: a backslash in double quotes", "write \\\\ for a backslash"),
        ('a = ["b" "c"]', "1: a: is not TOML: a list lacks a comma", "write , between entries"),
        ('[consul]\nrole = "client', "2: role: is not TOML: a string has no closing quote", "end the string"),
        ("a = 'b\nc = 1\nd = 2\n", "1: a: is not TOML: a string has no closing quote", "end the string"),
        ('[consul]\nretry_join = ["a",\n', "2: retry_join: is not TOML: a list has no closing ]", "write ]"),
        ("[consul\nrole = 1", "1: [consul: is not TOML: ", "write [TABLE] in a line of its own"),
        ('[consul]\nrole: "server"', "2: role: is not TOML: expected a key and =", "write KEY = VALUE"),
        ("consul:\n  role: server", "1: consul: is not TOML: this is YAML or HCL", "write [TABLE], and"),
        ('{"consul": {"role": "server"}}', "1: is not TOML: this is JSON or YAML", "write [TABLE], and"),
        ('[consul]\nrole = "server"\nrole = "client"', "3: role: is given twice", "keep one of them"),
        ("[dns]\nttl = 1\n[dns]\nttl = 2", "3: [dns]: is given twice", "keep one of them"),
        ("consul.ports = {}\n[consul.ports]", "2: [consul.ports]: is given twice", "keep one of them"),
    ],
)
def test_a_mistake_names_line_key_and_remedy(text: str, message: str, remedy: str) -> None:
    with pytest.raises(tomllib.TOMLDecodeError) as caught:
        tomllib.loads(text)
    error = explain_syntax("my.toml", text, caught.value)
    assert error.message.startswith(f"my.toml:{message}")
    assert error.hint.startswith(remedy)


def test_a_value_is_not_shown() -> None:
    text = "[consul]\nencrypt = top-secret"
    with pytest.raises(tomllib.TOMLDecodeError) as caught:
        tomllib.loads(text)
    assert "secret" not in str(explain_syntax("my.toml", text, caught.value))
