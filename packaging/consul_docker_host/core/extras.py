"""Check that an installation has the extra that a task needs, and name the command that adds it.

The builder is on no index, so no command may name it without its URL: the name could be someone else's there.
"""

import json
import shlex
import sys
import tomllib
from collections.abc import Sequence
from pathlib import Path
from urllib.parse import unquote, urlsplit
lazy from importlib import metadata

lazy from packaging.requirements import Requirement

from consul_docker_host.core.errors import BuildError

DISTRIBUTION = "consul-docker-host-builder"
# Without this, uv would begin with the system's Python, which may be too old.
PYTHON = f"{sys.version_info.major}.{sys.version_info.minor}"


def require(extra: str, *, task: str) -> None:
    """Raise a BuildError of one line unless the packages of the extra are installed.

    A checkout has no extras: core/environment.py adds its packages.
    """
    try:
        builder = metadata.distribution(DISTRIBUTION)
    except metadata.PackageNotFoundError:
        return
    if not all(map(is_installed, requirements_of(builder, extra))):
        command = shlex.join(install_command(builder, extra, Path(sys.prefix)))
        raise BuildError(f"{task} needs the extra '{extra}'. Run: {command}")


def requirements_of(builder: metadata.Distribution, extra: str) -> list[Requirement]:
    """Return the requirements that an extra adds."""
    declared = map(Requirement, builder.requires or ())
    return [each for each in declared if each.marker and each.marker.evaluate({"extra": extra})]


def is_installed(requirement: Requirement) -> bool:
    """Return whether this Python has the package, in a version that the requirement allows."""
    try:
        return requirement.specifier.contains(metadata.version(requirement.name), prereleases=True)
    except metadata.PackageNotFoundError:
        return False


def install_command(builder: metadata.Distribution, extra: str, prefix: Path) -> list[str]:
    """Return the command that adds an extra to the environment in ``prefix``, and keeps the extras that it has."""
    is_pipx = (prefix / "pipx_metadata.json").is_file()
    python = ["uv", "pip", "install", "--python", sys.executable]
    if (builder.read_text("INSTALLER") or "").strip() != "uv":
        python = [sys.executable, "-m", "pip", "install"]
    source = source_of(builder)
    if not source:
        packages = [f"{each.name}{each.specifier}" for each in requirements_of(builder, extra)]
        return [*(["pipx", "inject", prefix.name] if is_pipx else python), *packages]
    offered = builder.metadata.get_all("Provides-Extra") or ()
    present = {name for name in offered if all(map(is_installed, requirements_of(builder, name)))}
    # Every installation has the packages of `test`.
    wanted = f"{DISTRIBUTION}[{','.join(sorted(present - {'test'} | {extra}))}] @ {source}"
    if is_pipx:
        return ["pipx", "install", "--force", wanted]
    if (receipt := prefix / "uv-receipt.toml").is_file():
        return ["uv", "tool", "install", *_options_of(receipt), wanted]
    if prefix.parent.name.startswith("archive-v"):  # in uv's cache
        return ["uvx", f"--python={PYTHON}", "--from", wanted, "cdh", *sys.argv[1:]]
    return [*python, wanted]


def source_of(builder: metadata.Distribution) -> str:
    """Return the URL that the builder was installed from, without credentials; empty if there is none to use again."""
    origin = json.loads(builder.read_text("direct_url.json") or "{}")
    parts = urlsplit(origin.get("url", ""))
    is_gone = parts.scheme == "file" and not Path(unquote(parts.path)).exists()
    # A query may be a token, and a reinstallation would replace an editable installation with a copy.
    if not parts.scheme or is_gone or parts.query or origin.get("dir_info", {}).get("editable"):
        return ""
    login = f"{parts.username}@" if parts.scheme == "ssh" and parts.username else ""
    url = f"{parts.scheme}://{login}{parts.netloc.rpartition('@')[2]}{parts.path}"
    if vcs := origin.get("vcs_info"):
        revision = vcs.get("requested_revision")
        url = f"{vcs['vcs']}+{url}" + (f"@{revision}" if revision else "")
    return url + (f"#subdirectory={origin['subdirectory']}" if origin.get("subdirectory") else "")


def _options_of(receipt: Path) -> Sequence[str]:
    """Return the options that `uv tool install` would forget: the Python, and further packages from an index."""
    tool = tomllib.loads(receipt.read_text())["tool"]
    others = [each for each in tool["requirements"] if each.keys() <= {"name", "specifier", "extras"}]
    options = [f"--python={tool.get('python', PYTHON)}"]
    with_programs = {each.get("from") for each in tool.get("entrypoints", ())}
    for each in others:
        option = "--with-executables-from" if each["name"] in with_programs else "--with"
        extras = f"[{','.join(each['extras'])}]" if each.get("extras") else ""
        options.append(f"{option}={each['name']}{extras}{each.get('specifier', '')}")
    return options
