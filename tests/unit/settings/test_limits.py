"""Size and nesting have limits, in files, on standard input and in --set."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.settings.load import load_settings
from consul_docker_host.settings.sources import Given, parse_toml
from tests.unit.kit import DEFAULTS

# Each gives a text whose innermost value has this many keys and lists above it.
NESTED = {
    "dotted key": lambda levels: "a." * (levels - 1) + "a = 1",
    "quoted key": lambda levels: '"a".' * (levels - 1) + "a = 1",
    "header": lambda levels: "[" + "a." * (levels - 2) + "a]\nb = 1",
    "lists": lambda levels: "a = " + "[" * (levels - 1) + "1" + "]" * (levels - 1),
    "tables": lambda levels: "a = " + "{ b = 1, a = " * (levels - 1) + "1" + "}" * (levels - 1),
    "mixed": lambda levels: "[a.b]\nc.d = [[], { " + "e." * (levels - 6) + "e = 1 }]",
}


@pytest.mark.parametrize("nested", NESTED.values(), ids=NESTED)
def test_nesting_ends_at_32_levels(nested):
    assert "a" in parse_toml("my.toml", nested(32).encode()).tables
    for levels in (33, 50_000):
        with pytest.raises(BuildError, match=r"^my\.toml:[12]: is nested more than 32 levels deep"):
            parse_toml("my.toml", nested(levels).encode())


def test_strings_comments_and_siblings_are_no_nesting():
    marks = "[{." * 40
    text = f'a = "\\"{marks}" # {marks}\nb = \'{marks}\'\nc = """\n"{marks}""""\nd = \'\'\'\n\'{marks}\'\'\'\n'
    text += "e = [" + "1.5, [], { a.b = 1 },\n" * 40 + "]\n" + "[[f.g]]\nh.i = 1\n" * 40
    assert list(parse_toml("my.toml", text.encode()).tables) == list("abcdef")


@pytest.mark.parametrize("pair", ["consul.extra." + "a." * 2000 + "a=1", "consul.extra.a=" + "[" * 50_000], ids=len)
def test_a_single_key_has_the_same_limit(pair):
    with pytest.raises(BuildError, match=r"^--set consul\.extra\.[a.]{1,60}: is nested more than 32 levels deep"):
        _ = Given(pairs=(pair,)).sources


@pytest.mark.parametrize("number", ["9" * 5000, "0x" + "f" * 5000], ids=len)
def test_a_number_has_a_limit(number):
    with pytest.raises(BuildError, match=r"^my\.toml:2: has a number or a key of more than 1000 characters"):
        parse_toml("my.toml", f"[dns]\nttl = {number}".encode())


@pytest.mark.parametrize(("given", "name"), [("/dev/zero", "/dev/zero"), ("-", "standard input")])
def test_endless_input_is_refused(monkeypatch, given, name):
    with Path("/dev/zero").open("rb") as endless:
        monkeypatch.setattr("sys.stdin", SimpleNamespace(buffer=endless))
        with pytest.raises(BuildError, match=f"^{name}: is larger than 4 MB"):
            _ = Given(files=(given,)).sources


@pytest.mark.slow
def test_five_thousand_services_are_accepted():
    text = "".join(f'[[services]]\nname = "s{each}"\n[[services.checks]]\ntcp = "a:1"\n' for each in range(5000))
    assert len(load_settings(DEFAULTS, parse_toml("my.toml", text.encode())).services) == 5000


def test_a_report_is_short_whatever_the_file():
    text = f'[consul]\ndatacenter = "{"x" * 9000}"\n[docker]\n' + "".join(f"dns{each} = 1\n" for each in range(200))
    with pytest.raises(BuildError) as caught:
        load_settings(DEFAULTS, parse_toml("my.toml", text.encode()))
    lines = caught.value.message.splitlines()
    assert (len(lines), len(lines[0])) == (100, 603)
    assert lines[0].endswith("at most 64 of them")
    assert caught.value.hint.startswith("more than 100 mistakes; ")
