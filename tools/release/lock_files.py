"""Write locks/: resolve everything in pyproject.toml together, then write one file with hashes for each group."""

import re
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from consul_docker_host.core.environment import BUILD, Environment, declared, fetching_environment
from consul_docker_host.core.programs import python_program
from consul_docker_host.core.report import say, stage
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace, write_text

# The lowest Python that pyproject.toml allows; a lock is valid for every newer one, on every system and processor.
PYTHON = "3.15"
PIN = re.compile(r"^[A-Za-z0-9._-]+==[^\s;\\]+", re.MULTILINE)
# The caller's settings of uv for its index; none of them is written into a lock.
UV_SETTINGS = (
    *("CACHE_DIR", "CONFIG_FILE", "DEFAULT_INDEX", "EXTRA_INDEX_URL", "FIND_LINKS", "INDEX", "INDEX_URL"),
    *("INSECURE_HOST", "KEYRING_PROVIDER", "NATIVE_TLS", "NO_INDEX", "SYSTEM_CERTS"),
)


def write_locks(work: Workspace, *, upgrade: bool = False, uv: str = "") -> None:
    """Resolve all groups together and write a lock for each; locked packages keep their versions unless ``upgrade``.

    ``uv`` is the program to run (default: this environment's own).
    """
    uv = uv or python_program("uv")
    environment = Environment(root=work.root)
    groups = declared(environment)
    former = sorted(environment.lock(BUILD).parent.glob("*.txt"))
    with tempfile.TemporaryDirectory(prefix="locks-") as name, stage("resolving all groups"):
        union = Path(name, "all.txt")
        # uv keeps the versions that its output file already names, if they are still allowed.
        pins = {pin for path in former if not upgrade for pin in PIN.findall(path.read_text())}
        union.write_text("\n".join(sorted(pins)))
        _compile(work, uv, groups[BUILD] + groups["test"], f"--output-file={union}")
        # All texts are complete before one is written, because locks that disagree are worse than old ones.
        options = (f"--constraints={union}", "--generate-hashes")
        texts = {group: _compile(work, uv, wanted, *options) for group, wanted in groups.items()}
    for group, text in texts.items():
        write_text(environment.lock(group), text)
        say(f"locks/{group}.txt: {len(PIN.findall(text))} packages")
    for path in former:
        if path.stem not in groups:
            path.unlink()
            say(f"locks/{path.name}: removed, pyproject.toml has no such group")


def _compile(work: Workspace, uv: str, requirements: Sequence[str], *options: str) -> str:
    """Return what `uv pip compile` makes of the requirements, without comments, which would name temporary files."""
    argv = [uv, "pip", "compile", "-", "--universal", f"--python-version={PYTHON}", "--no-header", "--no-annotate"]
    argv += [f"--python={sys.executable}", "--no-python-downloads", *options]
    return run(argv, cwd=work.root, env=fetching_environment("UV", UV_SETTINGS), stdin="\n".join(requirements)).stdout
