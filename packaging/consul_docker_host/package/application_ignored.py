"""Find an application's files that git ignores, and refuse those that tell Compose how to run it.

The others, such as built assets, belong into the package.
"""

import glob
import json
import shlex
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path

from consul_docker_host.compose.project import ENV, Project
from consul_docker_host.compose.validator import env_files
from consul_docker_host.compose.variables import as_far_as_known
from consul_docker_host.core.checkout import find_ignored
from consul_docker_host.core.errors import BuildError
from consul_docker_host.package.overlay_files import Found
from consul_docker_host.settings.model import Application
lazy from host_program.applications import compose_files, data_files

# So many directories and files are named in one line.
NAMED = 5


def list_ignored(application: Application, project: Path, found: Iterable[Found]) -> list[str]:
    """Return the names of the ignored files that `generated` does not name. Of a symlink, the target counts too."""
    top = (project / application.directory).resolve()
    files = (each for each in found if not (each.fault or data_files.is_excluded(each.name, application.generated)))
    paths = {each.name: {top / (each.copied_directory or each.name), top / each.source} for each in files}
    ignored = find_ignored(project.resolve(), set().union(*paths.values()))
    return [name for name, own in paths.items() if own & ignored]


def describe_ignored(names: Iterable[str]) -> str:
    """Return the files, with one entry for a directory that has several of them."""
    groups = {name: name.rpartition("/")[0] and name.partition("/")[0] for name in names}
    counts = Counter(groups.values())
    entries = (f"{counts[top]} in {top}/" if top and counts[top] > 1 else name for name, top in groups.items())
    shown = list(dict.fromkeys(entries))
    return ", ".join(shown[:NAMED]) + (" and more" if shown[NAMED:] else "")


def refuse_ignored(project: Project, ignored: Collection[str], values: Mapping[str, str]) -> Iterator[BuildError]:
    """Yield an error for each ignored file that Compose reads."""
    configs = (each.get("file") for each in project.top.get("configs").keys.values())
    named = (*project.included_files, *env_files(project), *configs)
    places = {replace(each, text=as_far_as_known(each.text, values)).path: each.place for each in named}
    places |= dict.fromkeys(compose_files.choose(project.files), "")
    for name in sorted(places.keys() & ({*ignored} - {ENV})):
        file, pattern = f"{project.shown}/{name}", json.dumps(glob.escape(name), ensure_ascii=False)
        reason = f"{places[name]}: Compose reads {file}" if places[name] else f"{file}: Compose reads this file"
        entry = ", and remove this entry unless it has required: false" if places[name] else ""
        yield BuildError(
            f"{reason}, which git ignores, so hosts would run something that is not in your repository",
            hint=f"if it is for development, add {pattern} to exclude in [[applications]]{entry}\n"
            f"  if your pipeline writes it, add {pattern} to generated in [[applications]]\n"
            f"  if it belongs into the repository: git add --force {shlex.quote(file)}",
        )
