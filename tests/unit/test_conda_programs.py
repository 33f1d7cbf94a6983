"""Programs from conda-forge: asked for by version and digest, checked, cached, and named if micromamba is missing."""

import pytest

from consul_docker_host.core import run
from consul_docker_host.core.errors import BuildError
from consul_docker_host.testbed import tools
from tests.support import needs
from tests.support.programs import conda
from tests.unit.kit import fake_program, path_with
from tools.runner.results import needs_in

PROGRAM = conda.Program(name="thing", version="1.2.3", sha256="ab12")
MICROMAMBA = """
echo "$*" >>{log}
for word; do case $word in --prefix=*) prefix=${{word#*=}} ;; esac; done
mkdir -p "$prefix/bin"
printf '#!/bin/sh\\nexit {code}\\n' >"$prefix/bin/thing"
"""


@pytest.fixture(autouse=True)
def machine(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.setenv("PATH", path_with(tmp_path / "bin"))
    monkeypatch.setattr(conda, "architecture", lambda: "amd64")
    monkeypatch.setattr(needs, "is_present", tools.is_present)


def test_a_program_is_installed_once_by_its_digest(tmp_path):
    fake_program(tmp_path / "bin", "micromamba", MICROMAMBA.format(log=tmp_path / "log", code=0))
    assert PROGRAM.path() == PROGRAM.path() == tmp_path / "cache/consul-docker-host/thing/thing-1.2.3-amd64"
    (call,) = (tmp_path / "log").read_text().splitlines()
    assert call.endswith("--override-channels --channel=conda-forge thing==1.2.3[sha256=ab12]")


def test_a_program_that_does_not_start_is_not_cached(tmp_path):
    fake_program(tmp_path / "bin", "micromamba", MICROMAMBA.format(log=tmp_path / "log", code=3))
    for _ in range(2):
        with pytest.raises(BuildError, match="exited with 3"):
            PROGRAM.path()


def test_a_machine_without_micromamba_is_told_how_to_get_it(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    monkeypatch.setattr(run, "SYSTEM_PATH", "")
    with pytest.raises(pytest.skip.Exception) as skipped:
        PROGRAM.path()
    (remedy,) = tools.remedies(needs_in(str(skipped.value)))
    assert remedy.startswith("micromamba: put it on the PATH: ")
