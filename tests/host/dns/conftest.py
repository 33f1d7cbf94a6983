"""Fixtures for the tests of DNS."""

import pytest

from tests.host.conftest import HOST_PATH, FakeHost
from tests.host.dns.kit import boot


@pytest.fixture
def booted(host: FakeHost, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let systemd run the host, also for the code in this process."""
    boot(host)
    monkeypatch.setenv("PATH", f"{host.fakes}:{HOST_PATH}")
