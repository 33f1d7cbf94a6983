"""The tasks that deploy: one word decides what is done, and every option reaches the fleet."""

from typing import Any

import pytest

from consul_docker_host.commands import deploy
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import Invocation, started_as
from pyinfra_deploy import launch


@pytest.mark.parametrize(
    ("task", "action", "given", "passed"),
    [
        (deploy.deploy, "deploy", {"allow": ["db, shop", "acme"]}, {"allow": ["db", "shop", "acme"]}),
        (deploy.deploy_remove, "remove", {"allow": "db,consul"}, {"allow": ["db", "consul"]}),
    ],
)
def test_every_option_reaches_the_fleet(monkeypatch: pytest.MonkeyPatch, task: Any, action: str, given, passed) -> None:
    calls: list[tuple[str, dict[str, object]]] = []
    monkeypatch.setattr(launch, "start", lambda _, action, **options: calls.append((action, options)))
    task(inventory="a.py", limit="b", waves="2", dry=True, json=True, **given)
    options = {"inventory": "a.py", "limit": "b", "waves": "2", "dry": True, "as_json": True}
    assert calls == [(action, options | passed)]


def test_a_mistake_in_the_project_s_settings_stops_the_deploy(tmp_path):
    (tmp_path / "cdh.toml").write_text('[package]\nnmae = "acme"\n')
    mistake = r"cdh\.toml:2: package\.nmae: unknown key"
    with started_as(Invocation(command="cdh", project=tmp_path)), pytest.raises(BuildError, match=mistake):
        deploy.deploy_status(inventory="fleet.py")
