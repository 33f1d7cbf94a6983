"""Write the standalone snippets: user data that sets up a new machine with plain files, without the package."""

import shlex
from collections.abc import Mapping
from typing import Any

from consul_docker_host.core.content import read_content
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.package.description import Format
from consul_docker_host.package.plan import Plan, Rendered
from consul_docker_host.package.standalone import ENVIRONMENT, render_standalone
from consul_docker_host.package.standalone_settings import with_host_keys
from consul_docker_host.snippets import cloudinit
from consul_docker_host.snippets.cloudinit import APPEND, KEEP_FAILURE, block, content_keys, first_choice, with_symlinks
from consul_docker_host.snippets.programs import assignments, parts, programs_script

NAMES: dict[Format, str] = {"deb": "standalone.yaml", "rpm": "standalone-dnf.yaml"}
PACKAGES = {"deb": ("dnsmasq", "nftables", "iproute2"), "rpm": ("dnsmasq", "nftables", "iproute")}
USUAL_MODE = 0o644


def standalone_snippet(plan: Plan, work: Workspace, family: Format, host_keys: Mapping[str, str] | None = None) -> str:
    """Return the snippet for Debian and Ubuntu (deb) or for dnf (rpm), with these host keys applied.

    A wrong key raises BuildError, and a setting or key that needs the package its subclass UnsupportedError.
    """
    host = render_standalone(plan, work, family, host_keys or {})
    further = [first_choice(name.lstrip("(")) for each in plan.further if (name := getattr(each, family))]
    programs = programs_script(plan, work.packaging / "cloud-init", family)
    packages = list(dict.fromkeys([*PACKAGES[family], *further]))
    by_cloud_init = {"package_update": True, "packages": packages}
    if family == "rpm":
        # cloud-init gives up if another dnf has the lock, as Amazon Linux's own does at the first boot.
        programs, by_cloud_init = f"{programs}add {shlex.join(packages)}\n", {}
    setup = [["sh", "-c", block(programs + host.setup + _pull(plan, work, host_keys or {}))], KEEP_FAILURE]
    config = {
        "merge_how": APPEND,
        **by_cloud_init,
        "write_files": [_entry(file) for file in host.files],
        "runcmd": with_symlinks(plan, setup),
    }
    return host.header + cloudinit.dump(config)


def _pull(plan: Plan, work: Workspace, host_keys: Mapping[str, str]) -> str:
    """Return the end of the script, which pulls Registrator's image; nothing for a host without Registrator."""
    settings = plan.settings and with_host_keys(plan.settings, host_keys)
    if not settings or not settings.registrator.enabled:
        return ""
    return assignments({"image": settings.registrator.image}) + parts(work.packaging / "cloud-init", "standalone-pull")


def _entry(file: Rendered) -> dict[str, Any]:
    """Return an entry of write_files, without the keys that have cloud-init's defaults."""
    entry: dict[str, Any] = {"path": f"/{file.path}"}
    if file.mode != USUAL_MODE:
        entry["permissions"] = cloudinit.Quoted(f"{file.mode:04o}")
    if file.path == ENVIRONMENT:
        entry["append"] = True
    return entry | content_keys(read_content(file.content))
