"""Replace the variables in a value of a Compose file.

https://docs.docker.com/reference/compose-file/interpolation/
"""

import re
from collections.abc import Mapping

REFERENCE = re.compile(r"\$(?:\$|(?P<bare>[A-Za-z_]\w*)|\{(?:(?P<name>[A-Za-z_]\w*)(?P<sign>\}|:?[-+?]))?)", re.ASCII)
# How a variable without a value begins in the result of `as_far_as_known`.
UNKNOWN = "${"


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
