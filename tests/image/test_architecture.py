"""An image for the architecture that this machine has not: made among emulated programs, booted, and tested."""

from pathlib import Path

import pytest

from consul_docker_host.core.architectures import ARCHITECTURES, own_architecture
from consul_docker_host.image.emulation import runs
from consul_docker_host.image.manifest import read_manifest
from consul_docker_host.testbed.consul_binary import consul_binary
from tests.image.kit import Made, docker_archive, inv_image, leftovers, manifest_of
from tests.support.machines.hosts import REGISTRATOR_IMAGE, registrator_tar
from tests.support.programs.registrator import standin_program

# The first run makes the plain system, which takes an emulated processor half an hour on a busy machine.
pytestmark = [pytest.mark.long, pytest.mark.timeout(7200)]

(OTHER,) = set(ARCHITECTURES.values()) - {own_architecture()}


def test_it_boots_and_keeps_every_promise_and_this_machine_is_as_before(made: Made, suite: str, tmp_path: Path) -> None:
    before = runs(OTHER)
    layer = registrator_tar(standin_program(OTHER))
    entry = {"Entrypoint": ["/registrator"]}
    preload = docker_archive(REGISTRATOR_IMAGE, layer, entry, tmp_path / "registrator.tar", architecture=OTHER)
    options = (f"--architecture={OTHER}", f"--suite={suite}", f"--preload={preload}")
    done = inv_image(made.work, *options, consul=consul_binary(machine=OTHER), seconds=6600)
    assert done.returncode == 0, done.output
    states = [line.split()[3] for line in done.output.splitlines() if " of " in line and line.startswith("  ")]
    assert len(states) >= 10, done.output
    assert set(states) == {"ok"}, done.output
    assert runs(OTHER) == before
    assert leftovers(made) == []

    (image,) = (made.work.dist / "images").glob(f"*-{OTHER}.qcow2")
    manifest = read_manifest(manifest_of(image))
    assert {line.split()[1] for line in manifest.packages.values()} == {"all", OTHER}
    # Only the machine itself, and no program in a namespace, can create devices.
    devices = [
        {path: line for path, line in each.files.items() if path.startswith("dev")}
        for each in (manifest, made.manifest)
    ]
    assert devices[0] == devices[1]
    image.unlink()
