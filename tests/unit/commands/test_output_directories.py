"""`cdh build` and `cdh clean` where their directories are mount points or symlinks, as in a pipeline's container."""

import os
import sys

import pytest

from consul_docker_host.core.run import run
from tests.unit.kit import copy_checkout, inv

CDH = [sys.executable, "-c", "from consul_docker_host.commands.cdh import main; main()"]
# Each directory is a file system of its own. A bind mount within one file system cannot be removed either.
MOUNTED = """for directory in dist dist/cloud-init build build/cdh; do
    mkdir -p "$directory"
    mount -t tmpfs none "$directory"
done
"""
BOUND = "mkdir dist build && mount --bind dist dist && mount --bind build build\n"
LINKED = """mkdir -p ../other/dist ../other/build ../snippets
mount -t tmpfs none ../snippets
ln -s ../other/dist ../other/build .
ln -s ../../snippets dist/cloud-init
"""
BUILD_AND_CLEAN = """"$@" build.cloud-init >&2
(cd dist && sha256sum --check SHA256SUMS)
"$@" clean >&2
echo left: $(find -L dist build -type f)
"""


@pytest.mark.needs("namespaces")
@pytest.mark.parametrize("directories", [MOUNTED, BOUND, LINKED], ids=["mounted", "bound", "linked"])
def test_a_build_fills_them_and_clean_empties_them(tmp_path, directories):
    project = tmp_path / "project"
    project.mkdir()
    (project / "cdh.toml").write_text("")
    script = directories + BUILD_AND_CLEAN
    argv = ["unshare", "--map-root-user", "--mount", "sh", "-ec", script, "sh", *CDH]
    ended = run(argv, cwd=project, env={"PYTHONPATH": os.pathsep.join(sys.path)})
    assert "cloud-init/inline.yaml: OK" in ended.stdout
    assert ended.stdout.endswith("left:\n")


def test_clean_names_a_symlink_and_keeps_what_is_behind_it(tmp_path):
    work = copy_checkout(tmp_path / "checkout")
    (work.dist / "repository").mkdir(parents=True)
    (tmp_path / "disk").mkdir()
    (tmp_path / "disk/other").touch()
    (work.dist / "images").symlink_to(tmp_path / "disk")
    ended = inv(work, "clean")
    assert ended.returncode == 0, ended.output
    assert f"kept dist/images/: it is a symlink, so empty {tmp_path}/disk yourself" in ended.stdout
    assert (tmp_path / "disk/other").exists()
