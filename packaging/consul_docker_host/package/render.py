"""Render settings and payload into one tree on disk and the plan that every artefact is built from.

Later steps take their files from the tree, and the settings that they need from the plan, so deb, rpm, cloud-init and
image cannot disagree.
"""

import itertools
import os
import shutil
import zlib
from collections.abc import Iterable, Iterator
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from consul_docker_host.core.content import write_content
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.workspace import PROJECT, Workspace
from consul_docker_host.package import archive_sources, changelog, symlinks
from consul_docker_host.package.applications import mounted_paths, render_applications
from consul_docker_host.package.description import (
    FORMATS,
    Dependency,
    Format,
    PackageDescription,
    Relations,
    Source,
    name_below,
)
from consul_docker_host.package.harmless import collecting
from consul_docker_host.package.overlay import overlay_list, render_lists, render_overlay
from consul_docker_host.package.own_name import further_dependencies, renamed
from consul_docker_host.package.plan import APPLICATIONS, Plan, Rendered, RepositoryPlan
from consul_docker_host.package.scripts import with_shared
from consul_docker_host.package.templates import render_template, template_environment, template_variables
from consul_docker_host.settings.files import archive_key
from consul_docker_host.settings.model import Settings

MAN_FOLDER = "usr/share/man/"
# xz takes about a second for each MiB, and saves little of it.
LARGEST_FOR_XZ = 4 << 20
COPYRIGHT = "usr/share/doc/consul-docker-host/copyright.j2"


def is_wanted(condition: str, settings: Settings) -> bool:
    """Return whether a rule's ``when`` holds: ``table.key`` is set, or ``table.key=value`` is equal."""
    if not condition:
        return True
    key, equal, wanted = condition.partition("=")
    value: object = settings
    for part in key.split("."):
        if not hasattr(value, part):
            raise BuildError(f"packages/*.toml: when = {condition!r}: no setting {key}")
        value = getattr(value, part)
    return str(value) == wanted if equal else bool(value)


def wanted_relations(relations: Relations, settings: Settings) -> Relations:
    """Return the relations whose ``when`` holds."""
    by_name: dict[str, tuple[Dependency, ...]] = dict(relations)
    wanted = {
        name: tuple(dependency for dependency in dependencies if is_wanted(dependency.when, settings))
        for name, dependencies in by_name.items()
    }
    return Relations(**wanted)


def render_files(settings: Settings, payload: tuple[Source, ...], files: Path, epoch: int) -> Iterator[Rendered]:
    """Yield every wanted file of the payload, rendered; manual pages are compressed, as Debian's policy requires."""
    environment = template_environment(files)
    variables = template_variables(settings) | {"day": _day(epoch)}
    for source in payload:
        if not is_wanted(source.rule.when, settings):
            continue
        for path, extra in _targets(source, settings):
            if source.is_template:
                content = render_template(environment, name_below(source.source, files), variables | extra).encode()
            else:
                content = source.source.read_bytes()
            is_page = path.startswith(MAN_FOLDER)
            yield Rendered(
                path=f"{path}.gz" if is_page else path,
                content=compress(content, epoch) if is_page else content,
                mode=int(source.rule.mode, 8),
                formats=source.rule.formats,
                is_service=bool(source.rule.for_each),
            )


def _day(epoch: int) -> str:
    """Return the day of the version, which manual pages have."""
    return datetime.fromtimestamp(epoch, UTC).date().isoformat()


def _targets(source: Source, settings: Settings) -> Iterator[tuple[str, dict[str, object]]]:
    if not source.rule.for_each:
        yield source.path, {}
        return
    for service in getattr(settings, source.rule.for_each):
        yield source.path.format(name=service.name), {"service": service}


def compress(content: bytes, epoch: int) -> bytes:
    """Return the content as ``gzip -9n`` writes it, with the build's time stamp: the same bytes as fpm's."""
    header = b"\x1f\x8b\x08\x00" + epoch.to_bytes(4, "little") + b"\x02\x03"
    deflate = zlib.compressobj(9, zlib.DEFLATED, -zlib.MAX_WBITS)
    body = deflate.compress(content) + deflate.flush()
    return header + body + zlib.crc32(content).to_bytes(4, "little") + len(content).to_bytes(4, "little")


