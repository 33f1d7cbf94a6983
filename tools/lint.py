"""Run the linters over the project itself."""

import sys
from collections.abc import Callable, Collection
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from consul_docker_host.core.checkout import project_files
from consul_docker_host.core.programs import python_program
from consul_docker_host.core.report import say
from consul_docker_host.core.run import Result, run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.testbed.golang import actionlint_program
from consul_docker_host.verify.packages import check_scripts, is_shell
from tools.shell_style import style_faults

# All directories that contain Python; mypy's own list is in pyproject.toml.
LINTED = ("docs", "host_program", "packaging", "pyinfra_deploy", "tasks.py", "tests", "tools")
# Tests misspell many words on purpose.
SPELLED = (
    *(".github", "docs", "files", "host_program", "packaging", "pyinfra_deploy", "tools"),
    *("README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "inv", "tasks.py"),
)
LINT_SECONDS = 900.0
# The directories in which shellcheck finds sourced files: the host's /, the script's own, the library, the fragments.
SHELL_PATHS = ("files", "SCRIPTDIR", "files/usr/lib/consul-docker-host", "packaging/scripts")
# These scripts are also checked for style. The golden tree has the rendered templates, which are not shell themselves.
STYLED = (".ci/", "files/", "packaging/", "pyinfra_deploy/", "inv", "tests/golden/default/")
# The text of these is the key of cached test images, so they are not reformatted.
KEYED = ("packaging/testbed/official/", "packaging/testbed/rpm/", "packaging/testbed/dnf-by-zypper.sh")
# The files that GitHub and GitLab read, here and in the examples that users copy, with the schema of each kind.
SCHEMAS = {
    "vendor.github-workflows": (".github/workflows/*.yml", "docs/pipelines/github.yml"),
    "vendor.gitlab-ci": ("docs/pipelines/gitlab-ci.yml",),
    "vendor.dependabot": (".github/dependabot.yml",),
    "vendor.github-issue-forms": (".github/ISSUE_TEMPLATE/[0-9]*.yml",),
    "vendor.github-issue-config": (".github/ISSUE_TEMPLATE/config.yml",),
}


def lint(work: Workspace, *, without: Collection[str] = ()) -> dict[str, str]:
    """Run the linters, except those in ``without``; return the complaint of each, empty if none."""
    scripts = [str(path.relative_to(work.root)) for path in shell_scripts(work)]
    linters: dict[str, Callable[[], str]] = {
        "shellcheck": lambda: complaint_of(ask_shellcheck(scripts, work)),
        **{name: partial(_run_linter, argv, work) for name, argv in commands(work, without=without).items()},
        "shfmt": lambda: _check_style(scripts, work),
    }
    names = [name for name in linters if name not in without]
    shown = dict.fromkeys("check-jsonschema" if name in SCHEMAS else name for name in names)
    say(f"== lint: {', '.join(shown)}")
    with ThreadPoolExecutor() as pool:
        complaints = dict(zip(names, pool.map(lambda name: linters[name](), names), strict=True))
    for complaint in filter(None, complaints.values()):
        say(complaint)
    return complaints


def _run_linter(argv: list[str], work: Workspace) -> str:
    return complaint_of(ask(argv, work))


def _check_style(scripts: list[str], work: Workspace) -> str:
    styled = [script for script in scripts if script.startswith(STYLED) and not script.startswith(KEYED)]
    return "\n".join(f"{script}:{fault}" for script in styled for fault in style_faults(work.root / script))


def complaint_of(result: Result) -> str:
    """Return what a linter printed, empty if it accepted everything."""
    return (result.output.rstrip("\n") or f"exited with {result.returncode}") if result.returncode else ""


def commands(work: Workspace, *, without: Collection[str] = ()) -> dict[str, list[str]]:
    """Return each linter's command, the longest first; actionlint is built unless ``without`` names it."""
    present = [name for name in LINTED if (work.root / name).exists()]
    # With a cache that several checkouts write at once, mypy reports errors in one checkout for the code of another.
    mypy, ruff = (str(work.build / f"{name}-cache") for name in ("mypy", "ruff"))
    return {
        "mypy": [sys.executable, "-m", "mypy", "--cache-dir", mypy],
        "ruff check": [python_program("ruff"), "check", "--cache-dir", ruff, *present],
        "ruff format": [python_program("ruff"), "format", "--check", "--quiet", "--cache-dir", ruff, *present],
        "import-linter": [python_program("lint-imports"), "--no-cache", "--no-logo"],
        "codespell": [python_program("codespell"), *(name for name in SPELLED if (work.root / name).exists())],
        **workflow_commands(work, without=without),
    }


def workflow_commands(work: Workspace, *, without: Collection[str] = ()) -> dict[str, list[str]]:
    """Return the commands that look for security faults in workflows, and for keys that a service does not know."""
    files_by_schema = {
        schema: [str(path.relative_to(work.root)) for pattern in patterns for path in sorted(work.root.glob(pattern))]
        for schema, patterns in SCHEMAS.items()
    }
    zizmor = [
        python_program("zizmor"),
        "--offline",
        "--no-progress",
        "--quiet",
        *files_by_schema["vendor.github-workflows"],
        *files_by_schema["vendor.dependabot"],
    ]
    schemas = {
        schema: [python_program("check-jsonschema"), "--builtin-schema", schema, *files]
        for schema, files in files_by_schema.items()
    }
    if "actionlint" in without:
        return {"zizmor": zizmor, **schemas}
    # It also runs shellcheck over the workflows' own lines of shell.
    actionlint = [str(actionlint_program()), "-shellcheck", python_program("shellcheck"), "-pyflakes="]
    return {"zizmor": zizmor, "actionlint": [*actionlint, *files_by_schema["vendor.github-workflows"]], **schemas}


def ask(argv: list[str], work: Workspace) -> Result:
    """Run one linter; those that import the code find the builder and the host's program through PYTHONPATH."""
    path = f"{work.packaging}:{work.root}"
    return run(argv, cwd=work.root, env={"PYTHONPATH": path}, timeout=LINT_SECONDS, check=False)


def ask_shellcheck(scripts: list[str], work: Workspace) -> Result:
    """Run shellcheck on the scripts that have changed."""
    return check_scripts(map(Path, scripts), source_paths=SHELL_PATHS, cwd=work.root)


def shell_scripts(work: Workspace) -> list[Path]:
    """Return every file of the project that is a shell script, or is marked as a part of one."""
    names = [name for name in project_files(work.root) if not name.endswith((".j2", ".py", ".md"))]
    return [work.root / name for name in names if is_shell((work.root / name).read_bytes())]
