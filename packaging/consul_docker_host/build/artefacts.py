"""Build the artefacts from the settings: all are written beside dist/ and renamed once every one is complete."""

import signal
from collections.abc import Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from consul_docker_host.backends import Backend
from consul_docker_host.build import last
from consul_docker_host.core.invocation import command
from consul_docker_host.core.report import fitted, say, stage, table, warn_fitted
from consul_docker_host.core.run import interrupt
from consul_docker_host.core.workspace import (
    Workspace,
    content_key,
    file_digest,
    fresh_folder,
    move_file,
    only_one,
    write_text,
)
from consul_docker_host.package import control
from consul_docker_host.package.advice import list_advice
from consul_docker_host.package.application_review import review
from consul_docker_host.package.applications import notes_of
from consul_docker_host.package.description import FORMATS, Format
from consul_docker_host.package.plan import Plan
from consul_docker_host.package.plans import make_keyring_plan, make_plan
from consul_docker_host.settings.model import Settings
from consul_docker_host.settings.sources import NOTHING_GIVEN, Source
from consul_docker_host.snippets import clouds, installer
from consul_docker_host.verify import validate_tree, verdict_lines
from consul_docker_host.verify.parsers import Answer
lazy from consul_docker_host.snippets import cloudinit

TARGETS = ("deb", "rpm", "cloud-init")
SUMS = "SHA256SUMS"
MANAGERS = {"deb": "apt", "rpm": "dnf, zypper"}
# These two name the packages' digests, so every build of a package writes them as well.
PACKAGE_SNIPPET = "cloud-init/package.yaml"
INSTALLER = installer.NAME
INLINE_SNIPPET = "cloud-init/inline.yaml"
# Builds up to 0.8.0 wrote these into dist/, where they would keep outdated settings.
OBSOLETE = ("cloud-init/standalone.yaml", "cloud-init/standalone-dnf.yaml")

type Downloads = Mapping[Format, installer.Download]


@dataclass(frozen=True, slots=True, kw_only=True)
class Artefact:
    """One file for dist/: its name there, the program that writes it, its mode bits, and its use."""

    name: str
    maker: str
    mode: int = 0o644
    use: str = ""


def build(
    work: Workspace,
    settings: Settings,
    *,
    backend: Backend,
    targets: tuple[str, ...],
    key: str,
    origin: str = NOTHING_GIVEN.summary,
    inputs: Mapping[str, str] | None = None,
    sources: Sequence[Source] = (),
) -> last.Built:
    """Build the targets (some of TARGETS) into dist/, and return the record.

    ``origin`` names the settings' source, and ``sources`` have their lines.
    """
    with only_one(work):
        # The key is taken first, so that a file that changes during the build causes another one.
        overlays, excludes = overlay_keys(work, settings), _excludes(settings)
        names = last.project_names(work, excludes)
        # The warnings come first, because a refused .env moves to the hosts with the name that it has.
        of_applications = notes_of(settings, work, sources)
        for warning in of_applications.warnings:
            warn_fitted(warning)
        plan, beside_it = make_plan(settings, work), make_keyring_plan(settings, work)
        reviewed = review(settings, work)
        for warning in reviewed.warnings:
            warn_fitted(warning)
        plans = (plan, beside_it) if beside_it else (plan,)
        former = last.last_build(work)
        tree = tree_key(plan)
        with fresh_folder(work) as beside:
            with stage(f"validating, and {backend.name} writes {', '.join(targets)}"):
                artefacts, answers = make_artefacts(work, plans, backend, targets, beside)
                was_built = former is not None and INSTALLER in former.outputs
                is_wanted = "cloud-init" in targets or was_built
                same = [name for name, key in former.trees.items() if key == tree] if former else []
                downloads = downloads_of(work, plan, same, Path(beside)) if is_wanted else {}
                artefacts += make_downloaders(work, plan, Path(beside), downloads)
            lacks_inline = "cloud-init" in targets and not cloudinit.fits_inline(plan)
            if lacks_inline:
                (work.dist / INLINE_SNIPPET).unlink(missing_ok=True)
            modes = {artefact.name: artefact.mode for artefact in artefacts}
            outputs = replace_artefacts(work, modes, beside, former)
        trees = {name: former.trees.get(name, "") for name in outputs} if former else {}
        trees |= dict.fromkeys((artefact.name for artefact in artefacts), tree)
        # Most users have no host from user data, so only a build of nothing else gives advice for such hosts.
        is_for_user_data = targets == ("cloud-init",)
        lines = tuple(list_advice(settings, has_standalone=False, is_for_user_data=is_for_user_data))
        lines += plan.notes
        lines += (*reviewed.lines, *of_applications.lines)
        lines += (*summary(work, artefacts, answers, backend), *leftovers(work, trees, tree))
        if is_wanted and (reason := _why_no_snippet(work, plan, downloads)):
            lines += (f"{work.shown(work.dist)}/{PACKAGE_SNIPPET} was not built: {reason}",)
        if lacks_inline:
            reason = f"the files have more than {cloudinit.INLINE_MIB} MiB"
            lines += (f"{work.shown(work.dist)}/{INLINE_SNIPPET} was not built: {reason}",)
        key_file = plan.repository.key_file
        outside = {str(key_file): file_digest(key_file)} if key_file else {}
        built = last.Built(
            key=key,
            settings=origin,
            report=as_report(work, artefacts, answers, backend, outputs, origin),
            lines=lines,
            outputs=outputs,
            outside=outside,
            trees=trees,
            overlays=overlays,
            inputs=inputs or {},
            tree=tree,
            images=settings.application_images,
            excludes=excludes,
            names=names,
            warnings=(*of_applications.warnings, *reviewed.warnings),
        )
        last.remember(work, built)
    for line in lines:
        say(fitted(line))
    if former and former.settings != origin:
        say(fitted(f"{work.shown(work.dist)}/ had artefacts of {former.settings}; --out DIR keeps those of both"))
    return built


