"""Read the user's own cloud-config, and join it with a snippet and a host's settings.

A mistake that would break the first boot is reported with file and line.
"""

import posixpath
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import PROJECT
from consul_docker_host.settings.syntax import LONGEST_WORD, MOST_LEVELS, MOST_MEGABYTES, decode, read_limited
from consul_docker_host.snippets import cloudinit

SETTINGS_FILE = f"/etc/default/{PROJECT}"
HEADER = f"#cloud-config\n# A host of {PROJECT}, written by build.cloud-init.\n"
# What a value costs beside its text, in characters.
OVERHEAD = 8
FIRST_LINE = "#cloud-config"
# cloud-init reads only the joined file, so comments and a document marker may come before it.
OWN_HEADER = re.compile(rf"(?:\s*+(?:#.*+|---)\n)*?\s*+{FIRST_LINE}(?!\S)", re.IGNORECASE)
# The lists that a snippet has too.
LISTS = ("bootcmd", "packages", "runcmd", "write_files")
TEXT, NULL = "tag:yaml.org,2002:str", "tag:yaml.org,2002:null"
# Other kinds of user data, by the beginning of their first line.
OTHER_KINDS = {
    "#!": f"this is a script; write its commands below runcmd: in a file that begins with {FIRST_LINE}",
    "## template": "a Jinja template cannot be merged; add it to the result with `cloud-init devel make-mime`",
}


def joined(snippet: str, own: Mapping[str, Any], settings: str = "") -> str:
    """Return the snippet with the user's keys, and with ``settings`` as lines of the host's settings file.

    The user's entries follow ours in each list. cloud-init writes all files before it runs any command, so the user's
    files replace ours and exist when the host starts, and the user's commands find a running host.
    """
    config = _merged(yaml.safe_load(snippet), own)
    if settings:
        files = config.setdefault("write_files", [])
        entry = cloudinit.root_file(SETTINGS_FILE, settings)
        if earlier := [file for file in files if file.get("path") == SETTINGS_FILE]:
            # The last line of a key counts. The user's file may lack its last line break.
            kept = {key: earlier[-1][key] for key in ("path", "owner", "permissions", "defer") if key in earlier[-1]}
            entry = kept | {"content": f"\n{settings}", "append": True}
        files.append(entry)
    return HEADER + cloudinit.dump(_readable(config))


def clashes(snippet: str, own: Mapping[str, Any]) -> list[str]:
    """Return the paths that both write, of which a host gets only one version; appending loses nothing."""
    ours, theirs = (config.get("write_files") or () for config in (yaml.safe_load(snippet), own))
    replaced = {_path(file) for file in theirs if not file.get("append")}
    return sorted(replaced & set(map(_path, ours)))


def _path(file: Mapping[str, Any]) -> str:
    return posixpath.normpath("/" + str(file.get("path")).lstrip("/"))


def has_settings_file(own: Mapping[str, Any]) -> bool:
    """Return whether the user's cloud-config writes the host's settings file."""
    return any(file.get("path") == SETTINGS_FILE for file in own.get("write_files") or ())


def _merged(ours: Any, own: Any) -> Any:
    if isinstance(ours, dict) and isinstance(own, Mapping):
        return ours | {key: _merged(ours.get(key), value) for key, value in own.items()}
    if isinstance(ours, list) and isinstance(own, list):
        return ours + own
    return ours if own is None else own


def _readable(value: Any) -> Any:
    """Return a value whose texts of several lines are written line by line."""
    if isinstance(value, dict):
        return {key: _readable(each) for key, each in value.items()}
    if isinstance(value, list):
        return [_readable(each) for each in value]
    return cloudinit.block(value) if isinstance(value, str) and "\n" in value else value


@dataclass(slots=True)
class _Node:
    anchor: str | None
    size: int = OVERHEAD
    levels: int = 0


def check_structure(name: str, text: str) -> None:
    """Raise BuildError with the line if the text is too deep or too large, and YAMLError if it is not YAML."""
    opened, total = [_Node(None)], 0
    anchors: dict[str | None, _Node] = {}
    for event in yaml.parse(text, Loader=yaml.SafeLoader):
        place = f"{name}:{event.start_mark.line + 1 if event.start_mark else 1}"
        node = _Node(None, size=0)
        if isinstance(event, yaml.CollectionStartEvent):
            opened.append(_Node(event.anchor))
            total += OVERHEAD
        elif isinstance(event, yaml.CollectionEndEvent):
            node = opened.pop()
            node.levels += 1
        elif isinstance(event, yaml.ScalarEvent):
            _check_word(place, event)
            node = _Node(event.anchor, size=OVERHEAD + len(event.value))
            total += node.size
        elif isinstance(event, yaml.AliasEvent):
            if any(each.anchor == event.anchor for each in opened):
                raise BuildError(f"{place}: the alias is within its own anchor", hint="write the value out")
            node = anchors.get(event.anchor, node)
            total += node.size
        anchors[node.anchor] = node
        opened[-1].size += node.size
        opened[-1].levels = max(opened[-1].levels, node.levels)
        if len(opened) - 1 + node.levels > MOST_LEVELS:
            raise BuildError(f"{place}: is nested more than {MOST_LEVELS} levels deep", hint="use fewer levels")
        if total > (MOST_MEGABYTES + 1) * 2**20:
            raise BuildError(f"{place}: is larger than {MOST_MEGABYTES} MB with its aliases", hint="use fewer of them")


