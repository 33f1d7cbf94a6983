"""Released versions: the source of the last one from git's history, and stored packages of earlier ones."""

import shutil
import sys
import tempfile
from pathlib import Path

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace, built_once, cache_folder
from consul_docker_host.testbed.distributions import Family
from consul_docker_host.testbed.tools import LAST_RELEASE
from tests.support.needs import need
from tools.release.version import current_version

LAST_VERSION = "0.9.0"
# Its README.md describes each file.
STORED = ROOT / "tests/released/packages"
OLDEST_VERSION = "0.1.0"
TASK_SECONDS = 300.0


def export_last_release(target: Path) -> Path:
    """Write the source of the last release into the new directory ``target``, and return that.

    Mark the test with ``needs("history")``.
    """
    need("history")
    with tempfile.NamedTemporaryFile(suffix=".tar") as archive:
        run(["git", "archive", f"--output={archive.name}", LAST_RELEASE], cwd=ROOT)
        target.mkdir()
        run(["tar", "--extract", f"--file={archive.name}"], cwd=target)
    return target


def install_last_release(target: Path) -> Path:
    """Export the last release with a .venv from its own locks, because its deploy needs libraries that ours lacks."""
    source = export_last_release(target)
    locks = [f"--requirement=locks/{name}.txt" for name in ("build", "deploy")]
    run([sys.executable, "-m", "venv", ".venv"], cwd=source, timeout=TASK_SECONDS)
    run([str(source / ".venv/bin/pip"), "install", "--require-hashes", *locks], cwd=source, timeout=TASK_SECONDS)
    return source


def run_task(source: Path, *arguments: str) -> None:
    """Run a task of an exported release, with the Python packages of this environment and a cache of its own."""
    environment = {"XDG_CACHE_HOME": str(source.with_name("cache"))}
    run([sys.executable, "-m", "invoke", *arguments], cwd=source, env=environment, timeout=TASK_SECONDS)


def released_package(version: str, family: Family) -> Path:
    """Return a release's package with its default settings. That of the last release is built on the first call.

    Until the checkout has a higher version, it is labelled as a release candidate, so that it can be upgraded.
    """
    if version != LAST_VERSION:
        return STORED / f"{version}.{family}"
    label = f"{version}-rc1" if version == current_version(Workspace()) else version

    def build(target: Path) -> None:
        with tempfile.TemporaryDirectory() as scratch:
            source = export_last_release(Path(scratch, "source"))
            run_task(source, f"build.{family}", "--backend=nfpm", f"--version={label}")
            (made,) = source.glob(f"dist/*.{family}")
            shutil.copyfile(made, target)

    return built_once(cache_folder("releases", LAST_RELEASE) / f"{label}.{family}", build)
