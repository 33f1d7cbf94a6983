"""Write the rendered tree as Ignition's configuration, for hosts with a read-only /usr.

Ignition (Fedora CoreOS, Flatcar) writes files and enables units at a machine's first boot. Files below /usr go into a
system extension, a directory that systemd merges into /usr; units go into /etc, where systemd finds them before that.
It installs no programs, and neither stock system has all that the files need: see ``requirements``.
"""

import base64
import gzip
import json
from pathlib import Path
from typing import Any

from consul_docker_host.core.report import say
from consul_docker_host.package.plan import Entry, Plan
from consul_docker_host.package.symlinks import copy_note, link_target
from consul_docker_host.snippets.cloudinit import entry_path, inline_files

# https://coreos.github.io/ignition/configuration-v3_4/; both systems have supported 3.4 since 2023.
VERSION = "3.4.0"
# The extension fits every system, because it contains only scripts.
RELEASE = "ID=_any\n"
EXTENSION = "/var/lib/extensions/{name}"
TARGET = "consul-docker-host.target"
LATE = "[Unit]\nWants=systemd-sysext.service\nAfter=systemd-sysext.service\n"


def place_of(plan: Plan, entry: Entry) -> str:
    """Return the path of a file of the tree on a host with a read-only /usr."""
    path = entry_path(entry)
    return EXTENSION.format(name=plan.name) + path if path.startswith("/usr/") else path


def data_url(content: bytes) -> dict[str, str]:
    """Return a file's content in Ignition's form, compressed."""
    packed = base64.b64encode(gzip.compress(content, compresslevel=9, mtime=0)).decode()
    return {"source": f"data:;base64,{packed}", "compression": "gzip"}


def requirements(plan: Plan) -> tuple[str, ...]:
    """Return the lines that say what the system must have, because Ignition installs nothing."""
    has_agent = any(entry.path.endswith("/consul-docker-host-agent.service") for entry in plan.entries)
    consul = "Docker, which runs Consul" if has_agent else "Docker, and Consul with consul.service and the user consul"
    return (
        "stock Fedora CoreOS and Flatcar lack some of what this file needs; the system must have:",
        "  Python 3.9 or later as python3; dnsmasq with dnsmasq.service; nft, ip, ss and ps",
        f"  {consul}",
        *(["  Docker Compose 2; without it the [[applications]] do not start"] if plan.has_applications else []),
        "  SELinux permissive or off, or the module of this package loaded and the extension labelled",
    )


def _link_text(entry: Entry) -> str:
    """Return the text of a symlink on such a host; empty for a file, and for a symlink that must be a copy there."""
    if not entry.link:
        return ""
    target = link_target(entry.path, entry.link)
    if Path(target).parts[0] == Path(entry.path).parts[0]:
        return entry.link
    is_dependency = Path(entry.path).parent.suffix in {".wants", ".requires"}
    if entry.path.startswith("etc/") and target != "dev/null" and not is_dependency:
        say(copy_note(entry.origin, "a boot reads /etc before it has merged /usr and mounted /var"))
        return ""
    # /opt and /srv are symlinks into /var on Fedora CoreOS, so ".." does not lead to the root.
    return f"/{target}"


def ignition(plan: Plan) -> str:
    """Return the Ignition configuration that sets up a host from the tree."""
    entries = inline_files(plan)
    if names := [each.rpm or each.deb for each in plan.further]:
        say(f"Ignition installs no packages, so the system must have package.depends already: {', '.join(names)}")
    for note in plan.notes:
        say(note)
    texts = {entry: text for entry in entries if (text := _link_text(entry))}
    links = [{"path": place_of(plan, entry), "overwrite": True, "target": text} for entry, text in texts.items()]
    files: list[dict[str, Any]] = [
        {
            "path": place_of(plan, entry),
            # Overwriting is safe, because Ignition runs once, before anybody has changed a file.
            "overwrite": True,
            "mode": entry.mode,
            "contents": data_url((plan.tree / entry.path).read_bytes()),
        }
        for entry in entries
        if entry not in texts
    ]
    release = f"{EXTENSION.format(name=plan.name)}/usr/lib/extension-release.d/extension-release.{plan.name}"
    files.append({"path": release, "mode": 0o644, "contents": data_url(RELEASE.encode())})
    own = [Path(entry.path).name for entry in entries if entry.path.startswith("usr/lib/systemd/system/consul-docker")]
    services = [name for name in own if name.endswith(".service")]
    units: list[dict[str, Any]] = [{"name": "systemd-sysext.service", "enabled": True}]
    units += [{"name": TARGET, "enabled": True}]
    # Fedora CoreOS has dnsmasq only for Podman and NetworkManager, and masks its unit.
    units += [{"name": "dnsmasq.service", "mask": False}]
    # The services' programs are in the extension, so they start after it is merged.
    units += [{"name": name, "dropins": [{"name": "40-sysext.conf", "contents": LATE}]} for name in services]
    storage = {"files": files, **({"links": links} if links else {})}
    return json.dumps({"ignition": {"version": VERSION}, "storage": storage, "systemd": {"units": units}}) + "\n"
