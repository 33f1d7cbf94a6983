"""Render each package into a tree on disk, and return the plan that its artefacts are built from.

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

from consul_docker_host.core.content import read_content, write_content
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.workspace import PROJECT, Workspace
from consul_docker_host.package import archive_sources, changelog, symlinks
from consul_docker_host.package.applications import mounted_paths, render_applications
from consul_docker_host.package.changelog import Release
from consul_docker_host.package.description import (
    FORMATS,
    Dependency,
    Format,
    PackageDescription,
    Relations,
    Source,
    collect_payload,
    collect_program,
    load_package,
    name_below,
)
from consul_docker_host.package.overlay import overlay_list, render_lists, render_overlay
from consul_docker_host.package.plan import APPLICATIONS, Entry, Plan, Rendered, RepositoryPlan, finish_folders
from consul_docker_host.package.scripts import with_shared
from consul_docker_host.package.secrets import collecting
from consul_docker_host.package.templates import render_template, template_environment, template_variables
from consul_docker_host.settings.files import archive_key
from consul_docker_host.settings.model import Package, Settings
from consul_docker_host.settings.own_package import relation

MAN_FOLDER = "usr/share/man/"
# xz takes about a second for each MiB, and saves little of it.
LARGEST_FOR_XZ = 4 << 20
COPYRIGHT = "usr/share/doc/consul-docker-host/copyright.j2"


def _describe(name: str, work: Workspace) -> PackageDescription:
    return load_package(work.packaging / "packages" / f"{name}.toml")


def check_descriptions(work: Workspace) -> None:
    """Raise one BuildError with every mistake in the descriptions of the packages of a build."""
    mistakes = Mistakes()
    for name in (PROJECT, archive_sources.PACKAGE):
        with mistakes.collected():
            _describe(name, work)
    mistakes.refuse()


def make_plan(settings: Settings, work: Workspace) -> Plan:
    """Render the tree and return the plan of the package."""
    package = _describe(PROJECT, work)
    payload = collect_payload(package, work.files) + collect_program(work.program)
    return render_tree(settings, own_description(package, settings.package), payload, work, is_main=True)


def make_keyring_plan(settings: Settings, work: Workspace) -> Plan | None:
    """Render the keyring package's tree and return its plan; None if the settings name no key."""
    if not settings.repository.key_file:
        return None
    name, made = archive_sources.PACKAGE, list(archive_sources.keyring_files(_repository(settings, work)))
    # Its copyright file is the project's.
    text = render_template(template_environment(work.files), COPYRIGHT, template_variables(settings))
    made.append(Rendered(path=f"usr/share/doc/{name}/copyright", content=text.encode()))
    return render_tree(settings, _describe(name, work), (), work, made=made)


def make_consul_plan(
    settings: Settings, work: Workspace, *, program: bytes, licence: bytes, release: Release, architecture: str
) -> Plan:
    """Render the tree of Consul's package around the official program and return its plan."""
    ours = {"version": release.version, "revision": "1", "homepage": "https://developer.hashicorp.com/consul"}
    theirs = settings.model_copy(update={"package": settings.package.model_copy(update=ours)})
    package = _describe("consul", work).model_copy(update={"architecture": architecture})
    files = work.packaging / "consul"
    made = [Rendered(path="usr/bin/consul", content=program, mode=0o755)]
    if licence:
        made.append(Rendered(path="usr/share/doc/consul/LICENSE.txt", content=licence))
    payload = collect_payload(package, files)
    plan = render_tree(theirs, package, payload, work, made=made, files=files, history=(release,))
    return replace(plan, compression="gzip")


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
    wanted = {name: tuple(each for each in listed if is_wanted(each.when, settings)) for name, listed in relations}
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
    entries = tuple(file.as_entry() for file in rendered)
    values = _script_values(settings, rendered, entries)
    plan = Plan(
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
        scripts={each: _scripts(package, each, work, values) for each in FORMATS},
        relations=wanted_relations(package.relations, settings),
        releases=releases,
        repository=_repository(settings, work),
        epoch=epoch,
        tree=tree,
        entries=entries,
        folders=folders,
        left_out=left_out,
        notes=tuple(dict.fromkeys(file.note for file in rendered if file.note)),
        package_url=settings.cloud_init.package_url,
        install_programs=settings.cloud_init.install_programs,
        consul_mirror=settings.cloud_init.consul_mirror,
        consul_key_fingerprint=settings.cloud_init.consul_key_fingerprint,
        consul_version=settings.consul.version,
    )
    if not is_main:
        return plan
    compression = "gzip" if sum(entry.size for entry in entries) > LARGEST_FOR_XZ else plan.compression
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
    for file in rendered:
        path = tree / file.path
        path.parent.mkdir(parents=True, exist_ok=True)
        write_content(file.content, path)
        path.chmod(file.mode)
        os.utime(path, (epoch, epoch))
    finish_folders(tree, folders, epoch)


