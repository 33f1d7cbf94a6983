"""A missing extra is one line, whose command adds it to this installation."""

import json
import os
import shlex
import sys
from importlib import metadata
from pathlib import Path

import packaging
import pytest

from consul_docker_host.core import extras
from consul_docker_host.core.programs import python_program
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from tests.support.wheels import make_wheel

NAME = extras.DISTRIBUTION
METADATA = """Provides-Extra: deploy
Requires-Dist: far>=2; extra == 'deploy'
Provides-Extra: repo
Requires-Dist: near; extra == 'repo'
"""
CDH = """
import sys
from consul_docker_host.core import errors, extras
def main():
    try:
        extras.require(sys.argv[1], task="some.task")
    except errors.BuildError as error:
        sys.exit(str(error))
"""
GIT = {"vcs": "git", "commit_id": "0" * 40}


@pytest.fixture
def builder(tmp_path):
    (tmp_path / "METADATA").write_text(f"Name: {NAME}\n{METADATA}")
    return metadata.PathDistribution(tmp_path)


@pytest.mark.parametrize(
    ("origin", "source"),
    [
        ({"url": "https://me:secret@git.example:8443/a.git", "vcs_info": GIT}, "git+https://git.example:8443/a.git"),
        ({"url": "https://token@git.example/a", "vcs_info": GIT}, "git+https://git.example/a"),
        (
            {"url": "ssh://git@git.example/a", "vcs_info": GIT | {"requested_revision": "v1"}, "subdirectory": "b"},
            "git+ssh://git@git.example/a@v1#subdirectory=b",
        ),
        ({"url": ROOT.as_uri(), "dir_info": {}}, ROOT.as_uri()),
        ({"url": ROOT.as_uri(), "dir_info": {"editable": True}}, ""),
        ({"url": "https://files.example/a.whl?token=secret"}, ""),
        ({"url": "file:///gone/a.whl"}, ""),
        ({}, ""),
    ],
)
def test_the_command_has_no_credentials_and_never_the_bare_name(builder, tmp_path, origin, source):
    (tmp_path / "direct_url.json").write_text(json.dumps(origin))
    wanted = f"{NAME}[deploy] @ {source}" if source else "far>=2"
    assert extras.install_command(builder, "deploy", tmp_path) == [sys.executable, "-m", "pip", "install", wanted]
    (tmp_path / "pipx_metadata.json").touch()
    pipx = ["install", "--force"] if source else ["inject", tmp_path.name]
    assert extras.install_command(builder, "deploy", tmp_path) == ["pipx", *pipx, wanted]


@pytest.mark.long
@pytest.mark.parametrize("installer", ["uv tool", "uv pip", "pip"])
def test_the_printed_command_adds_the_extra_and_keeps_the_others(tmp_path, installer):
    home, index, uv = tmp_path / "my tools", tmp_path / "index", python_program("uv")
    for name, version in (("far", "1"), ("far", "2"), ("near", "1")):
        make_wheel(index, name, version)
    make_wheel(
        index, "runner", files={"runner-1.0.dist-info/entry_points.txt": "[console_scripts]\nrunner = os:getcwd\n"}
    )
    files = {f"{NAME.replace('-', '_')}-1.0.dist-info/entry_points.txt": "[console_scripts]\ncdh = cdh:main\n"}
    wheel = make_wheel(tmp_path / "my wheels", NAME, metadata=METADATA, files=files | {"cdh.py": CDH})
    (tmp_path / "path").mkdir()
    for source in (ROOT / "packaging/consul_docker_host", Path(packaging.__file__).parent):
        (tmp_path / "path" / source.name).symlink_to(source)
    (tmp_path / "uv.toml").write_text("no-index = true\n")
    env = {
        "UV_TOOL_DIR": str(home),
        "UV_TOOL_BIN_DIR": str(home / "bin"),
        "UV_CACHE_DIR": str(tmp_path / "cache"),
        "UV_CONFIG_FILE": str(tmp_path / "uv.toml"),
        "UV_FIND_LINKS": str(index),
        "UV_PYTHON": sys.executable,
        "PIP_NO_INDEX": "1",
        "PIP_FIND_LINKS": str(index),
        "PYTHONPATH": str(tmp_path / "path"),
        "PATH": f"{Path(uv).parent}:{os.defpath}",
        "PYTHONPYCACHEPREFIX": str(tmp_path / "compiled"),
    }
    python = str(home / "bin/python")
    if installer != "uv tool":
        run([sys.executable, "-m", "venv", str(home), *(["--without-pip"] if installer == "uv pip" else [])])
    install = {
        "uv tool": [uv, "tool", "install", "--with=far", "--with-executables-from=runner"],
        "uv pip": [uv, "pip", "install", f"--python={python}", "far==1"],
        "pip": [python, "-m", "pip", "install", "far==1"],
    }[installer]
    run([*install, f"{wheel}[deploy]" if installer == "uv tool" else str(wheel)], env=env)

    cdh = str(home / "bin/cdh")
    for extra in ["repo"] if installer == "uv tool" else ["repo", "deploy"]:
        (line,) = run([cdh, extra], env=env, check=False).stderr.splitlines()
        start, _, command = line.partition(" Run: ")
        assert start == f"some.task needs the extra '{extra}'."
        assert ("--with=far" in command) == (installer == "uv tool")
        run(["sh", "-c", command], env=env)
    assert (home / "bin/runner").exists() == (installer == "uv tool")
    assert shlex.split(command)[-1] == f"{NAME}[deploy,repo] @ {wheel.as_uri()}"
    assert [run([cdh, extra], env=env).output for extra in ("deploy", "repo")] == ["", ""]
