"""Run shellcheck on the scripts that it has not accepted before: all scripts of a host take it ten seconds."""

from collections.abc import Iterable, Sequence
from pathlib import Path

from consul_docker_host.core.programs import python_program
from consul_docker_host.core.run import Result, run
from consul_docker_host.core.workspace import content_key, file_digest
from consul_docker_host.verify.memory import remember, was_accepted

SHEBANG = b"#!/bin/sh"
PART = b"# shellcheck shell=sh"
SHELLCHECK_SECONDS = 900.0


def is_shell(content: bytes) -> bool:
    """Return whether the first line is a shebang of sh, or one of the first lines is shellcheck's mark of a part."""
    return content.startswith(SHEBANG) or any(line.startswith(PART) for line in content.splitlines()[:12])


def check_scripts(scripts: Iterable[Path], *, source_paths: Sequence[str], cwd: Path | None = None) -> Result:
    """Return shellcheck's verdict on the scripts; it reads the parts that they source below ``source_paths``.

    A script is checked again after a change of its own, of shellcheck, or of any part among ``scripts``.
    """
    program = python_program("shellcheck")
    contents = {script: ((cwd or Path()) / script).read_bytes() for script in scripts}
    parts = sorted(content for content in contents.values() if not content.startswith(SHEBANG))
    around = content_key([file_digest(Path(program)), *parts])
    keys = {script: content_key(["shellcheck", around, content]) for script, content in contents.items()}
    new = [str(script) for script, key in keys.items() if not was_accepted(key)]
    options = ["--shell=sh", "--external-sources", *(f"--source-path={path}" for path in source_paths)]
    argv = [program, *options, *new]
    if not new:
        return Result(argv=tuple(argv), returncode=0, stdout="", stderr="")
    result = run(argv, cwd=cwd, timeout=SHELLCHECK_SECONDS, check=False)
    if result.returncode == 0:
        remember(keys.values())
    return result
