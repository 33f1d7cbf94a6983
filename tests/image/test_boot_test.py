"""Scenario: an image passes its boot test before it is called done, by a BIOS too, of either suite."""

import re
from pathlib import Path

import pytest

from tests.image.kit import Made, inv_image

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

PROMISES = (
    "Consul leads its cluster",
    "the host is healthy",
    "a container reaches the agent at the address",
    "Registrator registers a container",
)


# test_boot.py boots the default suite with UEFI.
@pytest.mark.parametrize(("wanted", "firmware"), [("bookworm", "uefi"), ("trixie", "bios")])
def test_the_image_command_passes_its_own_boot_test(
    made: Made, preload: tuple[Path, ...], wanted: str, firmware: str
) -> None:
    options = [f"--suite={wanted}", "--format=raw", f"--preload={','.join(map(str, preload))}"]
    done = inv_image(made.work, *options, *(["--bios"] if firmware == "bios" else []))
    assert done.returncode == 0, done.output
    told = re.findall(r"^  \d+ of \d+: (\w+) +(.*)$", done.output, re.MULTILINE)
    assert {what for _, what in told} >= set(PROMISES), done.output
    assert {state for state, _ in told} == {"ok"}
    (image,) = (made.work.dist / "images").glob(f"consul-docker-host-*-{wanted}-amd64.raw")
    image.unlink()
