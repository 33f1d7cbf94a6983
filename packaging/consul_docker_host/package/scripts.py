"""Assemble each maintainer script into one complete file: with the text that it shares with others.

A script includes text by a line `. lifecycle/NAME.sh`, which deb and rpm share, or `. shell/NAME.sh`, which the
scripts on the host share as well, or `. parts/NAME.sh` of the installers; shellcheck follows them in the checkout. A
new host has no such file, so the text replaces the line.
"""

import re
import shlex
from collections.abc import Mapping, Sequence
from pathlib import Path

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import write_text

# Comments are in the project; an rpm has its scripts in the header, uncompressed. shellcheck reads its own.
COMMENT = re.compile(r"^[ \t]*#(?! shellcheck ).*\n", re.MULTILINE)
HEADER = re.compile(r"(#.*\n)+")
SHARED = re.compile(r"^\. ((?:lifecycle/|parts/|shell/)?[a-z-]+\.sh)\n", re.MULTILINE)


def with_shared(
    scripts: dict[str, Path],
    folder: Path,
    *,
    sources: Sequence[Path],
    values: Mapping[str, str],
    is_short: bool = False,
) -> dict[str, Path]:
    """Return the scripts by name; those that include shared text are written to ``folder``, under the same names.

    ``sources`` are the directories of the included files; a missing file raises BuildError. ``values`` are assigned in
    front of the first text that reads them, by the name of the variable. ``is_short`` keeps only the comments of the
    headers, and indents with tabs.
    """
    made = {}
    for name, path in scripts.items():
        completed = with_included(path, sources, values)
        if is_short and (header := HEADER.match(completed)):
            completed = header[0] + _with_tabs(COMMENT.sub("", completed[header.end() :]))
        if completed != path.read_text():
            made[name] = folder / name
            write_text(made[name], completed)
    return scripts | made


def _with_tabs(text: str) -> str:
    return re.sub(r"^(?:    )+", lambda indent: "\t" * (len(indent[0]) // 4), text, flags=re.MULTILINE)


def with_included(script: Path, sources: Sequence[Path], values: Mapping[str, str]) -> str:
    """Return a script's text with that of the files that it includes; BuildError names one that is missing."""
    unset = dict(values)

    def included(line: re.Match[str]) -> str:
        file = next((source / line[1] for source in sources if (source / line[1]).is_file()), None)
        if file is None:
            raise BuildError(f"{script}: {line[1]}: no such file below {' or '.join(map(str, sources))}")
        # A fragment's header ends with an empty line.
        body = COMMENT.sub("", file.read_text().partition("\n\n")[2])
        read = [key for key in unset if f"${key}" in body]
        return "".join(f"{key}={shlex.quote(unset.pop(key))}\n" for key in read) + body

    return SHARED.sub(included, script.read_text())
