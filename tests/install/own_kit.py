"""A user's project with applications, for the tests and the benchmark of `cdh test`."""

from __future__ import annotations

import json
import shutil
from pathlib import Path

from tests.support.machines.hosts import image_tar

IMAGE = "localhost/own-shop:1"
SERVE = "httpd -f -p 80 -h /bin"


def save_image(client, path: Path) -> None:
    """Give the engine an image with a web server, and write it as `docker save` does."""
    links = {f"bin/{name}": "busybox" for name in ("httpd", "sh", "sleep", "timeout", "wget")}
    root = image_tar({"bin/busybox": Path(str(shutil.which("busybox"))).read_bytes()}, links=links)
    if not client.api.images(name=IMAGE):
        client.api.import_image_from_data(root, repository=IMAGE.partition(":")[0], tag="1")
    path.write_bytes(b"".join(client.api.get_image(IMAGE)))


def application(name: str, command: str = SERVE, *, archive: str = "shop.tar", **service) -> dict[str, str]:
    """Return the files of an application with one service; the text of cdh.toml is to be added to that file."""
    web = {"image": IMAGE, "command": ["sh", "-c", command], "ports": ["80"], "stop_signal": "SIGKILL"}
    web["labels"] = {"SERVICE_NAME": name}
    images = json.dumps([archive] if archive else [])
    return {
        "cdh.toml": f'[[applications]]\nname = "{name}"\ndirectory = "{name}"\nimages = {images}\n',
        f"{name}/compose.yaml": json.dumps({"services": {"web": web | service}}, indent=1),
    }


def write(project: Path, *parts: dict[str, str]) -> None:
    """Add each text to its file."""
    for files in parts:
        for name, text in files.items():
            (project / name).parent.mkdir(parents=True, exist_ok=True)
            with (project / name).open("a") as file:
                file.write(text)
