"""An image repeats a first boot that was interrupted, and no other; systemd judges the unit's conditions."""

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT

UNIT = ROOT / "packaging/images/every/etc/systemd/system/image-first-boot.service"


@pytest.mark.parametrize(
    ("files", "link", "is_repeated"),
    [
        pytest.param([], "", False, id="never booted"),
        pytest.param(["a/sem"], "a", True, id="cut in the first boot"),
        pytest.param(["a/sem"], "", True, id="cut in the first boot, without the link"),
        pytest.param(["a/on-disk"], "a", False, id="a later boot"),
        pytest.param(["a/on-disk"], "", False, id="cut in a later boot, without the link"),
        pytest.param(["a/on-disk", "b/sem"], "b", True, id="cut in the first boot of a copy"),
    ],
)
@pytest.mark.needs("systemd")
def test_only_an_unfinished_first_boot_is_repeated(tmp_path, files, link, is_repeated):
    for name in files:
        path = tmp_path / "instances" / name
        path.parent.mkdir(parents=True)
        path.touch()
    if link:
        (tmp_path / "instance").symlink_to(tmp_path / "instances" / link)
    lines = UNIT.read_text().replace("/var/lib/cloud", str(tmp_path)).splitlines()
    done = run(["systemd-analyze", "condition", *(line for line in lines if line.startswith("Condition"))], check=False)
    assert f"Conditions {'succeeded' if is_repeated else 'failed'}" in done.output
