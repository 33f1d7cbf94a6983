"""Scenario: a hundred containers start and end, and the catalogue is what Docker runs.

It is no scenario of the virtual machines: an emulated Docker starts about five containers a minute.
"""

import json
import re
import shutil
from pathlib import Path

import pytest

from tests.support import members
from tests.support.containers import application
from tests.support.machines.hosts import REGISTRATOR_IMAGE, TINY, image_tar, registrator_tar
from tests.support.packages import ADDRESS, NAME, wait_for_consul

pytestmark = [pytest.mark.long, pytest.mark.only_on("debian-13"), pytest.mark.timeout(1200)]
BURST = 100
RESYNC = 30


def load(host, tag, content, *command):
    host.put("/var/tmp/image.tar", content)
    host.run(["docker", "import", f"--change=ENTRYPOINT {json.dumps(command)}", "/var/tmp/image.tar", tag])


def catalogue(host):
    node = json.loads(host.output(f"curl -sf http://{ADDRESS}:8500/v1/catalog/node/{host.name}"))
    return {name: (each["Address"], each["Port"]) for name, each in node["Services"].items() if name != "consul"}


@pytest.mark.parametrize("program", ["image", "native"])
def test_a_burst_is_published_to_the_last_container(lab, upstream, installer, registrator, program):
    with members.fresh_hosts(lab, application.settled_with(lab, "docker", installer), upstream, "busy") as (host,):
        busybox = Path(shutil.which("busybox")).read_bytes()
        load(host, TINY, image_tar({"busybox": busybox}), "/busybox", "httpd", "-f")
        load(host, REGISTRATOR_IMAGE, registrator_tar(registrator), "/registrator")
        host.run(
            f"{NAME} set ROLE=server BOOTSTRAP_EXPECT=1 OPEN_GOSSIP=yes REGISTRATOR_ENGINE={program}",
            seconds=members.SECONDS,
        )
        wait_for_consul(host)
        host.wait_until(f"docker ps | grep {NAME}-registrator" if program == "image" else "pgrep -f 'registrar$'", 60)

        host.run(f"seq {BURST} | xargs -P 4 -I N docker run --detach --publish 80 --name burst-N {TINY}", seconds=600)
        listed = host.output("docker ps --format '{{.Names}} {{.Ports}}'")
        address, ports = host.address(), re.findall(r"(burst-\d+) .*0\.0\.0\.0:(\d+)->80", listed)
        running = {f"busy:{name}:80": (address, int(port)) for name, port in ports}
        assert len(running) == BURST
        host.wait_until(lambda: catalogue(host) == running, RESYNC + 1, what="all are published")

        host.run(f"docker rm --force $(seq -f burst-%g {BURST})", seconds=600)
        host.wait_until(lambda: catalogue(host) == {}, RESYNC + 1, what="all are withdrawn")
