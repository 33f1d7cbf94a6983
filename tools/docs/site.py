"""Build the site from docs/ with Sphinx; a warning, such as one on a broken link, is an error."""

import shutil
import sys
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.report import stage
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace

SECONDS = 300.0


def build_site(work: Workspace) -> Path:
    """Build docs/ into build/docs and return the start page, which opens without a web server."""
    target = work.build / "docs"
    # Pages that are gone must not stay in the search.
    shutil.rmtree(target, ignore_errors=True)
    options = ["--fail-on-warning", "--keep-going", "--quiet", "--builder", "html", "--jobs", "auto"]
    doctrees = ["--doctree-dir", str(work.build / "docs-doctrees")]
    argv = [sys.executable, "-m", "sphinx", *options, *doctrees, str(work.root / "docs"), str(target)]
    with stage("building the documentation"):
        result = run(argv, cwd=work.root, timeout=SECONDS, check=False)
    if result.returncode != 0:
        raise BuildError(
            result.stderr.strip() or f"sphinx exited with {result.returncode}", hint="fix the page, and run ./inv docs"
        )
    return target / "index.html"
