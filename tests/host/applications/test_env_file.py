"""The lines of an env file are read as Compose reads them."""

import pytest

from host_program.applications import env_file


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("\ufeffA=1\r\n# B=2\r\n\r\nexport C = x y # note\r\n", [(1, "A", "1"), (4, "C", "x y")]),
        ("A='one\nB=two'\nC: \"a#b\"\nD=\n", [(1, "A", "one\nB=two"), (3, "C", "a#b"), (4, "D", "")]),
    ],
)
def test_entries_have_their_line_name_and_value(text, found):
    assert [each[:3] for each in env_file.entries(text)] == found


def test_a_dollar_sign_outside_single_quotes_needs_a_variable():
    text = "A=x$Tail\nB='x$Tail'\nC=x$$Tail\nD=${A}${KNOWN}\nE=\"$2b$10$Tail\"\nF=${X:-y}\nG=1$ 2\n"
    assert [each.name for each in env_file.open_references(text, ["KNOWN"])] == ["A", "E"]


def test_written_values_need_no_variable():
    text = env_file.as_text({"A": 'x$y "z"\n', "B": ""})
    assert text == 'A="x$$y \\"z\\"\\n"\nB=""\n'
    assert list(env_file.open_references(text)) == []