def render_keyring(settings: Settings, work: Workspace) -> Iterator[Rendered]:
    """Yield the files of the keyring package; its copyright file is the project's."""
    for file in archive_sources.keyring_files(_repository(settings, work)):
        yield Rendered(path=file.path, content=file.text.encode(), formats=file.formats)
    text = render_template(template_environment(work.files), COPYRIGHT, template_variables(settings))
    yield Rendered(path=f"usr/share/doc/{archive_sources.PACKAGE}/copyright", content=text.encode())


def render_tree(
    settings: Settings,
    package: PackageDescription,
    payload: tuple[Source, ...],
    work: Workspace,
    *,
    made: Iterable[Rendered] = (),
    files: Path | None = None,
    history: tuple[changelog.Release, ...] = (),
    is_main: bool = False,
) -> Plan:
    """Write build/NAME/tree, replacing an earlier one, and return the plan.

    ``made`` adds files to the payload, which is below ``files`` (default: the project's own); ``history`` replaces
    CHANGELOG.md for a package that is not ours. ``is_main``: it is the package that has the user's files.
    """
    releases = history or changelog.for_version(
        changelog.read_changelog(work.root / "CHANGELOG.md"), settings.package.version
    )
    epoch = changelog.source_date_epoch(releases)
    notes = changelog.as_debian(releases, package=package.name, maintainer=settings.package.maintainer)
    changes = Rendered(
        path=f"usr/share/doc/{package.name}/changelog.gz",
        content=compress(notes.encode(), epoch),
        formats=("deb",),  # an rpm has it in its header
    )
    listed = [*render_files(settings, payload, files or work.files, epoch), *made, changes]
    left_out = tuple(source.path for source in payload if not is_wanted(source.rule.when, settings))
    if is_main:
        listed = [renamed(file, package.name) for file in listed]
        switched_off = (f"{path}.gz" if path.startswith(MAN_FOLDER) else path for path in left_out)
        ours = [*(file.path for file in listed), *switched_off]
        listed += _render_users_files(settings, work, ours=ours, day=_day(epoch))
        listed += render_lists([file for file in listed if not file.path.startswith(APPLICATIONS)])
    rendered = sorted(listed, key=lambda file: file.path)
    repeated = {file.path for before, file in itertools.pairwise(rendered) if before.path == file.path}
    if repeated:
        raise BuildError(f"{', '.join(sorted(repeated))}: made by more than one file of the payload")
    tree = work.build / package.name / "tree"
    shutil.rmtree(tree, ignore_errors=True)
    folders = tuple((folder.path, int(folder.mode, 8)) for folder in package.folders)
    write_tree(tree, rendered, folders=folders, epoch=epoch)
    plan = _plan(settings, package, work, releases, tree=tree, rendered=rendered, left_out=left_out)
    if not is_main:
        return plan
    compression = "gzip" if sum(entry.size for entry in plan.entries) > LARGEST_FOR_XZ else plan.compression
    return replace(plan, compression=compression, further=further_dependencies(settings.package), settings=settings)


def _render_users_files(settings: Settings, work: Workspace, *, ours: list[str], day: str) -> list[Rendered]:
    """Return the files of the overlay and of the applications; one BuildError has the mistakes of both."""
    files: list[Rendered] = []
    mistakes = Mistakes()
    with collecting(settings, work) as suspects:
        with mistakes.collected():
            mounted = mounted_paths(settings, work)
            files += render_overlay(settings, work, ours=ours, day=day, mounted=mounted, suspects=suspects)
        with mistakes.collected():
            files += render_applications(settings, work, suspects)
        mistakes.refuse()
    return files


