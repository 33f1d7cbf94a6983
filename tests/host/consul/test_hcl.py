"""The parser of Consul's files: it accepts what Consul accepts, refuses what Consul refuses, and names the line."""

import json
from pathlib import Path
from typing import Any

import pytest
from hypothesis import strategies as st

from consul_docker_host.core.run import run
from host_program.consul.config.hcl import HclError, read_document
from tests.host.judge import consul_program
from tests.support.properties import holds


def parse(text: str) -> dict[str, Any]:
    return read_document(text).values


VALUES = {
    "a key with a value": ('datacenter = "eu-1"', {"datacenter": "eu-1"}),
    "a key in quotes": ('"datacenter"="eu-1"', {"datacenter": "eu-1"}),
    "numbers": ("a = -1\nb = 1.5\nc = 0x1F\nd = 010\ne = 1e3", {"a": -1, "b": 1.5, "c": 31, "d": 8, "e": 1000.0}),
    "true and false": ("server = true\nui = false", {"server": True, "ui": False}),
    "a list over lines": ('a = [\n  "x", # one\n  2,\n  true,\n]', {"a": ["x", 2, True]}),
    "lists in lists": ("a = [[1, 2], []]", {"a": [[1, 2], []]}),
    "objects in a list": ("a = [{ b = 1 }, { b = 2 }]", {"a": [{"b": 1}, {"b": 2}]}),
    "a list that is given twice": ('a = ["x"]\na = ["y"]', {"a": ["x", "y"]}),
    "a value that is given twice": ("a = 1\na = 2", {"a": 2}),
    "a block": ("ports { http = 1\n dns = 2 }", {"ports": {"http": 1, "dns": 2}}),
    "a block as a value": ("ports = { http = 1, dns = 2 }", {"ports": {"http": 1, "dns": 2}}),
    "a brace on the next line": ("ports\n{\n  http = 1\n}", {"ports": {"http": 1}}),
    "blocks in blocks": ("a { b { c = 1 } }", {"a": {"b": {"c": 1}}}),
    "blocks of the same name": ("a { b = 1 }\na { b = 2 }\na { b = 3 }", {"a": [{"b": 1}, {"b": 2}, {"b": 3}]}),
    "blocks with labels": ('a "x" { b = 1 }\na "y" "z" { c = 2 }', {"a": [{"x": {"b": 1}}, {"y": {"z": {"c": 2}}}]}),
    "several keys on a line": ("a = 1 b = 2", {"a": 1, "b": 2}),
    "keys with dots and hyphens": ("a.b-c = 1", {"a.b-c": 1}),
    "comments": ("# one\n// two\na = 1 /* three\n # four */ b = 2", {"a": 1, "b": 2}),
    "a comment sign in a string": ('a = "b # c // d /* e"', {"a": "b # c // d /* e"}),
    "a template of go-sockaddr": (
        r'bind_addr = "{{ GetPrivateInterfaces | include \"network\" \"10.0.0.0/8\" | attr \"address\" }}"',
        {"bind_addr": '{{ GetPrivateInterfaces | include "network" "10.0.0.0/8" | attr "address" }}'},
    ),
    "an interpolation with quotes": ('a = "x ${f("y", { b })} z"', {"a": 'x ${f("y", { b })} z'}),
    "an interpolation over lines": ('a = "${\nb\n}"', {"a": "${\nb\n}"}),
    "escape sequences": (r'a = "\t\"\\\u00e9\x41\101"', {"a": '\t"\\éAA'}),
    "a text": ('a = <<EOF\n b\n  "c" ${d}\nEOF\nb = 1', {"a": ' b\n  "c" ${d}\n', "b": 1}),
    "a text whose end is indented": ("a = <<EOF\nb\n  EOF\n", {"a": "b\n"}),
    "an indented text": ("a = <<-END\n    b\n      c\n    END\n", {"a": "b\n  c\n"}),
    "a text that is indented less than its end": ("a = <<-END\n  b\n      c\n    END\n", {"a": "  b\n      c\n"}),
    "lines that end as on Windows": ('a = "b"\r\nc {\r\n  d = 1\r\n}\r\n', {"a": "b", "c": {"d": 1}}),
    "a text that ends as on Windows": ("a = <<EOF\r\nb\r\nEOF\r\n", {"a": "b\r\n"}),
    "nothing": ("# only a comment\n", {}),
    "JSON": ('{"a": {"b": [1, "x", null]}, "c": -1.5e2}', {"a": {"b": [1, "x", None]}, "c": -150.0}),
    "JSON with comments": ('// one\n{"a": 1, /* two */\n "b": "#"} # three', {"a": 1, "b": "#"}),
    "JSON with a comma at its end": ('{"a": [1, 2,],\n}', {"a": [1, 2]}),
    "empty JSON": (" {} ", {}),
}


