"""What is where below /usr/lib/consul-docker-host."""

from tests.host.conftest import SCRIPTS, FakeHost


def test_hooks_libraries_and_templates_are_apart(host: FakeHost) -> None:
    top = host.root / SCRIPTS
    not_hooks = {path.name for path in top.iterdir() if path.is_dir() or not path.stat().st_mode & 0o111}
    not_hooks.discard("__pycache__")
    assert not_hooks == {"__main__.py", "defaults", "defaults.json", "host_program", "shell", "templates"}
    assert {path.suffix for path in (top / "shell").iterdir()} == {".sh"}
