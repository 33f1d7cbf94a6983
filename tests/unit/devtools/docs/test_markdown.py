"""Markdown in which no text of the code becomes markup."""

from __future__ import annotations

from devtools.docs.markdown import code, help_text, plain, table


def test_a_pipe_stays_in_its_cell() -> None:
    assert table(["a", "b"], [["x|y", code("on|off")]]).splitlines()[2] == r"| x\|y | `on\|off` |"


def test_a_text_is_neither_a_tag_nor_emphasis() -> None:
    assert plain("NAME <mail@host>, br-*") == r"NAME \<mail@host>, br-\*"
    assert code("") == ""


def test_the_options_of_a_help_text_become_code_once() -> None:
    text = "with --user-data, as in `image --format raw`; a--b"
    assert help_text(text) == "with `--user-data`, as in `image --format raw`; a--b"