@pytest.mark.parametrize("name", VALUES)
def test_a_text_has_its_values(name: str) -> None:
    text, values = VALUES[name]
    assert read_document(text, is_json="JSON" in name).values == values


MISTAKES = [
    ("a = 1\nb = ", 2, "expected a value, not the end of the file"),
    ('a = "b\nc = 1', 1, "the string is not closed"),
    ('a = "${b"', 1, "the string is not closed"),
    ("a = 1\nb", 2, "expected = or { after b, not the end of the file"),
    ("a b = 1", 1, "only a block has more than one name"),
    ("a = [1 2]", 1, 'expected , or ], not "2"'),
    ("a = [1,\n\n2", 3, "expected , or ], not the end of the file"),
    ("a {\n b = 1\n", 3, "expected a key, not the end of the file"),
    ("a = 1\n}", 2, 'expected a key, not "}"'),
    ("a = b", 1, 'expected a value, not "b"'),
    ("a = \\", 1, 'expected a value, not "\\"'),
    (r'a = "\q"', 1, r"the escape sequence \q is not valid"),
    (r'a = "\U00110000"', 1, r"the escape sequence \U is not valid"),
    pytest.param("a = 0x" + "9" * 5000, 1, "the number is too long", id="a long number"),
    ("a = 089", 1, "089 is not an octal number"),
    ("a = <<EOF\nb\n", 1, "the text after <<EOF is not closed"),
    ("a = <<\nb\n", 1, "expected <<NAME"),
    ("\n/* b", 2, "the comment is not closed"),
    ("\ufeffa = 1", 1, "expected a key"),
    ("a {" * 65, 1, "more than 64 levels are nested"),
    ("a = " + "[" * 65, 1, "more than 64 levels are nested"),
    ('{"a":' * 65, 1, "more than 64 levels are nested"),
    ('{"a": 1,,}', 1, 'expected a key in quotes, not ","'),
    ('{"a": 1\n "b": 2}', 2, 'expected , or }, not """'),
    ('{"a" 1}', 1, 'expected : after "a"'),
    ('{"a": 01}', 1, 'expected , or }, not "1"'),
    ('{"a": True}', 1, 'expected a value, not "True"'),
    ('{"a": "b\n"}', 1, "the string is not valid: invalid control character"),
    ('{"a": 1}\nb', 2, 'unexpected "b"'),
]


@pytest.mark.parametrize(("text", "line", "reason"), MISTAKES)
def test_a_mistake_is_named_with_its_line(text: str, line: int, reason: str) -> None:
    with pytest.raises(HclError) as caught:
        parse(text)
    assert caught.value.line == line
    assert reason in caught.value.reason


def test_each_key_has_its_line() -> None:
    text = 'a = 1\nports {\n  http = 2\n}\n\nservice "web" {\n  port = 3\n}\n'
    lines = {(): 0, ("a",): 1, ("ports",): 2, ("ports", "http"): 3}
    lines |= {("service",): 6, ("service", "web"): 6, ("service", "web", "port"): 7}
    assert read_document(text).lines == {path: line for path, line in lines.items() if path}
    assert read_document('{\n"a": {\n "b": 1}}').lines == {("a",): 2, ("a", "b"): 3}


def test_the_first_comment_in_json_is_known() -> None:
    assert read_document('{"a": 1,\n// b\n"c": 2}').comment_line == 2
    assert read_document('{"a": "// b"}').comment_line == 0
    assert read_document("# a\nb = 1").comment_line == 0


def test_the_first_comma_after_which_nothing_follows_is_known() -> None:
    assert read_document('{"a": 1,\n"b": [2,],}').comma_line == 2
    assert read_document('{"a": [1, 2]}').comma_line == 0
    assert read_document("a = [1,]").comma_line == 0


PIECES = [*'ab019.-"\\{}[]=<>,:#/*$\n\r \té\0', "a = ", "<<E\n", "\nE\n", "${", "0x", "1e", "\\u", "true", "9" * 5000]
WORDS = st.text("abc_", min_size=1, max_size=3)
NUMBERS = st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False)


