"""Write the files of `cdh init` without replacing one, and keep a project's secrets out of git."""

import json
import os
import shlex
from pathlib import Path

from consul_docker_host.core.checkout import ask_git
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import command
from consul_docker_host.core.report import say, warn
from consul_docker_host.core.workspace import Workspace, replacing
from consul_docker_host.package.secrets import SECRET_DIRECTORIES, SECRET_PATTERNS
from consul_docker_host.project import pipelines
from consul_docker_host.settings.schema import json_schema
from consul_docker_host.settings.sources import PROJECT_FILE

SCHEMA_FILE = "cdh.schema.json"
IGNORE_FILE = ".gitignore"
# By the path in the project, the file in packaging/project.
TEMPLATES = {PROJECT_FILE: "cdh.toml", "files/README.md": "files.md", "tasks.py": "tasks.py.in", IGNORE_FILE: "ignore"}
SECRETS_HEADING = "# Secrets, and files that contain them"


def start_project(work: Workspace, *, pipeline: str) -> None:
    """Write the files that the project lacks, and say what is left to do."""
    server = pipelines.choose(work.project, pipeline)
    texts = {path: (work.packaging / "project" / name).read_text() for path, name in TEMPLATES.items()}
    texts[SCHEMA_FILE] = schema_text(work)
    source = pipelines.installed_from()
    if server:
        texts[server.path] = pipelines.text_of(server, work, source=source)
    if _has_other_files(work.project / "files"):
        # Such as those of an Ansible role, which must not end up on hosts.
        texts[PROJECT_FILE] = texts[PROJECT_FILE].replace('\ndirectory = "files"', '\n# directory = "files"')
        del texts["files/README.md"]
        say(f"files/ has content already; if it belongs into the package, set overlay.directory in {PROJECT_FILE}")
    written = [path for path, text in texts.items() if _create(work.project / path, text)]
    for path in texts:
        say(f"{'written' if path in written else 'kept':7}  {path}")
    if IGNORE_FILE not in written and (lacking := _not_ignored(work.project / IGNORE_FILE, texts[IGNORE_FILE])):
        say(f"add to {IGNORE_FILE}: {' '.join(lacking)}")
    ignore_secrets(work.project)
    if server and server.path in written and not source:
        say(f"in {server.path}, set {pipelines.VARIABLE} to a git URL of the builder that the pipeline can reach")
    say(f"next: edit {PROJECT_FILE}; {command()} build; {command()} test")


def schema_text(work: Workspace) -> str:
    """Return the JSON Schema of the settings as a file's text."""
    return json.dumps(json_schema(work.packaging / "settings.toml"), indent=1) + "\n"


def _has_other_files(folder: Path) -> bool:
    """Return whether the overlay's directory was there before the project, with content."""
    is_new = not os.path.lexists(folder.parent / PROJECT_FILE)
    return is_new and os.path.lexists(folder) and (not folder.is_dir() or any(folder.iterdir()))


def _create(path: Path, text: str) -> bool:
    """Write a complete file unless anything has its name, a dangling link too; return whether it was written."""
    if os.path.lexists(path):
        return False
    # By the mode of cdh.toml, a build recognises a project whose files are private only because of the umask.
    umask = os.umask(0o077)
    os.umask(umask)
    try:
        with replacing(path, mode=0o666 & ~umask) as beside:
            beside.write_text(text)
    except (FileExistsError, NotADirectoryError) as error:
        raise BuildError(
            f"{path}: a file is in the way of its directory", hint="move it, and run init again"
        ) from error
    return True


def _not_ignored(path: Path, wanted: str) -> list[str]:
    present = path.read_text(encoding="utf-8-sig", errors="replace").split() if path.is_file() else []
    patterns = {pattern.strip("/") for pattern in present}
    return [line for line in wanted.split() if not {line.strip("/"), line.strip("/").split("/")[0]} & patterns]


def ignore_secrets(directory: Path) -> None:
    """Add the patterns that the directory's .gitignore lacks, and warn of secrets that git has already."""
    path = directory / IGNORE_FILE
    shown = os.path.relpath(path)
    present = path.read_bytes() if path.is_file() else b""
    if path.is_symlink() or b"\0" in present:
        patterns = " ".join(SECRET_PATTERNS)
        warn(f"{shown}: git reads neither a link nor UTF-16; make it a file in UTF-8, with: {patterns}")
    elif lacking := _lacking(present):
        _append(path, present, [SECRETS_HEADING, *lacking])
        say(f"added to {shown}: {' '.join(lacking)}")
    if tracked := _tracked(directory):
        warn(f"git has these secrets already; change them, and run: git rm --cached {shlex.join(tracked)}")


def _lacking(present: bytes) -> list[str]:
    """Return the patterns that are not there. One that the user has negated stays so."""
    lines = present.decode("utf-8-sig", errors="replace").splitlines()
    named = {line.rstrip(" ").removeprefix("!") for line in lines}
    return [pattern for pattern in SECRET_PATTERNS if pattern not in named]


def _append(path: Path, present: bytes, lines: list[str]) -> None:
    newline = "\r\n" if b"\r\n" in present else "\n"
    with path.open("a", newline=newline) as file:
        if present:
            file.write("\n")
        file.writelines(f"{line}\n" for line in lines)


def _tracked(directory: Path) -> list[str]:
    """Return the files of the secrets' directories in git's index, on which a .gitignore has no effect."""
    listed = ask_git(directory, "ls-files", "-z", "--", *SECRET_DIRECTORIES)
    paths = [directory / name for name in listed.split("\0") if name]
    return [os.path.relpath(path) for path in paths if not path.name.startswith(".git")]
