"""Where and when `cdh test` runs applications, and what it gives them."""

import json
from types import SimpleNamespace

import pytest

from consul_docker_host.acceptance import placement
from consul_docker_host.acceptance.subject import Application
from consul_docker_host.commands.acceptance import _applications, settings_for
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.settings.sources import Given, project_file

DB, SHOP = Application(name="db", data=("volume data",)), Application(name="shop")


def applications_of(folder, monkeypatch, settings="", **projects):
    for name, project in projects.items():
        (folder / name).mkdir()
        (folder / name / "compose.yaml").write_text(json.dumps(project))
        settings += f'[[applications]]\nname = "{name}"\ndirectory = "{name}"\n'
    (folder / "cdh.toml").write_text(settings)
    monkeypatch.chdir(folder)
    with started_as(Invocation(command="cdh", project=folder)):
        work = Workspace()
        return _applications(settings_for(work, Given(found=project_file()), []), work)


def test_applications_share_throwaway_values_and_files(tmp_path, monkeypatch):
    service = {"image": "a:1", "environment": {"A": "${PASSWORD}", "B": "${OTHER}"}}
    secrets = {"secrets": {"key": {"file": "/etc/key"}, "unknown": {"file": "/etc/${OTHER}"}}}
    web = service | {"env_file": [".env", {"path": "/etc/web.env"}]}
    web["depends_on"] = {"job": {"condition": "service_completed_successfully"}}
    db, shop = applications_of(
        tmp_path,
        monkeypatch,
        db={"services": {"db": service | {"volumes": ["data:/data"]}}, "volumes": {"data": {}}} | secrets,
        shop={"services": {"web": web, "job": service}, "configs": secrets["secrets"]},
    )
    assert db.variables == shop.variables
    assert db.variables["PASSWORD"] != db.variables["OTHER"]
    assert db.files["/etc/key"]
    assert shop.files == {"/etc/key": db.files["/etc/key"], "/etc/web.env": ""}
    assert [(each.data, each.awaits_job) for each in (db, shop)] == [(("volume data",), False), ((), True)]


def test_a_missing_local_file_is_refused(tmp_path, monkeypatch):
    with pytest.raises(BuildError, match="test/key is not a file"):
        applications_of(tmp_path, monkeypatch, '[test]\nfiles = { "/etc/key" = "test/key" }\n')


@pytest.mark.parametrize(("role", "names"), [("server", ["db", "shop"]), ("client", ["shop"])])
def test_an_application_with_data_runs_on_one_host(role, names):
    host = SimpleNamespace(role=role, subject=SimpleNamespace(applications=(DB, SHOP)))
    assert placement.on_host(host, ["db", "shop"]) == names


@pytest.mark.parametrize(
    ("own", "is_postponed"),
    [
        ((), False),
        ((SHOP,), False),
        ((DB, SHOP), True),
        ((Application(name="shop", awaits_job=True),), True),
        ((Application(name="shop", files={"/etc/key": "a"}),), True),
    ],
)
def test_only_a_single_plain_application_starts_before_the_cluster(own, is_postponed):
    assert placement.is_postponed(SimpleNamespace(applications=own, given_files={})) is is_postponed


def test_throwaway_content_replaces_no_file(monkeypatch):
    written = {"/of-host": b"own"}
    shop = Application(name="shop", files=dict.fromkeys(("/of-host", "/of-package", "/new"), "throwaway"))
    host = SimpleNamespace(
        subject=SimpleNamespace(applications=(shop,), files={"/of-package"}),
        file=lambda path: SimpleNamespace(exists=path in written),
    )
    monkeypatch.setattr(placement.secret_files, "write", lambda _, path, data: written.update({path: data}))
    placement.supply_files(host)
    assert written == {"/of-host": b"own", "/new": b"throwaway\n"}


@pytest.mark.parametrize(
    ("path", "content", "reason"),
    [("/etc/key", b"\0\1\xff", "it is not a text"), ("/etc/key", b"", "it is empty"), ("/my key", b"a", "that path")],
)
def test_a_file_that_the_deploy_would_refuse_gets_a_warning(tmp_path, monkeypatch, capsys, path, content, reason):
    (tmp_path / "key").write_bytes(content)
    applications_of(tmp_path, monkeypatch, f'[test]\nfiles = {{ "{path}" = "key" }}\n')
    assert f"the deploy could not write key to {path}, because {reason}" in capsys.readouterr().err


@pytest.mark.parametrize(
    "states",
    [
        ["exited 0"],
        ["dead 0"],
        ["auto-restart 2", "running 3", "running 3", "exited 3"],
        ["running 2", "auto-restart 2", "running 3", "auto-restart 3"],
    ],
    ids=["serves", "not in the earlier package", "recovers", "fails again"],
)
def test_a_unit_gets_one_attempt_after_an_outage(monkeypatch, states):
    left = [dict(zip(("SubState", "NRestarts"), each.split(), strict=True)) for each in states]
    monkeypatch.setattr(placement.units, "show", lambda _, unit: {unit: left.pop(0)})
    monkeypatch.setattr(placement.time, "sleep", lambda _: None)
    placement.await_new_attempt(None, ["shop"])
    assert not left


def test_the_client_waits_for_the_database_and_a_job_that_was_too_early_is_repeated(monkeypatch):
    steps, cluster = [], []
    subject = SimpleNamespace(applications=(DB, SHOP), given_files={})
    cluster += [SimpleNamespace(role=role, subject=subject, cluster=cluster) for role in ("server", "client")]
    monkeypatch.setattr(placement.applications, "running", lambda _: ["db", "shop"])
    monkeypatch.setattr(placement, "_select", lambda host: steps.append(host.role))
    monkeypatch.setattr(placement.applications, "await_serving", lambda _, names, __: steps.append(names))
    monkeypatch.setattr(placement, "await_new_attempt", lambda host, names: steps.append((host.role, *names)))
    placement.start(cluster[0])
    assert steps == ["server", ["db"], ("server", "shop"), "client"]