def nested(leaves: st.SearchStrategy[Any], keys: st.SearchStrategy[str]) -> st.SearchStrategy[dict[str, Any]]:
    def containers(inner: st.SearchStrategy[Any]) -> st.SearchStrategy[Any]:
        return st.lists(inner, max_size=3) | st.dictionaries(keys, inner, max_size=3)

    return st.dictionaries(keys, st.recursive(leaves, containers, max_leaves=6), max_size=3)


def as_hcl(value: Any, end: str) -> str:
    if isinstance(value, dict):
        return "{" + "".join(f"{key} = {as_hcl(each, end)}{end}" for key, each in value.items()) + "}"
    if isinstance(value, list):
        return "[" + "".join(f"{as_hcl(each, end)},{end}" for each in value) + "]"
    return json.dumps(value, ensure_ascii=False)


def test_any_text_is_parsed_or_refused(request: pytest.FixtureRequest) -> None:
    @holds(request, st.sampled_from(["", "a = ", '{"a": ', "a {"]), st.lists(st.sampled_from(PIECES), max_size=12))
    def _(start: str, pieces: list[str]) -> None:
        text, line = start + "".join(pieces), 1
        try:
            json.dumps(parse(text))
        except HclError as error:
            line = error.line
        assert 1 <= line <= text.count("\n") + 1


def test_json_is_read_as_python_reads_it(request: pytest.FixtureRequest) -> None:
    @holds(request, nested(st.none() | NUMBERS | st.text(), st.text()))
    def _(value: dict[str, Any]) -> None:
        text = json.dumps(value, indent=1)
        assert parse(text) == json.loads(text)


def test_written_hcl_is_read_back(request: pytest.FixtureRequest) -> None:
    ends = st.sampled_from(["\n", "\r\n", " ", " # a\n", " // b\n", " /* c */ "])

    @holds(request, nested(NUMBERS | st.text('a"\\\n\x01é#/{}<'), WORDS), ends)
    def _(value: dict[str, Any], end: str) -> None:
        assert parse(as_hcl(value, end)[1:-1]) == value


# What Consul itself says of a text. Its keys have to exist, so the texts use those of node_meta.
JUDGED = {
    "a block": 'node_meta { a = "b" }',
    "a value": 'node_meta = { "a" = "b", c = "d" }',
    "two blocks": 'node_meta { a = "b" }\nnode_meta { c = "d" }',
    "a text": "node_meta {\n a = <<EOF\nb\nEOF\n}",
    "a text that is not closed": "node_meta {\n a = <<EOF\nb\n}",
    "a list with a comma at its end": 'retry_join = ["a", "b",]',
    "a list without commas": 'retry_join = ["a" "b"]',
    "a string over lines": 'node_name = "a\nb"',
    "an interpolation": 'node_meta { a = "${b "c"}" }',
    "an interpolation that is not closed": 'node_meta { a = "${b" }',
    "an escape that is not known": r'node_meta { a = "\q" }',
    "a template": r'client_addr = "{{ GetInterfaceIP \"lo\" }}"',
    "an octal number with a nine": "bootstrap_expect = 09",
    "a word": "node_name = abc",
    "two names": 'node meta = "a"',
    "a brace too many": 'node_name = "a"\n}',
    "a comment that is not closed": 'node_name = "a" /* b',
    "one slash": 'node_name = "a"\n/ b',
    "JSON": '{"node_name": "a"}',
    "JSON in which a comma is too many": '{"node_name": "a", "retry_join": ["b",],}',
    "a mark of the byte order": '\ufeffnode_name = "a"',
    "a brace on the next line": 'node_meta\n{\n a = "b"\n}',
    "a line that ends with CR alone": '# a\rnode_name = "a"\r',
    "a zero byte": 'node_name = "a\0"',
    "lines as on Windows": 'node_name = "a"\r\nnode_meta {\r\n a = "b"\r\n}\r\n',
}


@pytest.mark.parametrize("name", JUDGED)
def test_consul_agrees(name: str, tmp_path: Path) -> None:
    program = consul_program()
    (tmp_path / "a.hcl").write_bytes(JUDGED[name].encode())
    (tmp_path / "z.hcl").write_text(f'data_dir = "{tmp_path}"\nbind_addr = "127.0.0.1"\n')
    judgement = run([str(program), "validate", str(tmp_path / "a.hcl"), str(tmp_path / "z.hcl")], check=False)
    try:
        values = parse(JUDGED[name])
    except HclError:
        values = None
    # Two blocks are read here; that Consul wants one is known by who merges the files.
    is_refused = values is None or name == "two blocks" or values.get("bootstrap_expect") == 1
    assert (judgement.returncode != 0) is is_refused, judgement.output
