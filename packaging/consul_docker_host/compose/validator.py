"""Let `docker compose config` validate a copy of a project, without anything that only its hosts have.

https://docs.docker.com/reference/cli/docker/compose/config/
"""

import os
import re
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from pathlib import Path

from consul_docker_host.compose.document import Value
from consul_docker_host.compose.project import ENV, Project
from consul_docker_host.compose.shapes import HEALTHCHECK, PROJECT, SERVICE, UnknownKeyError, check_shape
from consul_docker_host.compose.variables import VARIABLE, substitute
from consul_docker_host.core.content import Content, read_content, write_content
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.programs import compose_programs
from consul_docker_host.core.run import run
lazy from host_program.applications import compose_files, env_file

SECONDS = 60
# Below these keys of a service any text is valid, so a placeholder cannot be why Compose refuses.
FREE_TEXT = frozenset({"image", "environment", "labels", "command", "entrypoint", "env_file", "label_file"})
# A crash, or the lack of something that a host may have.
NO_VERDICT = re.compile(
    r"variable is not set|required variable|no such file|permission denied|^goroutine ", re.MULTILINE
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Verdict:
    """What Compose of this ``version`` says: its ``refusal``, or the ``obstacle`` to a verdict; neither if it accepts.

    ``needs_profile``: it refuses only while no profile is selected.
    """

    version: str = ""
    refusal: str = ""
    obstacle: str = ""
    needs_profile: bool = False

    @property
    def is_accepted(self) -> bool:
        """Whether Compose has validated the project, and found it valid with or without profiles."""
        return self.needs_profile or not (self.refusal or self.obstacle)


def validate(project: Project, values: Mapping[str, str]) -> Verdict:
    """Return the verdict on a project that the builder's rules accept; ``values`` include the project's name."""
    if not project.is_complete:
        return Verdict(obstacle="it includes or extends a file that only hosts have")
    try:
        if found := _find_compose(tuple(compose_programs())):
            with tempfile.TemporaryDirectory(prefix="compose-") as copy:
                return _validate(*found, Path(copy), project, values)
    except BuildError as error:
        return Verdict(obstacle=error.message)
    return Verdict(obstacle="version 2 or later is not installed")


@cache
def _find_compose(programs: tuple[Path, ...]) -> tuple[Path, str] | None:
    """Return the first program of version 2 or later, with its version."""
    for program in programs:
        answer = run([str(program), "version", "--short"], check=False, timeout=SECONDS)
        # Some distributions build it without its version.
        if version := re.match(r"v?(dev|(?![01]\.)\d+\.\S+)", answer.stdout):
            return program, version[1]
    return None


def without_new_keys(errors: list[BuildError], project: Project, values: Mapping[str, str]) -> list[BuildError]:
    """Return the errors, or none if all are unknown keys that Docker may have added."""
    if not project.services or not all(isinstance(each, UnknownKeyError) for each in errors):
        return errors
    typos = [each for each in errors if each.hint.startswith("did you mean")]
    return typos if typos and not validate(project, values).is_accepted else []


def env_files(project: Project) -> Iterator[Value]:
    """Yield the paths of the files from which Compose reads variables and labels."""
    yield from project.included_env_files
    for service in project.top.get("services").keys.values():
        yield from (each.short("path") for key in ("env_file", "label_file") for each in service.get(key).listed())


def _validate(program: Path, version: str, copy: Path, project: Project, values: Mapping[str, str]) -> Verdict:
    services = project.top.get("services").keys.values()
    unset = {name for each in project.strings for name in substitute(each.text, values)[1]}
    mounted = _names(service.get("volumes") for service in services)
    placeholders = {name: "/placeholder" if name in mounted else "1" for name in unset}
    variables = env_file.as_text({**placeholders, **values})
    for name, content in {**_without_host_files(project), ENV: variables.encode()}.items():
        (copy / name).parent.mkdir(parents=True, exist_ok=True)
        write_content(content, copy / name)
    argv = [str(program), "--ansi=never", f"--project-name={values[VARIABLE]}", f"--project-directory={copy}"]
    argv += [f"--file={copy / name}" for name in compose_files.choose(project.files)]
    result = run([*argv, "config", "--quiet"], cwd=copy, check=False, timeout=SECONDS)
    if not result.returncode:
        return Verdict(version=version)
    lines = [line for line in result.stderr.splitlines() if line and not line.startswith("time=")]
    # Compose quotes the line of an env file that it cannot read.
    reason = re.sub(r"(failed to (?:read|load) .*?: line \d+).*", r"\1", " ".join(lines[:5]))
    reason = reason.replace(str(copy), project.shown) or f"it exited with {result.returncode}"
    typed = [each for service in services for key, each in service.keys.items() if key not in FREE_TEXT]
    typed += [each for key, each in project.top.keys.items() if key != "services" and not key.startswith("x-")]
    if doubtful := sorted(unset & _names(typed)):
        return Verdict(obstacle=f"with placeholders for {', '.join(doubtful)}, it says: {reason}")
    if not lines or NO_VERDICT.search(result.stderr) or _is_too_old(reason, project):
        return Verdict(obstacle=f"version {version} says: {reason}")
    again = run([*argv, "--profile=*", "config", "--quiet"], cwd=copy, check=False, timeout=SECONDS)
    return Verdict(version=version, refusal=reason, needs_profile=not again.returncode)


def _without_host_files(project: Project) -> dict[str, Content]:
    """Return the files with an empty one in place of each env file outside the project, which may have secrets."""
    files = dict(project.files)
    for each in env_files(project):
        if "$" in each.text or each.text.startswith(("/", "~")) or each.path.startswith("../"):
            name = each.place.removeprefix(f"{project.shown}/").rpartition(":")[0]
            pattern = rb"(?<![\w./-])%b(?![\w./-])" % re.escape(each.text.encode())
            if not re.search(pattern, project.read(name)):
                raise BuildError(f"{each.place} names a file that only hosts have")
            files[name] = re.sub(pattern, os.devnull.encode(), read_content(files[name]))
    return files


def _names(values: Iterable[Value]) -> set[str]:
    """Return the variables that these values mention at any depth."""
    found: set[str] = set()
    for value in values:
        found.update(re.findall(r"\$\{?(\w+)", value.text), _names((*value.items, *value.keys.values())))
    return found


def _is_too_old(reason: str, project: Project) -> bool:
    """Return whether Compose refuses a key that later versions know, as those of the hosts may."""
    key = re.search(r"(?i)additional (?:property|properties) '?(\w+)", reason)
    return bool(key and key[1] in {*SERVICE, *HEALTHCHECK, *(PROJECT.keys or ())} and not any(check_shape(project.top)))
