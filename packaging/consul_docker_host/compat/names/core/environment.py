"""The names that core.environment had in 0.1.0, which installed with pip."""

from __future__ import annotations

import contextlib
import importlib.util
import re
import sysconfig
import tempfile
import zipfile
from pathlib import Path

from consul_docker_host.core.environment import Environment
from consul_docker_host.core.run import run
from consul_docker_host.core.uv import FETCHING, INSTALL_SECONDS, PIP_SETTINGS, fetching_environment
from consul_docker_host.core.workspace import cache_folder, cache_path, content_key

__all__ = ["FETCHING", "INSTALL_SECONDS", "PIP_SETTINGS", "fetching_environment"]

PIN = re.compile(r"^([A-Za-z0-9._-]+)==([^\s;\\]+)", re.MULTILINE)


def unpack_pip(environment: Environment) -> None:
    """Unpack the interpreter's own pip into the environment, which is ten times as fast as ensurepip."""
    wheel = bundled_pip()
    if wheel is None:
        run([str(environment.python), "-Im", "ensurepip"], hint="install python3-venv")
        return
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(site_packages(environment))


def bundled_pip() -> Path | None:
    """Return the wheel of pip that ensurepip installs; Debian and Fedora keep it in a directory of its own."""
    own = importlib.util.find_spec("ensurepip")
    folders = [Path(own.origin).parent / "_bundled"] if own and own.origin else []
    folders += [Path(sysconfig.get_config_var("WHEEL_PKG_DIR") or "/usr/share/python-wheels")]
    wheels = [path for folder in folders for path in sorted(folder.glob("pip-*.whl"))]
    return wheels[0] if wheels else None


def cached_pip() -> Path | None:
    """Return the interpreter's own pip in the user's cache; None without a writable cache or a wheel of pip."""
    wheel = bundled_pip()
    if wheel is None:
        return None
    status = wheel.stat()
    key = content_key([str(wheel), str(status.st_size), str(status.st_mtime_ns)])[:16]
    folder = cache_path("pip", f"{wheel.name.partition('-py')[0]}-{key}")
    with contextlib.suppress(OSError):
        if not folder.exists():
            cache_folder("pip")
            with (
                tempfile.TemporaryDirectory(prefix=".new-", dir=folder.parent) as new,
                zipfile.ZipFile(wheel) as archive,
            ):
                archive.extractall(Path(new, "pip"))
                # Another process may have been quicker.
                with contextlib.suppress(OSError):
                    Path(new, "pip").rename(folder)
    return folder / "pip" if (folder / "pip" / "__main__.py").is_file() else None


def site_packages(environment: Environment) -> Path:
    """Return the environment's site-packages directory, by the layout of this interpreter."""
    base = str(environment.path)
    return Path(sysconfig.get_path("purelib", "venv", {"base": base, "platbase": base}))


def pip_command(environment: Environment, group: str) -> list[str]:
    """Return the command that installs a group: a lock is complete, so nothing is resolved."""
    options = ["--quiet", "--disable-pip-version-check", "--no-input", "--no-user"]
    locked = ["--require-hashes", "--no-deps", "--no-compile", "--requirement", str(environment.lock(group))]
    pip = cached_pip()
    program = ["-I", str(pip)] if pip else ["-Im", "pip"]
    return [str(environment.python), *program, "install", *options, *locked]
