"""Replace the variables in a value of a Compose file, and read the project's name from a .env file.

This module has no heavy imports, because a build that is up to date reads the name to find that out.
https://docs.docker.com/reference/compose-file/interpolation/
"""

import re
from collections.abc import Mapping
from pathlib import Path

REFERENCE = re.compile(r"\$(?:\$|(?P<bare>[A-Za-z_]\w*)|\{(?:(?P<name>[A-Za-z_]\w*)(?P<sign>\}|:?[-+?]))?)", re.ASCII)
# How a variable without a value begins in the result of `as_far_as_known`.
UNKNOWN = "${"
VARIABLE = "COMPOSE_PROJECT_NAME"
ASSIGNMENT = re.compile(rf"""\s*(?:export\s+)?{VARIABLE}\s*[=:]\s*["']?([^\s"'#]*)""")


def substitute(text: str, values: Mapping[str, str]) -> tuple[str, set[str]]:
    """Return the text with these values, and the variables that have neither a value nor a default.

    Raise ValueError if a ``${`` begins no variable.
    """
    done, unset = "", set[str]()
    while match := REFERENCE.search(text):
        done, text = done + text[: match.start()], text[match.end() :]
        name, sign, word = match["bare"] or match["name"], match["sign"] or "}", ""
        if match[0] == "$$":
            done += "$"
            continue
        if not name:
            raise ValueError(match[0])
        if sign != "}":
            end = _closing(text)
            word, text = text[:end], text[end + 1 :]
        value = values.get(name, "")
        is_set = bool(value) if sign.startswith(":") else name in values
        if sign.endswith("+" if is_set else "-"):
            value, inner = substitute(word, values)
            unset |= inner
        elif not is_set and not sign.endswith("+"):
            unset.add(name)
        done += value
    return done + text, unset


def as_far_as_known(text: str, values: Mapping[str, str]) -> str:
    """Return the text with these values and its defaults; any other variable is written as ${NAME}.

    A malformed text, which the rules report, becomes empty.
    """
    try:
        unset = substitute(text, values)[1]
        return substitute(text, {**values, **{name: f"${{{name}}}" for name in unset}})[0]
    except ValueError:
        return ""


def _closing(text: str) -> int:
    depth = 1
    for brace in re.finditer("[{}]", text):
        depth += 1 if brace[0] == "{" else -1
        if not depth:
            return brace.start()
    return text.rindex("}")


def name_in_env_file(directory: Path) -> tuple[int, str]:
    """Return the line and the name that count in the directory's .env; 0 and no name if it sets none."""
    path = directory / ".env"
    try:
        text = path.read_text(encoding="utf-8-sig", errors="replace") if path.is_file() else ""
    except OSError:
        text = ""
    lines = enumerate(text.split("\n"), 1)
    return max(((number, found[1]) for number, line in lines if (found := ASSIGNMENT.match(line))), default=(0, ""))