def write_tree(tree: Path, rendered: list[Rendered], *, folders: tuple[tuple[str, int], ...] = (), epoch: int) -> None:
    """Write files and directories with the modes and the time stamp of the plan, whatever the caller's umask."""
    modes = {tree / path: mode for path, mode in folders}
    for file in rendered:
        path = tree / file.path
        path.parent.mkdir(parents=True, exist_ok=True)
        write_content(file.content, path)
        path.chmod(file.mode)
        os.utime(path, (epoch, epoch))
    for path in modes:
        path.mkdir(parents=True, exist_ok=True)
    # The deepest come first, because creating an entry changes the time stamp of its directory.
    for path in sorted((path for path in [tree, *tree.rglob("*")] if path.is_dir()), reverse=True):
        path.chmod(modes.get(path, 0o755))
        os.utime(path, (epoch, epoch))


def _plan(
    settings: Settings,
    package: PackageDescription,
    work: Workspace,
    releases: tuple[changelog.Release, ...],
    *,
    tree: Path,
    rendered: list[Rendered],
    left_out: tuple[str, ...],
) -> Plan:
    entries = tuple(file.as_entry() for file in rendered)
    values = {
        "ADDRESS": str(settings.link.address),
        "SOURCE_PATTERN": archive_sources.source_pattern(settings.repository.url),
        "OVERLAY": overlay_list(entries).rstrip("\n"),
        "SYMLINKS": symlinks.link_list(rendered).rstrip("\n"),
        "REPLACING": "\n".join(f"/{entry.path}" for entry in entries if entry.replaces),
        "ENABLING": " ".join(symlinks.enabling_links(entries)),
        "ETC_FILES": "\n".join(f"/{entry.path}" for entry in entries if entry.path.startswith("etc/")),
    }
    scripts = {package_format: _scripts(package, package_format, work, values) for package_format in FORMATS}
    return Plan(
        name=package.name,
        version=settings.package.version,
        revision=settings.package.revision,
        summary=package.summary,
        description=package.description.strip(),
        section=package.section,
        priority=package.priority,
        license=package.license,
        maintainer=settings.package.maintainer,
        homepage=settings.package.homepage,
        architecture=package.architecture,
        relations=wanted_relations(package.relations, settings),
        scripts=scripts,
        releases=releases,
        repository=_repository(settings, work),
        epoch=changelog.source_date_epoch(releases),
        tree=tree,
        entries=entries,
        folders=tuple((folder.path, int(folder.mode, 8)) for folder in package.folders),
        left_out=left_out,
        notes=tuple(dict.fromkeys(file.note for file in rendered if file.note)),
        package_url=settings.cloud_init.package_url,
        install_programs=settings.cloud_init.install_programs,
        consul_mirror=settings.cloud_init.consul_mirror,
        consul_key_fingerprint=settings.cloud_init.consul_key_fingerprint,
        consul_version=settings.consul.version,
    )


def _scripts(
    package: PackageDescription, package_format: Format, work: Workspace, values: dict[str, str]
) -> dict[str, Path]:
    folder = work.packaging / "scripts" / package_format
    scripts = {name: folder / file for name, file in getattr(package.scripts, package_format) if file}
    for path in scripts.values():
        if not path.is_file():
            raise BuildError(f"{path}: no such maintainer script")
    made = work.build / package.name / "scripts" / package_format
    sources = (work.packaging / "scripts", work.files / "usr/lib" / PROJECT)
    return with_shared(scripts, made, sources=sources, values=values, is_short=package_format == "rpm")


def _repository(settings: Settings, work: Workspace) -> RepositoryPlan:
    repository = settings.repository
    plan = RepositoryPlan(
        url=repository.url,
        channel=repository.channel,
        valid_days=repository.valid_days,
        package=settings.package.name,
        consul_mirror=settings.cloud_init.consul_mirror,
        consul_key_fingerprint=settings.cloud_init.consul_key_fingerprint,
        consul_version=settings.consul.version,
        has_applications=bool(settings.applications),
    )
    if not repository.key_file:
        return plan
    path = work.project / repository.key_file
    try:
        key = archive_key(work.project, repository.key_file)
    except ValueError as error:
        raise BuildError(f"repository.key_file: {error}") from error
    return replace(plan, key=key, key_file=path)
