"""Run all validators: the parsers, shellcheck, and lintian and rpmlint on both backends' packages."""

import tempfile
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from consul_docker_host.core.content import read_content
from consul_docker_host.core.errors import BuildError, Mistakes
from consul_docker_host.core.invocation import command
from consul_docker_host.core.programs import python_program
from consul_docker_host.core.report import say
from consul_docker_host.core.run import Result, find_program, run
from consul_docker_host.core.workspace import Workspace, content_key, file_digest, only_one
from consul_docker_host.package.control import artefact_name
from consul_docker_host.package.description import FORMATS, Format
from consul_docker_host.package.plan import Plan
from consul_docker_host.package.plans import make_keyring_plan, make_plan
from consul_docker_host.settings.model import Settings
from consul_docker_host.verify import examine
from consul_docker_host.verify.parsers import remember, was_accepted

# Hints below a warning are opinions: lintian's "info" asks for init.d scripts beside units, which no package has today.
LINTIAN_ARGUMENTS = ("--allow-root", "--pedantic", "--fail-on", "error,warning,pedantic")
VALIDATORS = ("lintian", "rpmlint")
VALIDATOR_TIMEOUT = 300.0
# Writes one format of a plan to a path.
Builder = Callable[[Plan, Format, Path], None]
SHEBANG = b"#!/bin/sh"
PART = b"# shellcheck shell=sh"
SHELLCHECK_SECONDS = 900.0


def verify(work: Workspace, settings: Settings, *, builders: Mapping[str, Builder], is_strict: bool = True) -> None:
    """Run every validator, also on each builder's packages; raise one BuildError if any refuses.

    One that is missing is a fault as well, unless ``is_strict`` is False: then it is named.
    """
    with only_one(work):
        _verify(work, make_plan(settings, work), make_keyring_plan(settings, work), builders, is_strict=is_strict)


def _verify(
    work: Workspace, plan: Plan, keyring: Plan | None, builders: Mapping[str, Builder], *, is_strict: bool
) -> None:
    missing = [name for name in VALIDATORS if not is_strict and not find_program(name)]
    answers, faults = examine(plan, *([keyring] if keyring else []))
    for answer in answers:
        say(f"{answer.parser}: {answer.verdict}")
        if is_strict and not (answer.verdict.is_accepted or answer.findings):
            faults.append(f"{answer.program}: {answer.verdict} {answer.reason}".rstrip())
    # These validators enforce a style, and a distribution's policy forbids /opt and /usr/local: not for the overlay.
    ours = replace(plan, entries=tuple(entry for entry in plan.entries if not entry.origin))
    results_by_name = {"shellcheck": shellcheck(ours), "packages": packages(work, ours, builders, missing)}
    if keyring:
        results_by_name["keyring package"] = packages(work, keyring, builders, missing)
    for name, results in results_by_name.items():
        # A backend may be unable to write a package of a faulty tree.
        mistakes, bad = Mistakes(), []
        with mistakes.collected():
            for result in results:
                bad += [result.output.strip()] if result.returncode else []
        bad += map(str, mistakes.errors)
        say(f"{name}: {'refused' if bad else 'accepted'}")
        faults += bad
    if missing:
        say(f"not installed, so not asked: {', '.join(missing)}; --strict installs them")
    if faults:
        raise BuildError(
            "\n".join(faults), hint=f"{command()} setup.system installs the validators; an override needs a reason"
        )


def shellcheck(plan: Plan) -> Iterator[Result]:
    """Run shellcheck on every script of the tree, every part that scripts read, and every maintainer script."""
    paths = [plan.tree / entry.path for entry in plan.entries if not entry.path.endswith((".py", ".gz"))]
    scripts = [path for path in paths if is_shell(read_content(path, 1 << 16))]
    scripts += [path for named in plan.scripts.values() for name, path in named.items() if name != "triggers"]
    # The scripts read the files of the shell library by their paths on the host, or by $LIB.
    yield check_scripts(scripts, source_paths=(str(plan.tree), str(plan.tree / "usr/lib/consul-docker-host")))


def packages(
    work: Workspace, plan: Plan, builders: Mapping[str, Builder], missing: Collection[str] = ()
) -> Iterator[Result]:
    """Build the packages with every builder, and validate each package, unless its validator is ``missing``."""
    with tempfile.TemporaryDirectory(prefix="verify-") as folder:
        for name, build in builders.items():
            out = Path(folder, name)
            out.mkdir()
            for package_format in FORMATS:
                path = out / artefact_name(plan, package_format)
                build(plan, package_format, path)
                if validator_command(work, path)[0] not in missing:
                    yield check_package(work, path)


def check_package(work: Workspace, package: Path) -> Result:
    """Return the verdict of a package's validator, which runs once for the same bytes and the same exceptions."""
    argv = validator_command(work, package)
    program = find_program(argv[0])
    # It is a script of many modules, whose package replaces all of them at once.
    version = program.stat().st_mtime_ns if program else 0
    key = content_key(
        [package.name, package.read_bytes(), str(version), (work.packaging / "rpmlint.toml").read_bytes()]
    )
    if was_accepted(key):
        return Result(argv=tuple(argv), returncode=0, stdout="", stderr="")
    result = run(argv, timeout=VALIDATOR_TIMEOUT, check=False)
    if result.returncode == 0:
        remember([key])
    return result


def validator_command(work: Workspace, package: Path) -> list[str]:
    """Return the command that validates one package."""
    if package.suffix == ".deb":
        return ["lintian", *LINTIAN_ARGUMENTS, str(package)]
    return ["rpmlint", "--strict", "--config", str(work.packaging / "rpmlint.toml"), str(package)]


def is_shell(content: bytes) -> bool:
    """Return whether the first line is a shebang of sh, or one of the first lines is shellcheck's mark of a part."""
    return content.startswith(SHEBANG) or any(line.startswith(PART) for line in content.splitlines()[:12])


def check_scripts(scripts: Iterable[Path], *, source_paths: Sequence[str], cwd: Path | None = None) -> Result:
    """Return shellcheck's verdict on the scripts; it reads the parts that they source below ``source_paths``.

    A script is checked again after a change of its own, of shellcheck, or of any part among ``scripts``.
    """
    program = python_program("shellcheck")
    contents = {script: ((cwd or Path()) / script).read_bytes() for script in scripts}
    parts = sorted(content for content in contents.values() if not content.startswith(SHEBANG))
    around = content_key([file_digest(Path(program)), *parts])
    keys = {script: content_key(["shellcheck", around, content]) for script, content in contents.items()}
    new = [str(script) for script, key in keys.items() if not was_accepted(key)]
    options = ["--shell=sh", "--external-sources", *(f"--source-path={path}" for path in source_paths)]
    argv = [program, *options, *new]
    if not new:
        return Result(argv=tuple(argv), returncode=0, stdout="", stderr="")
    result = run(argv, cwd=cwd, timeout=SHELLCHECK_SECONDS, check=False)
    if result.returncode == 0:
        remember(keys.values())
    return result