def _check_word(place: str, event: yaml.ScalarEvent) -> None:
    if not event.style and len(event.value) > LONGEST_WORD and not event.value.strip("0123456789_:+-"):
        raise BuildError(f"{place}: has a number of more than {LONGEST_WORD} characters", hint="write it in quotes")


def read_own_config(name: str) -> dict[str, Any]:
    """Return the cloud-config in a file, as cloud-init would read it."""
    try:
        with Path(name).open("rb") as stream:
            text = decode(name, read_limited(name, stream, is_settings=False))
    except OSError as error:
        raise BuildError(f"--user-data {name}: {error.strerror}", hint="give a readable cloud-config file") from error
    first = text.lstrip().partition("\n")[0].lower()
    if first.startswith(tuple(OTHER_KINDS)) or not OWN_HEADER.match(text):
        line = text[: len(text) - len(text.lstrip())].count("\n") + 1
        hints = (hint for start, hint in OTHER_KINDS.items() if first.startswith(start))
        raise BuildError(
            f"{name}:{line}: is not a cloud-config", hint=next(hints, f"its first line must be {FIRST_LINE}")
        )
    try:
        check_structure(name, text)
        root = yaml.compose(text, Loader=yaml.SafeLoader)
        faults = [f"{name}:{node.start_mark.line + 1}: {reason}" for node, reason in _faults(root)]
        config = None if faults else yaml.safe_load(text)
    except (yaml.YAMLError, ValueError) as error:
        raise _syntax_error(name, text, error) from error
    if faults:
        raise BuildError("\n".join(faults))
    # A list without entries is null.
    return {key: value for key, value in (config or {}).items() if value is not None or key not in LISTS}


def _syntax_error(name: str, text: str, error: Exception) -> BuildError:
    """Return PyYAML's error without its excerpt of the file, which may contain a secret."""
    hint = 'indent with spaces, close each quote and bracket, and quote a value that contains ": " or " #"'
    if isinstance(error, yaml.MarkedYAMLError) and error.problem_mark:
        line, begin = error.problem_mark.line + 1, error.context_mark
        since = f" ({error.context}, from line {begin.line + 1})" if begin and begin.line + 1 != line else ""
        return BuildError(f"{name}:{line}: is not valid YAML: {error.problem}{since}", hint=hint)
    if isinstance(error, yaml.reader.ReaderError):
        line = text.count("\n", 0, error.position) + 1
        return BuildError(f"{name}:{line}: has the control character U+{error.character:04X}", hint="remove it")
    return BuildError(f"{name}: is not valid YAML: {error}", hint="write the value in quotes")


def _faults(root: yaml.Node | None) -> Iterator[tuple[yaml.Node, str]]:
    if root is None or root.tag == NULL:
        return
    if not isinstance(root, yaml.MappingNode):
        yield root, "is not a mapping; write KEY: VALUE, such as packages: [jq]"
        return
    yield from _repeated(root)
    for key, value in root.value:
        if not (isinstance(key.value, str) and key.value.isascii() and key.value.isprintable()):
            yield key, "the key has a character that is not plain ASCII; type the line again, indented with spaces"
        elif key.value in LISTS and isinstance(value, yaml.SequenceNode):
            yield from ((item, fault) for item in value.value if (fault := _item_fault(key.value, item)))
        elif key.value in LISTS and value.tag != NULL:
            yield key, f"{key.value} is not a list; begin each entry with a line `  - `"


def _item_fault(key: str, item: yaml.Node) -> str:
    if key == "write_files":
        has_path = isinstance(item, yaml.MappingNode) and any(name.value in ("path", "<<") for name, _ in item.value)
        return "" if has_path else "an entry of write_files has no path; add path: /FILE"
    # With one such entry cloud-init runs no command at all.
    if key.endswith("cmd") and not isinstance(item, yaml.SequenceNode) and item.tag not in {TEXT, NULL}:
        return f"YAML does not read this entry of {key} as a string; write the whole command in quotes"
    return ""


def _repeated(node: yaml.Node) -> Iterator[tuple[yaml.Node, str]]:
    """Yield each key that a mapping has twice, because YAML would drop the first value."""
    if isinstance(node, yaml.SequenceNode):
        for item in node.value:
            yield from _repeated(item)
    elif isinstance(node, yaml.MappingNode):
        lines: dict[str, int] = {}
        for key, value in node.value:
            name = str(key.value)
            if name in lines and name != "<<":
                yield key, f"{name} is already in line {lines[name]}; join the two"
            lines.setdefault(name, key.start_mark.line + 1)
            yield from _repeated(value)