def overlay_keys(work: Workspace, settings: Settings) -> dict[str, str]:
    """Return the keys of the overlay and of the applications, by their directories."""
    directories = [settings.overlay.directory, *(each.directory for each in settings.applications)]
    return last.directory_keys(work, filter(None, directories), settings.application_images, _excludes(settings))


def _excludes(settings: Settings) -> dict[str, list[tuple[str, ...]]]:
    found: dict[str, list[tuple[str, ...]]] = {}
    for application in settings.applications:
        found.setdefault(application.directory, []).append(application.exclude)
    return found


def tree_key(plan: Plan) -> str:
    """Return a key for the content of the tree and the version, from which all artefacts of a build are made."""
    files = (f"{entry.path} {entry.mode} {entry.sha256}" for entry in plan.entries)
    return content_key([plan.version, plan.revision, plan.relations.model_dump_json(), *files])


def leftovers(work: Workspace, trees: Mapping[str, str], tree: str) -> Iterator[str]:
    """Yield a line for each artefact in dist/ that an earlier build has made from other content."""
    for name, key in trees.items():
        if name != SUMS and key != tree:
            yield f"{work.shown(work.dist / name)} is left from an earlier build; {command()} build replaces it"


def as_report(
    work: Workspace,
    artefacts: Sequence[Artefact],
    answers: Sequence[Answer],
    backend: Backend,
    outputs: Mapping[str, str],
    origin: str,
) -> dict[str, Any]:
    """Return the build's report for programs, version 1."""
    return {
        "version": 1,
        "settings": origin,
        "backend": backend.name,
        "artefacts": [
            {
                "path": str(work.dist / artefact.name),
                "size": (work.dist / artefact.name).stat().st_size,
                "sha256": outputs[artefact.name],
                "by": artefact.maker,
            }
            for artefact in artefacts
        ],
        "validators": [
            {"name": answer.parser, "program": answer.program, "verdict": answer.verdict.value} for answer in answers
        ],
    }


def make_artefacts(
    work: Workspace, plans: Sequence[Plan], backend: Backend, targets: tuple[str, ...], folder: str
) -> tuple[list[Artefact], tuple[Answer, ...]]:
    """Write the targets into ``folder``, and return the artefacts and the validators' answers.

    The packages are written while the plans are validated, because most builds find no mistake; a mistake ends the
    programs that write them. The snippets are built from the first plan.
    """
    wanted = [(plan, package_format) for plan in plans for package_format in FORMATS if package_format in targets]
    with ThreadPoolExecutor(max_workers=2) as pool:
        running = [
            pool.submit(backend.build, plan, package_format, Path(folder, control.artefact_name(plan, package_format)))
            for plan, package_format in wanted
        ]
        try:
            answers = validate_tree(*plans)
            texts = cloudinit.snippets(plans[0], work.packaging / "cloud-init") if "cloud-init" in targets else {}
            made = [_write_snippet(Path(folder), f"cloud-init/{name}", text) for name, text in texts.items()]
            for job in running:
                job.result()
        except BaseException:
            # The pool would wait for its threads.
            interrupt(running, signal.SIGTERM)
            raise
    packages = [
        Artefact(
            name=control.artefact_name(plan, package_format),
            maker=backend.name,
            use=MANAGERS[package_format],
        )
        for plan, package_format in wanted
    ]
    return packages + made, answers


