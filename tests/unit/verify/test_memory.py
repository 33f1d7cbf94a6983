"""What was accepted is remembered in the user's cache, and a cache that cannot be written costs only time."""

import pytest

from consul_docker_host.verify.parsers import remember, was_accepted


def test_only_what_was_accepted_is_remembered() -> None:
    remember(["one", "two"])
    assert [was_accepted(key) for key in ("one", "two", "three")] == [True, True, False]


def test_without_a_writable_cache_nothing_is_remembered(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_CACHE_HOME", "/dev/null")
    remember(["one"])
    assert not was_accepted("one")
