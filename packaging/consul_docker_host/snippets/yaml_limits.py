"""Hold YAML to the limits of a settings file before it is loaded; an alias counts as a copy of its anchor."""

from dataclasses import dataclass

import yaml

from consul_docker_host.core.errors import BuildError
from consul_docker_host.settings.limits import LONGEST_WORD, MOST_LEVELS, MOST_MEGABYTES

# What a value costs beside its text, in characters.
OVERHEAD = 8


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
