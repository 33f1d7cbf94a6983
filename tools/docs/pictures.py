"""Draw the pictures of the documentation: docs/pictures/NAME.svg from NAME.svg.j2.

The results are committed, because a checkout's pages show them without a build.
"""

from collections.abc import Mapping
from html import escape
from pathlib import Path

import jinja2

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.model import Settings

SUFFIX = ".j2"


def draw_pictures(work: Workspace, settings: Settings) -> Mapping[Path, str]:
    """Return each picture's file and its text, with the names, addresses and ports of the settings."""
    folder = work.root / "docs" / "pictures"
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(folder),
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        autoescape=False,  # noqa: S701 - the templates are markup of this project, and the settings are escaped below
    )
    tables = {name: _escaped(getattr(settings, name).model_dump()) for name in ("consul", "dns", "link", "registrator")}
    pictures = {}
    for path in sorted(folder.glob(f"*.svg{SUFFIX}")):
        try:
            drawn = environment.get_template(path.name).render(tables)
        except jinja2.TemplateError as error:
            raise BuildError(f"{work.shown(path)}: {error}") from error
        lines = (line.strip() for line in drawn.splitlines())
        pictures[folder / path.stem] = "".join(f"{line}\n" for line in lines if line)
    return pictures


def _escaped(value: object) -> object:
    """Return a table of the settings with its texts as XML takes them."""
    if isinstance(value, Mapping):
        return {key: _escaped(each) for key, each in value.items()}
    return escape(value) if isinstance(value, str) else value
