"""A change is yielded only for what differs, does nothing until it is executed, and does not stop the others."""

import pytest

from host_program.settings import load_host
from host_program.system import changes
from tests.host.conftest import FakeHost


def test_a_file_is_written_and_removed_once(host: FakeHost) -> None:
    loaded, file = load_host(str(host.root)), host.root / "run/new/file"
    planned = list(changes.write(loaded, "test", "/run/new/file", b"text", mode=0o600))
    assert [change.text for change in planned] == ["write /run/new/file"]
    assert not file.parent.exists()

    assert changes.execute(planned)

    assert (file.read_bytes(), file.stat().st_mode & 0o777) == (b"text", 0o600)
    assert not list(changes.write(loaded, "test", "/run/new/file", b"text"))
    assert changes.execute(changes.remove(loaded, "test", "/run/new/file"))
    assert not file.exists()
    assert not list(changes.remove(loaded, "test", "/run/new/file"))


def test_a_failure_is_reported_and_the_rest_is_executed(capsys: pytest.CaptureFixture[str]) -> None:
    failing = changes.command("test", "do the first", "sh", "-c", "echo no way >&2; exit 1")._replace(done="first")
    assert not changes.execute([failing, changes.command("test", "do the second", "true")._replace(done="second")])
    assert capsys.readouterr() == ("second\n", "consul-docker-host: cannot do the first: no way\n")
