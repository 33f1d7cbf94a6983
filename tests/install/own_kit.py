"""A user's project with applications, for the tests of `cdh test`."""

import hashlib
import json
import os
import platform
import shutil
from pathlib import Path

from consul_docker_host.testbed.lab import DOCKER_DATA
from tests.support.machines.hosts import image_tar

IMAGE = "localhost/own-shop:1"
SERVE = "httpd -f -p 80 -h /bin"
LAYERS = 13
LARGE_BYTES = 237_000_000
STORED_BYTES = f"du --summarize --total --one-file-system --block-size=1 {' '.join(DOCKER_DATA)} | tail -n 1 | cut -f 1"
# `cdh test` from a checkout, for `python -c`.
CDH_TEST = """
import sys
from pathlib import Path
from consul_docker_host.commands.acceptance import run_acceptance
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.settings.sources import Given, project_file
with started_as(Invocation(command="cdh", project=Path.cwd())):
    run_acceptance(settings=Given(found=project_file()), drills="--drills" in sys.argv)
"""


def _web_server() -> bytes:
    links = {f"bin/{name}": "busybox" for name in ("httpd", "sh", "sleep", "timeout", "wget")}
    return image_tar({"bin/busybox": Path(str(shutil.which("busybox"))).read_bytes()}, links=links)


def save_image(client, path: Path, image: str = IMAGE, *changes: str) -> None:
    """Give the engine an image with a web server, and write it as `docker save` does."""
    if not client.api.images(name=image):
        client.api.import_image_from_data(_web_server(), repository=image.partition(":")[0], tag="1", changes=changes)
    path.write_bytes(b"".join(client.api.get_image(image)))


def save_large_image(path: Path) -> None:
    """Write the same image with further layers, each of 400 files that cannot be compressed."""
    layers = [_web_server()]
    files = range(400)
    # A tar adds about 1000 bytes to each file.
    size = (LARGE_BYTES - len(layers[0])) // (LAYERS - 1) // len(files) - 1000
    layers += [image_tar({f"layers/{layer}/{file}": os.urandom(size) for file in files}) for layer in range(1, LAYERS)]
    digests = [f"sha256:{hashlib.sha256(layer).hexdigest()}" for layer in layers]
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
    config = {"os": "linux", "architecture": architecture, "rootfs": {"type": "layers", "diff_ids": digests}}
    content = {f"{number}.tar": layer for number, layer in enumerate(layers)}
    manifest = [{"Config": "config.json", "RepoTags": [IMAGE], "Layers": list(content)}]
    content["config.json"] = json.dumps(config | {"config": {}}).encode()
    content["manifest.json"] = json.dumps(manifest).encode()
    path.write_bytes(image_tar(content))


def application(name: str, command: str = SERVE, *, archive: str = "shop.tar", **service) -> dict[str, str]:
    """Return the files of an application with one service; the text of cdh.toml is to be added to that file."""
    web = {"image": IMAGE, "command": ["sh", "-c", command], "ports": ["80"], "stop_signal": "SIGKILL"}
    web["labels"] = {"SERVICE_NAME": name}
    images = json.dumps([archive] if archive else [])
    return {
        "cdh.toml": f'[[applications]]\nname = "{name}"\ndirectory = "{name}"\nimages = {images}\n',
        f"{name}/compose.yaml": json.dumps({"services": {"web": web | service}}, indent=1),
    }


def with_secret(name: str, **options) -> dict[str, str]:
    """Return an application that runs as user 1000, and serves only if it can read the host's /etc/NAME/key."""
    files = application(name, f"read key </run/secrets/key && {SERVE}", user="1000", secrets=["key"], **options)
    project = json.loads(files[f"{name}/compose.yaml"]) | {"secrets": {"key": {"file": f"/etc/{name}/key"}}}
    return files | {f"{name}/compose.yaml": json.dumps(project, indent=1)}


def write(project: Path, *parts: dict[str, str]) -> None:
    """Add each text to its file."""
    for files in parts:
        for name, text in files.items():
            (project / name).parent.mkdir(parents=True, exist_ok=True)
            with (project / name).open("a") as file:
                file.write(text)


def unbroken(output):
    """Return the output of `cdh test` as one line, because it breaks its own at 100 columns."""
    return " ".join(output.split())