def _write_snippet(folder: Path, name: str, text: str, *, note: str = "") -> Artefact:
    write_text(folder / name, text)
    return Artefact(name=name, maker=f"PyYAML; {clouds.verdict(text)}{note}", use=f"{clouds.use(text)}{note}")


def make_downloaders(work: Workspace, plan: Plan, folder: Path, downloads: Downloads) -> Iterator[Artefact]:
    """Write the snippet and the installer that fetch these packages, if there are any.

    Pipelines publish dist/, so a signed URL gets no snippet, and an installer that needs the package beside it.
    """
    if not downloads:
        return
    if installer.is_signed(plan):
        plan = replace(plan, package_url="")
    else:
        text = cloudinit.package_snippet(plan, work.packaging / "cloud-init", downloads)
        missing = "".join(f"; {name} hosts refuse it: dist/ has no {name}" for name in FORMATS if name not in downloads)
        yield _write_snippet(folder, PACKAGE_SNIPPET, text, note=missing)
    (folder / INSTALLER).write_text(installer.package_installer(plan, work.packaging / "cloud-init", downloads))
    yield Artefact(name=INSTALLER, maker="installs Docker and Consul too", mode=0o755, use="a new host")


def _why_no_snippet(work: Workspace, plan: Plan, downloads: Downloads) -> str:
    if not downloads:
        return f"{work.shown(work.dist)}/ has no package of these settings; run {command()} build"
    if installer.is_signed(plan):
        return f"its signed URL is a secret; for user data with it, run {command()} build.cloud-init --from package"
    return ""


def downloads_of(work: Workspace, plan: Plan, left: Collection[str], folder: Path | None = None) -> Downloads:
    """Return the plan's packages that a running build has written into ``folder``, or that dist/ has.

    ``left`` are artefacts of an earlier build from the same tree: they serve for a format that this one does not write.
    """
    downloads: dict[Format, installer.Download] = {}
    for package_format in FORMATS:
        name = control.artefact_name(plan, package_format)
        digest = file_digest(folder / name) if folder else ""
        if not digest and name in left:
            digest = file_digest(work.dist / name)
        if digest:
            downloads[package_format] = installer.Download(name=name, sha256=digest)
    return downloads


def replace_artefacts(
    work: Workspace, modes: Mapping[str, int], beside: str, former: last.Built | None
) -> dict[str, str]:
    """Move the artefacts into dist/, write SHA256SUMS, and remove outdated artefacts; return each output's SHA-256.

    ``modes`` has the mode bits of each by its name. Artefacts of other targets are kept, in dist/ and in SHA256SUMS.
    """
    names = list(modes)
    others = [name for name in (former.outputs if former else ()) if name not in names and name != SUMS]
    targets = {target_of(name) for name in names}
    kept = [name for name in others if target_of(name) not in targets and (work.dist / name).is_file()]
    # These name the digests of packages, so old ones are useless beside new packages.
    kept = [name for name in kept if name not in {PACKAGE_SNIPPET, INSTALLER, *OBSOLETE}]
    digests = {name: file_digest(Path(beside, name)) for name in names}
    digests |= {name: file_digest(work.dist / name) for name in kept}
    # SHA256SUMS is written before the first rename, so that a full disk leaves dist/ unchanged.
    lines = (f"{digests[name]}  {name}\n" for name in sorted(digests))
    Path(beside, SUMS).write_text("".join(lines))
    for name in names:
        (work.dist / name).parent.mkdir(parents=True, exist_ok=True)
    for name in (*names, SUMS):
        Path(beside, name).chmod(modes.get(name, 0o644))
        move_file(Path(beside, name), work.dist / name)
    for name in {*others, *OBSOLETE} - set(kept):
        (work.dist / name).unlink(missing_ok=True)
    return digests | {SUMS: file_digest(work.dist / SUMS)}


def target_of(name: str) -> str:
    """Return the target that an artefact of this name belongs to."""
    if name == PACKAGE_SNIPPET:
        return PACKAGE_SNIPPET
    return "cloud-init" if name.startswith("cloud-init/") else Path(name).suffix.lstrip(".")


def summary(
    work: Workspace, artefacts: list[Artefact], answers: tuple[Answer, ...], backend: Backend
) -> tuple[str, ...]:
    """Return the lines that list the artefacts, the backend and the validators."""
    rows = [
        (work.shown(work.dist / artefact.name), _size(work.dist / artefact.name), artefact.use)
        for artefact in artefacts
    ]
    return (
        f"backend: {backend.name} ({backend.reason})",
        *verdict_lines(answers),
        *table(("made", "size", "for"), rows),
    )


def _size(path: Path) -> str:
    return f"{path.stat().st_size / 1024:.1f} KiB"
