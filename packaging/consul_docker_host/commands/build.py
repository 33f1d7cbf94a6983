"""The build tasks, one function each: ``inv --list`` shows the first line of its docstring.

Heavy modules are imported lazily, because ``inv --list`` and a build that is up to date need none.
"""

import contextlib
import os
import re
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from consul_docker_host.build import last
from consul_docker_host.commands.options import repeated
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.invocation import LAUNCHER, command
from consul_docker_host.core.programs import install_fpm
from consul_docker_host.core.report import fitted, reporting, say, warn, warn_fitted
from consul_docker_host.core.workspace import Workspace, only_one
from consul_docker_host.settings.sources import NOTHING_GIVEN, Given
lazy from consul_docker_host.backends import choose_backend
lazy from consul_docker_host.build.artefacts import build
lazy from consul_docker_host.build.user_data import read_order, write_user_data
lazy from consul_docker_host.core.programs import find_fpm
lazy from consul_docker_host.package.guard_advice import print_guard_advice
lazy from consul_docker_host.package.plans import check_descriptions, make_plan
lazy from consul_docker_host.settings.load import project_settings
lazy from consul_docker_host.settings.model import Settings
lazy from consul_docker_host.testbed import tools
lazy from consul_docker_host.verify import validate_tree, verdict_lines
lazy from consul_docker_host.verify.packages import verify as run_validators

ALL = ("deb", "rpm", "cloud-init")


def build_all(*, backend: str = "auto", settings: Given = NOTHING_GIVEN, out: str = "", json: bool = False) -> None:
    """Build the deb, the rpm and cloud-init snippets into dist/."""
    _build(*ALL, backend=backend, settings=settings, out=out, as_json=json)


def build_deb(*, backend: str = "auto", settings: Given = NOTHING_GIVEN, out: str = "", json: bool = False) -> None:
    """Build only the deb."""
    _build("deb", backend=backend, settings=settings, out=out, as_json=json)


def build_rpm(*, backend: str = "auto", settings: Given = NOTHING_GIVEN, out: str = "", json: bool = False) -> None:
    """Build only the rpm."""
    _build("rpm", backend=backend, settings=settings, out=out, as_json=json)


def build_cloud_init(
    *,
    settings: Given = NOTHING_GIVEN,
    host: Sequence[str] | None = None,
    user_data: str = "",
    from_: str = "",
    out: str = "",
    json: bool = False,
) -> None:
    """Build only the cloud-init snippets; with --from also one finished user-data.yaml."""
    if not (host or user_data or from_):
        _build("cloud-init", backend="nfpm", settings=settings, out=out, as_json=json)
        if not json:
            print_guard_advice(read_settings(Workspace(), settings), Workspace(), {})
        return

    def finish() -> Mapping[str, Any]:
        work = Workspace().into(out)
        chosen = read_settings(work, settings)
        order = read_order(chosen, snippet=from_, pairs=repeated(host), file=user_data)
        report = build_into(work, "cloud-init", backend="nfpm", settings=settings, chosen=chosen)
        return {**report, "artefacts": [*report["artefacts"], write_user_data(work, chosen, order)]}

    reporting(finish, as_json=json)


def _build(*targets: str, backend: str, settings: Given, out: str, as_json: bool) -> None:
    work = Workspace().into(out)
    former = last.last_build(work)
    reporting(lambda: build_into(work, *targets, backend=backend, settings=settings), as_json=as_json)
    path = work.dist / last.USER_DATA
    if former and path.exists() and last.has_other_snippets(work, former):
        warn(f"{work.shown(path)} is from an earlier build; repeat the {command()} build.cloud-init that wrote it")
    if targets == ALL and not as_json:
        say(fitted(f"next: {_next_step(work)}"))


def _next_step(work: Workspace) -> str:
    """Return what a user does with a complete build."""
    if work.own:
        return f"to try the package on two test hosts, run: {command()} test"
    return f"copy {work.shown(work.dist)}/install.sh and a package to a host, and run there: sh install.sh"


def build_into(
    work: Workspace,
    *targets: str,
    backend: str = "auto",
    settings: Given = NOTHING_GIVEN,
    chosen: Settings | None = None,
) -> Mapping[str, Any]:
    """Build the targets unless they are up to date, and return the report for programs.

    ``chosen`` are the settings if they have been loaded before.
    """
    builder = last.builder_key(work)
    mistakes = Mistakes()
    with mistakes.collected():
        key = last.build_key(work, backend=backend, targets=targets, settings=settings.sources, builder=builder)
        former = last.last_build(work)
        if former and last.is_current(work, former, key):
            for warning in former.warnings:
                warn_fitted(warning)
            for line in (*former.lines, "up to date: nothing has changed since the last build"):
                say(fitted(line))
            return former.report
    readable = NOTHING_GIVEN if mistakes.errors else settings
    inputs = last.input_digests(work, readable.sources, builder=builder)
    with mistakes.collected():
        writer = choose_backend(backend)
    with mistakes.collected():
        loaded = chosen or read_settings(work, readable)
    mistakes.refuse()
    origin, sources = settings.summary, settings.sources
    built = build(work, loaded, backend=writer, targets=targets, key=key, origin=origin, inputs=inputs, sources=sources)
    return built.report


