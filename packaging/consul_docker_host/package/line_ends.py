"""Refuse the scripts and tables that a host cannot read as an editor on Windows has saved them."""

import codecs
import re
from collections.abc import Iterator

from consul_docker_host.core.content import find_lines, read_content
from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.plan import Rendered

# A shell, cron, sudo or logrotate reads these, and takes a carriage return for a part of the last word.
STRICT = re.compile(
    r"etc/(crontab|(cron\.[a-z]+|default|logrotate\.d|profile\.d|sudoers\.d|sysconfig)/[^/]+)|.*\.(ba)?sh"
)
SHELL = re.compile(rb"#![^\n]*\b(ba|da|a)?sh\b")
CRLF = re.compile(rb"\r\n")
WIDE = (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)


def check_line_ends(file: Rendered) -> Iterator[BuildError]:
    """Yield an error for a script or a table with Windows line ends or a byte order mark."""
    head = read_content(file.content, 256)
    first = head.removeprefix(codecs.BOM_UTF8).partition(b"\n")[0]
    is_strict = bool(STRICT.fullmatch(file.path) or SHELL.match(first))
    if not is_strict and not (first.startswith(b"#!") and file.mode & 0o100):
        return
    if head.startswith((codecs.BOM_UTF8, *WIDE)):
        reason = "begins with a byte order mark, so a host cannot run or read it"
        yield BuildError(f"{file.origin}:1: {reason}", hint="save it as UTF-8 without that mark")
    # Other interpreters accept such line ends, but the kernel does not in the first line.
    elif (line := next(find_lines(file.content, CRLF), 0)) and (line == 1 or is_strict):
        hint = "save it with Unix line ends (LF); the line `* text=auto eol=lf` in .gitattributes keeps them"
        yield BuildError(f"{file.origin}:{line}: ends with CRLF, so a host cannot run or read it", hint=hint)
