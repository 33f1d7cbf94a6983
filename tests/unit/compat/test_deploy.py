"""The names of the deploy in release 0.1.0 go on working."""

from __future__ import annotations

import pytest

from pyinfra_deploy import compat, data, facts, gossip, host, lock, operations


def test_constants_have_their_released_values() -> None:
    for module in (facts, gossip, lock, operations):
        assert all(getattr(module, name) for name in compat.TEXTS[module.__name__.rpartition(".")[2]])
        assert not hasattr(module, "NOTHING")
    assert facts.PROBE == {"deb": "false", "rpm": "true", "": "command -v dnf >/dev/null"}
    assert gossip.LOOK.startswith("\nread -r key")
    assert data.GOSSIP_KEY.fullmatch(b"A" * 43 + b"=\n")


def test_the_settings_file_is_added_only_to_secrets() -> None:
    def paths(*arguments, **keywords):
        return dict(host.questions(data.with_defaults({}), *arguments, **keywords))[facts.IsApplied]["paths"]

    assert paths(secrets=("/a",)) == paths({"/a": "local"}) == (facts.SETTINGS_FILE, "/a")
    assert paths(("/a",)) == paths(applied=("/a",)) == ("/a",)


def test_no_answer_loses_no_session_that_was_asked_for_by_itself() -> None:
    fact = lock.RenewedLock()
    fact.command("who", "session")
    assert fact.default() is None
    fact.is_session_only = True
    assert fact.default() is lock.RenewedLock.default() is True


@pytest.mark.parametrize("error", [host.MissingConsulError, host.MissingRoleError, operations.NoAnswerError])
def test_an_error_takes_arguments_and_keeps_its_text(error) -> None:
    assert str(error("any")) == str(error())
