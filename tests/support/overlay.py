"""A user's project with an overlay, for the tests of the builder and of the packages."""

from pathlib import PurePath

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.plans import make_plan
from consul_docker_host.settings.load import project_settings
from tests.unit.kit import GOLDEN

OWN = GOLDEN / "own.toml"
BINARY = b"\x7fELF\0\xff\r\n"
# None of them is in our style.
FILES = {
    "README.md": "not shipped",
    "etc/acme/.gitkeep": "",
    "etc/acme/site.conf.j2": '{% include "etc/acme/_head.j2" %}dc={{ consul.datacenter | json }}',
    "etc/acme/site.conf.j2~": "{{",
    "etc/acme/_head.j2": "# {{ package.name }}\n",
    "etc/acme/a b [1] ü.json": "{ // a comment\r\n}",
    "etc/acme/empty": "",
    "etc/dnsmasq.d/site.conf": "conf-file=/etc/only-on-a-host\nserver=/corp.example/192.0.2.53",
    "etc/systemd/system/acme.service": (
        "[Unit]\nRequires=other.service\n[Service]\n  User = nobody\nKillMode=none\nExecStart=acme\nX-Note=1\n"
    ),
    "lib/systemd/system/acme.timer": "[Timer]\nOnCalendar=daily\n",
    "opt/acme-host/my [data]/blob [2].bin": BINARY,
    "usr/local/bin/acme": "#!/bin/sh\necho $1\n",
    "usr/share/doc/acme/README.md": "shipped\n",
}


def write_overlay(project, files):
    """Write files below the project's overlay; scripts are executable, and a PurePath is a symlink's text."""
    (project / "overlay").mkdir(parents=True, exist_ok=True)
    for name, content in files.items():
        data = content.encode() if isinstance(content, str) else content
        path = project / "overlay" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        if isinstance(content, PurePath):
            path.symlink_to(content)
            continue
        path.write_bytes(data)
        path.chmod(0o744 if data.startswith(b"#!") else 0o640)
    return project / "overlay"


def own_plan(project, files=FILES, settings=""):
    """Return the plan of tests/golden/own.toml with these files, and further settings."""
    write_overlay(project, {"etc/acme/site.conf.j2": "", **files})
    (project / "more.toml").write_text(settings)
    work = Workspace(own=project)
    return make_plan(project_settings(work, OWN, project / "more.toml"), work)
