"""The images that the documentation's pages start.

No registry can be asked: here `nginx` is busybox with a page at port 80, and `alpine` is busybox with a `getent` that
finds names as musl does and prints them as Alpine's.
"""

import shutil
from pathlib import Path

from consul_docker_host.testbed.host import Host
from tests.support.machines.hosts import image_tar
from tests.support.machines.musl import musl_program

GETENT = """#!/bin/sh
[ "$1" = hosts ] && found=$(/bin/resolve "$2") || exit 2
echo "$found" | while read -r name address; do printf '%-16s  %s\\n' "$address" "$name"; done
"""
PROGRAMS = ("cat", "httpd", "sh", "sleep", "wget")
NGINX = """--change 'EXPOSE 80' --change 'CMD ["httpd", "-f", "-h", "/www"]'"""


def load_images(host: Host) -> None:
    """Put both images into the host's own engine."""
    busybox = Path(str(shutil.which("busybox"))).read_bytes()
    files = {"bin/busybox": busybox, "bin/resolve": musl_program().read_bytes(), "bin/getent": GETENT.encode()}
    links = {f"bin/{name}": "busybox" for name in PROGRAMS}
    host.put("/var/tmp/image.tar", image_tar({**files, "www/index.html": b"the page\n"}, links=links))
    host.run(f"docker import {NGINX} /var/tmp/image.tar nginx && docker import /var/tmp/image.tar alpine")