def _script_values(settings: Settings, rendered: list[Rendered], entries: tuple[Entry, ...]) -> dict[str, str]:
    """Return the variables that maintainer scripts may read."""
    return {
        "ADDRESS": str(settings.link.address),
        "SOURCE_PATTERN": archive_sources.source_pattern(settings.repository.url),
        "OVERLAY": overlay_list(entries).rstrip("\n"),
        "SYMLINKS": symlinks.link_list(rendered).rstrip("\n"),
        "REPLACING": "\n".join(f"/{entry.path}" for entry in entries if entry.replaces),
        "ENABLING": " ".join(symlinks.enabling_links(entries)),
        "ETC_FILES": "\n".join(f"/{entry.path}" for entry in entries if entry.path.startswith("etc/")),
    }


def _scripts(
    package: PackageDescription, package_format: Format, work: Workspace, values: dict[str, str]
) -> dict[str, Path]:
    folder = work.packaging / "scripts" / package_format
    scripts = {name: folder / file for name, file in getattr(package.scripts, package_format).items()}
    for path in scripts.values():
        if not path.is_file():
            raise BuildError(f"{path}: no such maintainer script")
    made = work.build / package.name / "scripts" / package_format
    sources = (work.packaging / "scripts", work.packaging / "cloud-init", work.files / "usr/lib" / PROJECT)
    return with_shared(scripts, made, sources=sources, values=values, is_short=package_format == "rpm")


def _repository(settings: Settings, work: Workspace) -> RepositoryPlan:
    repository = settings.repository
    try:
        key = archive_key(work.project, repository.key_file)
    except ValueError as error:
        raise BuildError(f"repository.key_file: {error}") from error
    return RepositoryPlan(
        key=key,
        key_file=work.project / repository.key_file if repository.key_file else None,
        url=repository.url,
        channel=repository.channel,
        valid_days=repository.valid_days,
        package=settings.package.name,
        consul_mirror=settings.cloud_init.consul_mirror,
        consul_key_fingerprint=settings.cloud_init.consul_key_fingerprint,
        consul_version=settings.consul.version,
        has_applications=bool(settings.applications),
    )


def further_dependencies(package: Package) -> tuple[Dependency, ...]:
    """Return package.depends in the syntax of each format."""
    return tuple(Dependency(deb=relation(each, "deb"), rpm=relation(each, "rpm")) for each in package.depends)


def own_description(ours: PackageDescription, package: Package) -> PackageDescription:
    """Return the description with the settings' name and dependencies; another name takes the place of ours."""
    relations = {"depends": tuple(dict.fromkeys((*ours.relations.depends, *further_dependencies(package))))}
    if package.name != PROJECT:
        replaced = Dependency(deb=PROJECT, rpm=PROJECT)
        version = package.version
        provided = Dependency(deb=f"{PROJECT} (= {version})", rpm=f"{PROJECT} = {version}-{package.revision}")
        conflicts = (*ours.relations.conflicts, replaced)
        relations |= {"provides": (provided,), "replaces": (replaced,), "conflicts": conflicts}
    return ours.model_copy(update={"name": package.name, "relations": ours.relations.model_copy(update=relations)})


def renamed(file: Rendered, name: str) -> Rendered:
    """Return a file as the package of this name has it: Debian's tools find two files by the package's name."""
    if file.path == f"usr/share/doc/{PROJECT}/copyright":
        return replace(file, path=f"usr/share/doc/{name}/copyright")
    if file.path == f"usr/share/lintian/overrides/{PROJECT}":
        content = read_content(file.content).replace(f"\n{PROJECT}: ".encode(), f"\n{name}: ".encode())
        return replace(file, path=f"usr/share/lintian/overrides/{name}", content=content)
    return file
