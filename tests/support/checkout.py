"""A small checkout with a remote, as a release needs it."""

from pathlib import Path

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from tests.support.needs import need

CHANGELOG = "# Changes\n\n## Unreleased\n\n## 0.1.0 - 2026-01-31\n\n- First.\n"
SETTINGS = '# All settings\n\n[package]\nversion = "0.1.0"   # of the packages\nrevision = "1"\n'


def make_checkout(folder: Path) -> Workspace:
    """Return a checkout on main whose one commit its origin, a directory beside it, has as well."""
    need("git")
    work = Workspace(root=folder / "checkout")
    (work.root / "packaging/project").mkdir(parents=True)
    (work.root / "packaging/project/cdh.toml").touch()
    (work.root / "CHANGELOG.md").write_text(CHANGELOG)
    (work.root / "packaging/settings.toml").write_text(SETTINGS)
    (work.root / ".gitignore").write_text("/build/\n/dist/\n")
    run(["git", "init", "--quiet", "--bare", str(folder / "origin")])
    run(["git", "init", "--quiet", "--initial-branch=main"], cwd=work.root)
    run(["git", "remote", "add", "origin", str(folder / "origin")], cwd=work.root)
    for name, value in (("user.name", "Zoë"), ("user.email", "zoe@site.example"), ("commit.gpgSign", "false")):
        run(["git", "config", name, value], cwd=work.root)
    commit(work, "first")
    run(["git", "push", "--quiet", "origin", "main"], cwd=work.root)
    return work


def commit(work: Workspace, message: str) -> None:
    """Commit everything."""
    run(["git", "add", "--all"], cwd=work.root)
    run(["git", "commit", "--quiet", f"--message={message}"], cwd=work.root)
