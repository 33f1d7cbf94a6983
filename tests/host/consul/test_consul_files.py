"""The real Consul takes every file that is shipped for it, with every setting away from its default."""

import shutil
from pathlib import Path

from consul_docker_host.core.run import run
from tests.host.conftest import REPOSITORY, render
from tests.host.judge import consul_program

RICH = REPOSITORY / "tests/golden/rich.toml"


def test_consul_accepts_the_rich_settings(tmp_path: Path) -> None:
    program = consul_program()
    tree = render(tmp_path / "tree", RICH.read_text())
    folder = shutil.copytree(tree / "etc/consul.d", tmp_path / "consul.d")
    (folder / "consul.json").write_text(f'{{"data_dir": "{tmp_path}/data", "bind_addr": "127.0.0.1"}}')
    shipped = tree / "usr/lib/consul-docker-host/templates/consul.d"
    output = run([str(program), "validate", str(shipped), str(folder)], check=False)
    assert output.returncode == 0, output.output
