"""A stock image, with nothing of ours in it, becomes a host at its first boot by the inline snippet."""

import dataclasses
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.core.report import say
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.image import SCRATCH, write_image
from consul_docker_host.image.bake import fill_root
from consul_docker_host.image.bootstrap import base_of, lay_over
from consul_docker_host.image.request import ImageFormat, read_request
from consul_docker_host.image.root import WITH_US
from consul_docker_host.snippets.clouds import sizes, takers
from consul_docker_host.testbed.consul import consul_package
from tests.image.kit import alone, new_machine
from tests.support.packages import SERVER_SETTINGS
from tests.support.tested import DIST
from tests.support.user_data import archive, settings

EPOCH = 1_700_000_000
# Emulated, cloud-init needs minutes to read the inline snippet: beside another guest, such a boot takes over 700 s.
INLINE_SECONDS = 1200
# Apt reaches what lies on the disk, and nothing else.
OFFLINE = "rm -rf etc/apt/sources.list etc/apt/sources.list.d/*"

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]


@pytest.fixture(scope="module")
def stock(tmp_path_factory: pytest.TempPathFactory, suite: str, preload: tuple[Path, ...]) -> Iterator[Path]:
    """Give a machine's image with Consul, Docker and cloud-init.

    Registrator's image is in it: no registry gives it to these machines.
    """
    work = Workspace(root=ROOT, out=DIST)
    folder = tmp_path_factory.mktemp(SCRATCH.strip(".-"))
    asked: dict[str, Any] = {
        "suite": suite,
        "format_name": "qcow2",
        "size": "",
        "given": f"consul={consul_package()}",
        "mirror": "",
    }
    whole = read_request(work, **asked, preload=[str(path) for path in preload], is_bios=False)
    request = dataclasses.replace(whole, debs=whole.debs[:1], format=ImageFormat.QCOW2)
    image = folder / "stock.qcow2"
    with base_of(request, epoch=EPOCH, fresh=False) as base, lay_over(base, folder / "opened") as root:
        fill_root(work, request, root, epoch=EPOCH)
        run([*WITH_US, "sh", "-c", OFFLINE], cwd=root.tree)
        write_image(work, request, root, image, inputs={"what": "stock"}, epoch=EPOCH)
    yield image
    image.unlink()


def test_the_inline_snippet_makes_a_healthy_host(stock: Path, tmp_path: Path) -> None:
    version = "dpkg-query -W -f '${Version}' consul-docker-host"
    machine = new_machine(
        stock,
        tmp_path / "inline",
        name="inline",
        settings={},
        network=alone(),
        question=f'echo "cloud: $(cloud-init status)"; echo "package: $({version})"',
        user_data=((DIST / "cloud-init/inline.yaml").read_text(), settings(SERVER_SETTINGS)),
        wait_seconds=300,
    )
    machine.switch_on()
    try:
        told = machine.wait_for_boot(1, INLINE_SECONDS)
        assert told["state"] == "ok", machine.report()
        assert told["cloud"] == "status: done", machine.report()
        assert not told["package"][:1].isdigit()
        say(f"healthy {told['end']} s after power on")
    finally:
        machine.cut_power()


def test_clouds_take_the_snippets_with_a_user_s_settings() -> None:
    def taken(name):
        text = (DIST / f"cloud-init/{name}.yaml").read_text()
        return takers(sizes(archive(text, settings(SERVER_SETTINGS)).decode()))

    assert "NoCloud" in " ".join(taken("inline")[0])
    assert taken("package")[1] == ()
