"""Draw the pictures of the documentation: docs/pictures/NAME.svg from NAME.svg.j2, and each benchmark's charts.

The results are committed, because a checkout's README shows them without a build.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from html import escape
from pathlib import Path

import jinja2

from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.model import Settings
from devtools.docs.charts import make_charts, number
from devtools.docs.figures import Bar, Benchmark, read_benchmarks
from devtools.docs.performance_page import picture_name

SUFFIX = ".j2"
OF_BENCHMARKS = "_benchmark.j2"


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
    wanted = {path.stem: (path.name, tables) for path in sorted(folder.glob(f"*.svg{SUFFIX}"))}
    for each in read_benchmarks(work):
        if each.bars or each.curves:
            wanted[picture_name(each.task)] = OF_BENCHMARKS, _charts_of(each)
    pictures = {}
    for name, (template, values) in wanted.items():
        try:
            drawn = environment.get_template(template).render(values)
        except jinja2.TemplateError as error:
            raise BuildError(f"{work.shown(folder / template)}: {error}") from error
        lines = (line.strip() for line in drawn.splitlines())
        pictures[folder / name] = "".join(f"{line}\n" for line in lines if line)
    return pictures


def _charts_of(benchmark: Benchmark) -> dict[str, object]:
    """Return what the template of a benchmark's picture takes."""
    bars: dict[str, list[Bar]] = {}
    for bar in benchmark.bars:
        bars.setdefault(escape(bar.chart), []).append(replace(bar, name=escape(bar.name)))
    curves = (replace(curve, chart=escape(curve.chart), name=escape(curve.name)) for curve in benchmark.curves)
    return {"task": escape(benchmark.task), "bars": bars, "charts": make_charts(curves), "number": number}


def _escaped(value: object) -> object:
    """Return a table of the settings with its texts as XML takes them."""
    if isinstance(value, Mapping):
        return {key: _escaped(each) for key, each in value.items()}
    return escape(value) if isinstance(value, str) else value
