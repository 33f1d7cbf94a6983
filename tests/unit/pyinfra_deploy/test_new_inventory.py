"""The first inventory: three answers make a file that a deploy accepts."""

import ast
from pathlib import Path
from typing import Any

import pytest

from consul_docker_host.commands.deploy import deploy_init
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import Invocation, started_as
from pyinfra_deploy.inventory.data import mistakes
from pyinfra_deploy.new_inventory import make_inventory
from tests.unit.pyinfra_deploy.kit import with_drive


def test_the_answers_make_an_inventory(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = tmp_path / "My shop" / "fleet.py"
    path.parent.mkdir()
    make_inventory(path, servers="10.0.0.1, 10.0.0.2,10.0.0.3", clients="web-1", user="deploy")
    names: dict[str, Any] = {}
    exec(path.read_text(), names)  # noqa: S102 - pyinfra does the same
    hosts, data = names["servers"]
    assert hosts == ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
    shared = {"ssh_user": "deploy", "_sudo": True, "cdh_secure_cluster": True}
    shared["cdh_fleet"] = "My-shop-fleet"
    shared["cdh_install_missing"] = True
    assert data == {**shared, "cdh_role": "server"}
    assert mistakes("10.0.0.1", data) == []
    assert names["clients"] == (["web-1"], shared)
    assert f"./inv deploy --inventory '{path}' --dry" in capsys.readouterr().out
    with pytest.raises(BuildError, match=r"fleet\.py: exists"):
        make_inventory(path, servers="a", clients="", user="")


@pytest.mark.parametrize(
    ("package", "file", "name"),
    [
        ("shop", "fleet.py", "shop-fleet"),
        ("shop", "staging.py", "shop-staging"),
        ("c++1", "eu/fleet.py", "c-1-eu-fleet"),
    ],
)
def test_the_fleet_is_named_after_the_package_and_the_file(tmp_path, package, file, name):
    (tmp_path / "eu").mkdir()
    (tmp_path / "cdh.toml").write_text(f'[package]\nname = "{package}"\n')
    with started_as(Invocation(command="cdh", project=tmp_path)):
        make_inventory(tmp_path / file, servers="s", clients="", user="")
    assert f'"cdh_fleet": "{name}"' in (tmp_path / file).read_text()


def test_all_mistakes_are_reported_and_nothing_is_written(tmp_path: Path) -> None:
    with pytest.raises(BuildError) as caught:
        make_inventory(tmp_path / "fleet.py", servers="a,b", clients="b,web 1", user="Me")
    lines = [line for line in str(caught.value).splitlines() if not line.startswith(" ")]
    assert lines == [
        *("--servers: 2 servers", "b is given twice", "'web 1' is not a host name or an address"),
        "--user Me: is not the name of a user",
    ]
    assert not (tmp_path / "fleet.py").exists()


@pytest.mark.parametrize(
    ("clients", "expected"),
    [
        ("a,b", {"s": [], "a": ["db", "shop"], "b": ["shop"]}),
        ("a", {"s": ["shop"], "a": ["db", "shop"]}),
        ("", {"s": ["db", "shop"]}),
    ],
)
@pytest.mark.slow
def test_applications_go_to_the_clients_and_data_to_one_host(tmp_path, monkeypatch, clients, expected):
    monkeypatch.chdir(tmp_path)
    tables = ""
    for name, more in (("db", ', volumes: ["rows:/rows"]}}\nvolumes: {rows: {}}'), ("shop", "}}")):
        (tmp_path / name).mkdir()
        (tmp_path / name / "compose.yaml").write_text(f'services: {{{name}: {{image: "a:1"{more}\n')
        tables += f'[[applications]]\nname = "{name}"\ndirectory = "{name}"\n'
    (tmp_path / "cdh.toml").write_text(tables)
    with started_as(Invocation(command="cdh", project=tmp_path)):
        deploy_init(servers="s", clients=clients)
    script = "from pyinfra_deploy.request import read_inventory\n"
    script += "print({host.name: host.data.cdh_applications for host in read_inventory(Path(sys.argv[1]))})"
    assert ast.literal_eval(with_drive(script, str(tmp_path / "fleet.py"))) == expected
