"""A file is searched in parts, with the result of a search of all of it."""

import re

import pytest

from consul_docker_host.core import content


@pytest.mark.parametrize("offset", range(0, 40, 3))
def test_a_match_is_found_once_wherever_it_begins(monkeypatch, offset):
    monkeypatch.setattr(content, "CHUNK", 16)
    monkeypatch.setattr(content, "OVERLAP", 6)
    text = b"\n" * offset + b"secret" + b"x" * 30 + b"\nsecret"
    assert list(content.find_lines(text, re.compile(rb"secret|\Ax"))) == [offset + 1, offset + 2]
