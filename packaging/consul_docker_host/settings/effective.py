"""List the values that a build would use, each with the source that has set it."""

import json
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.load import project_settings
from consul_docker_host.settings.sources import Source, default_of


def effective_lines(work: Workspace, sources: Sequence[Source]) -> Iterator[str]:
    """Yield `KEY = VALUE  # SOURCE` for each key, with the value as JSON; raise BuildError for mistakes."""
    defaults = dict(_values(project_settings(work).model_dump(mode="json")))
    for key, value in _values(project_settings(work, *sources).model_dump(mode="json")):
        names = [source.name for source in sources if default_of(source.tables, key) is not None]
        origin = names[-1] if names else "default" if defaults.get(key) == value else "follows from another key"
        yield f"{'.'.join(map(_written, key))} = {json.dumps(value, ensure_ascii=False)}  # {origin}"


def _values(table: Mapping[str, Any], above: tuple[str, ...] = ()) -> Iterator[tuple[tuple[str, ...], Any]]:
    for name, value in table.items():
        if isinstance(value, Mapping) and value:
            yield from _values(value, (*above, name))
        else:
            yield (*above, name), value


def _written(name: str) -> str:
    return name if name.isidentifier() else json.dumps(name, ensure_ascii=False)