def read_settings(work: Workspace, settings: Given = NOTHING_GIVEN) -> Settings:
    """Return the settings, overridden by what the user gives.

    One BuildError lists the mistakes in them and in the descriptions of the packages.
    """
    mistakes = Mistakes()
    with mistakes.collected():
        chosen = project_settings(work, *settings.sources)
    with mistakes.collected():
        check_descriptions(work)
    mistakes.refuse()
    return chosen


def say_difference(work: Workspace, settings: Given) -> None:
    """Report that dist/ has artefacts of other settings than those that were just used."""
    former = last.last_build(work)
    if former and former.settings != settings.summary:
        say(f"this uses {settings.summary}; {work.shown(work.dist)}/ has packages of {former.settings}")


def render(*, settings: Given = NOTHING_GIVEN) -> None:
    """Render the package tree into a directory below build/, for inspection."""
    work = Workspace()
    chosen = read_settings(work, settings)
    with only_one(work):
        plan = make_plan(chosen, work)
        answers = validate_tree(plan)
    for entry in plan.entries:
        target = f" -> {entry.link}" if entry.link else ""
        say(f"{entry.installed_mode:04o}  {'conffile' if entry.is_conffile else '':8}  /{entry.path}{target}")
    size = sum(entry.size for entry in plan.entries)
    say(f"{work.shown(plan.tree)}: {len(plan.entries)} files, {size / 1024:.1f} KiB")
    for line in verdict_lines(answers):
        say(line)


def setup_fpm() -> None:
    """Install fpm into the user's cache, from RubyGems or the directory in FPM_GEMS."""
    say(f"fpm: {install_fpm().program}")


def setup_completion(*, shell: str = "") -> None:
    """Print the script by which your shell completes tasks and options; give it to eval."""
    scripts = {path.name: path for path in (Workspace().packaging / "completion").iterdir() if not path.suffix}
    name = shell or Path(os.environ.get("SHELL", "")).name
    if name not in scripts:
        option = f"--shell {shell}: unknown" if shell else f"the shell in $SHELL ({name or 'empty'}) is unknown"
        raise BuildError(option, hint=f"use --shell {' or '.join(sorted(scripts))}")
    text = scripts[name].read_text().rstrip()
    say(text if command() == LAUNCHER else re.sub(r"(\./)?inv\b", command(), text))


def clean() -> None:
    """Remove what builds have written, except the published repository."""
    work = Workspace()
    former = last.last_build(work)
    _remove(work, work.build)
    if work.own or work.dist.is_symlink():
        _remove_recorded(work, former.outputs if former else {})
        return
    # Only the repository contains every version that was ever published.
    kept = work.dist / "repository"
    for path in work.dist.glob("*"):
        if path != kept:
            _remove(work, path)
    _remove_if_empty(work.dist)
    if kept.is_dir():
        say(f"kept {work.shown(kept)}/: remove it yourself if no host uses it")


def _remove(work: Workspace, path: Path) -> None:
    """Remove a file or a directory. A mount point is emptied; a symlink may lead to files that are not ours."""
    if not path.is_dir():
        path.unlink(missing_ok=True)
    elif path.is_symlink():
        say(f"kept {work.shown(path)}/: it is a symlink, so empty {path.resolve()} yourself")
    else:
        shutil.rmtree(path, ignore_errors=True)


def _remove_if_empty(directory: Path) -> None:
    """Remove a directory, unless it has content, or is a mount point or a symlink."""
    with contextlib.suppress(OSError):
        directory.rmdir()


def _remove_recorded(work: Workspace, outputs: Mapping[str, str]) -> None:
    """Remove these artefacts alone, because a user's dist/ and build/ may have the output of other programs."""
    paths = [work.dist / name for name in (*outputs, last.USER_DATA)]
    for path in paths:
        path.unlink(missing_ok=True)
    for folder in sorted({work.dist, work.build.parent, *(path.parent for path in paths)}, reverse=True):
        _remove_if_empty(folder)
    if work.dist.is_dir() and (left := sorted(path.name for path in work.dist.iterdir())):
        say(f"kept in {work.shown(work.dist)}/: {', '.join(left)}")


def verify(*, settings: Given = NOTHING_GIVEN, strict: bool = False) -> None:
    """Run all validators of the tree and the packages.

    Missing validators are listed; with --strict they are installed, and the task fails if one is still missing.
    """
    work = Workspace()
    chosen = read_settings(work, settings)
    if strict:
        needed = [name for name, each in tools.packages().items() if each.is_needed(["verify", "fpm"])]
        tools.install(["consul", "fpm", *needed]).refuse()
    names = ("nfpm", "fpm") if strict or find_fpm() else ("nfpm",)
    builders = {name: choose_backend(name).build for name in names}
    run_validators(work, chosen, builders=builders, is_strict=strict)
