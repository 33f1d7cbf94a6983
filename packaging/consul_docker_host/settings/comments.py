"""Read the comments of settings.toml, which describe the keys in the reference and in the JSON Schema."""

import re
from dataclasses import dataclass

TABLE = re.compile(r"\[([a-z_.]+)\]\s*(?:#\s*(.*))?")
KEY = re.compile(r"([a-z_]+) = ")
COMMENT = re.compile(r"\s*# ?(.*)")
# A value in quotes may contain a #, so the comment begins behind the last quote or bracket.
TRAILING = re.compile(r"(?:\"[^\"]*\"|\[[^\]]*\]|[^\"#\[])*# (.*)")


@dataclass(kw_only=True)
class Commented:
    """The comments of settings.toml: of each table, and of each key by its dotted name."""

    tables: dict[str, str]
    keys: dict[str, str]
    services: str
    applications: str = ""


def read_comments(text: str) -> Commented:
    """Return the comments; one above several keys belongs to all of them, one behind a key may go on below it."""
    comments = Commented(tables={}, keys={}, services="")
    home, above, last = "", [""], ""
    text, mark, applications = text.partition("# Applications that hosts run")
    comments.applications = f"{mark}{applications}".strip()
    head, mark, services = text.partition("# Services of the host itself")
    comments.services = f"{mark}{services}".strip()
    for line in head.splitlines():
        if match := TABLE.match(line):
            home = match[1]
            comments.tables[home] = match[2] or " ".join(above).strip()
            above, last = [], ""
        elif match := KEY.match(line):
            last = f"{home}.{match[1]}"
            trailing = TRAILING.match(line)
            comments.keys[last] = trailing[1] if trailing else " ".join(above).strip()
            above = above if not trailing else []
        elif line.startswith(" ") and (match := COMMENT.match(line)):
            comments.keys[last] += f" {match[1]}"
        elif match := COMMENT.match(line):
            above = [*above, match[1]] if not last else [match[1]]
            last = ""
        else:
            above, last = [], ""
    return comments


def read_service_comments(comments: Commented) -> Commented:
    """Return the comments within the example of [[services]], which is a comment itself."""
    return read_example_comments("services", comments.services)


def read_example_comments(name: str, text: str) -> Commented:
    """Return the comments within the example of a list of tables; its first line describes the list."""
    lines = (line.removeprefix("#").removeprefix(" ") for line in text.splitlines())
    example = read_comments("\n".join(re.sub(r"^\[(\[.*?\])\]", r"\1", line) for line in lines))
    example.tables[name] = text.partition("\n")[0].strip("#: ")
    return example
