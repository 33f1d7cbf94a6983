"""What is where below /usr/lib/consul-docker-host, and the paths of earlier releases."""

import pytest

from tests.host.conftest import SCRIPTS, FakeHost


def test_hooks_libraries_and_templates_are_apart(host: FakeHost) -> None:
    top = host.root / SCRIPTS
    not_hooks = {path.name for path in top.iterdir() if path.is_dir() or not path.stat().st_mode & 0o111}
    not_hooks.discard("__pycache__")
    assert not_hooks == {"__main__.py", "base.sh", "defaults", "defaults.json", "host_program", "shell", "templates"}
    assert {path.suffix for path in (top / "shell").iterdir()} == {".sh"}


@pytest.mark.parametrize(
    ("former", "name"),
    [("away", "dns-gate"), ("boot", "quick-boot"), ("early", "preload-guard"), ("stopping", "before-stop")],
)
def test_a_loaded_unit_of_an_earlier_release_reaches_the_renamed_hook(host: FakeHost, former: str, name: str) -> None:
    host.put(f"{SCRIPTS}/{name}", '#!/bin/sh\necho "$# $2"; exit 7\n', mode=0o755)
    assert host.script(former, "one", "two words", code=7).stdout == "2 two words\n"


def test_the_deploy_of_an_earlier_release_finds_the_built_in_values(host: FakeHost) -> None:
    assert host.run(f". {host.root}/{SCRIPTS}/base.sh; echo $ADDRESS").stdout == "169.254.1.1\n"
