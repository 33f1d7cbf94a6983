"""The calls of earlier releases to image, acceptance, fleet and repository reach today's code with the right values."""

from __future__ import annotations

import contextlib
import fcntl
import sys
from types import SimpleNamespace
from unittest.mock import MagicMock, Mock

import pytest

from consul_docker_host import commands_image, image, publishing
from consul_docker_host.acceptance import images, runner
from consul_docker_host.acceptance.report import Report
from consul_docker_host.core.architectures import own_architecture
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT, Workspace
from consul_docker_host.fleet import connections, lock, rollout, session
from consul_docker_host.fleet.outcome import Outcome, State
from consul_docker_host.image import ami, base, disk, hold, machine, proof, request, root
from consul_docker_host.repository import intake, page
from consul_docker_host.testbed import consul_binary
from tests.unit.core.test_architectures import elf

OPTIONS = {"suite": "", "kind": "raw", "size": "", "given": "", "preload": (), "mirror": "", "is_bios": False}


@pytest.fixture
def built(tmp_path):
    (tmp_path / "dist").mkdir()
    (tmp_path / "dist/consul-docker-host_0.1.0_all.deb").touch()
    return Workspace(own=tmp_path)


def test_a_request_by_kind_has_its_packages(built, tmp_path):
    program = tmp_path / "consul"
    program.write_bytes(elf({"amd64": 62, "arm64": 183}[own_architecture()]))
    options = OPTIONS | {"given": f"consul={program}"}
    asked = request.read_request(built, **options, pack=lambda file: file.with_suffix(".deb"))
    assert asked.format is request.Format.RAW
    assert [deb.name for deb in asked.debs] == ["consul.deb", "consul-docker-host_0.1.0_all.deb"]
    with pytest.raises(BuildError, match="is not a Debian package"):
        request.read_request(built, **options)


@pytest.mark.parametrize("has_proof", [True, False])
def test_an_image_is_made_with_and_without_a_place(built, monkeypatch, has_proof):
    names = ("check_machine", "base_of", "fill_root", "write_image", "run_boot_test")
    steps = {name: MagicMock() for name in names}
    steps["lay_over"] = lambda _, folder: contextlib.nullcontext(root.Root(tree=folder, inside=folder))
    made = tuple(built.dist.iterdir())
    for name, step in (steps | {"place_image": Mock(return_value=made), "inputs_of": Mock()}).items():
        monkeypatch.setattr(image, name, step)
    asked, options = request.read_request(built, **OPTIONS), {"has_proof": has_proof, "is_emulated": True}
    with image.open_place(built, asked, **options) as place:
        assert image.make_image(built, asked, place, fresh=False, **options) == made
    assert image.make_image(built, asked, fresh=False, **options) == made[0]
    assert steps["run_boot_test"].call_count == 2 * has_proof
    assert [call.kwargs["has_boot_test"] for call in steps["check_machine"].call_args_list] == [has_proof] * 2


def test_a_proof_needs_the_emulator(built, monkeypatch):
    monkeypatch.setenv("PATH", "")
    monkeypatch.setattr("consul_docker_host.core.run.SYSTEM_PATH", "")
    with pytest.raises(BuildError, match="for the boot test"):
        machine.refuse_missing_tools(request.read_request(built, **OPTIONS), has_proof=True)
    with pytest.raises(BuildError, match="qemu-system-x86"):
        proof.check_emulator("amd64")


def test_a_machine_is_run_without_a_total(tmp_path):
    proof.boot_to_end(["touch", str(tmp_path / "ran")], tmp_path)
    assert (tmp_path / "ran").exists()


def test_boot_files_need_no_request(built, tmp_path):
    layout = disk.plan_layout(request.read_request(built, **OPTIONS), "content")
    disk.place_boot_files(built, tmp_path, layout=layout)
    assert layout.root_id in (tmp_path / "etc/fstab").read_text()


def test_a_root_is_mounted_and_entered_by_texts(tmp_path, monkeypatch):
    def hold_root(script, *arguments, folder, refused):
        run(["sh", str(script), *arguments], cwd=folder)
        return contextlib.nullcontext(root.Root(tree=folder, inside=folder, isolated=()))

    monkeypatch.setattr(f"{hold.held.__module__}.hold_root", hold_root)
    (tmp_path / "step.sh").write_text('cat mounted; echo "$1"')
    enter = 'cd "$0" && exec sh "$@"'
    with hold.held('echo "$1" >mounted', "disk", folder=tmp_path, refused=BuildError, enter=enter) as opened:
        assert opened.step(tmp_path / "step.sh", "a b", epoch=1).stdout == "disk\na b\n"


def test_a_base_is_locked_by_an_open_file(tmp_path):
    with (tmp_path / "lock").open("a") as ours, (tmp_path / "lock").open() as other:
        base.take(ours, tmp_path, fcntl.LOCK_EX)
        with pytest.raises(BlockingIOError):
            fcntl.flock(other, fcntl.LOCK_SH | fcntl.LOCK_NB)


def test_an_ami_is_made_in_a_region(monkeypatch):
    opened = Mock()
    monkeypatch.setattr(ami, "open_session", opened)
    monkeypatch.setattr(ami, "_refuse_used_name", Mock())
    monkeypatch.setattr(ami, "upload", Mock(return_value="ami-1"))
    assert ami.make_ami(SimpleNamespace(kms_key="", accounts=()), region="eu-west-1") == "ami-1"
    opened.assert_called_once_with("eu-west-1")


def test_tasks_take_the_path_of_the_settings(work, tmp_path, monkeypatch):
    settings, today = tmp_path / "own.toml", Mock()
    settings.write_text('[consul]\ndatacenter = "west"\n')
    monkeypatch.setattr("consul_docker_host.commands.image.make_image", today)
    monkeypatch.setattr("consul_docker_host.repository.publish.publish_dist", today)
    with pytest.raises(BuildError, match="no Consul"):
        commands_image.make_image()
    commands_image.make_image(format="tar", settings=str(settings))
    assert today.call_args.kwargs["settings"].files == (str(settings),)
    assert publishing.publish_dist(work, settings=settings, channel="", key="", with_consul=False) is None
    assert today.call_args.args[1].consul.datacenter == "west"


def test_acceptance_uses_the_default_consul(tmp_path, monkeypatch):
    monkeypatch.setattr(consul_binary, "consul_binary", lambda: tmp_path / "consul")
    for name in ("Bases", "is_official", "_with_docker_and_consul", "_with_downloads"):
        monkeypatch.setattr(images, name, Mock())
    for name in ("speed", "Lab", "_run_ours", "limits_of"):
        monkeypatch.setattr(runner, name, MagicMock())
    images.host_image(Mock(), Mock())
    assert runner.run_checks(Mock(), Mock(), own=None).consul.version == consul_binary.VERSION
    assert [call.args[2].program for call in images._with_docker_and_consul.call_args_list] == [tmp_path / "consul"] * 2


def test_a_report_needs_no_consul(tmp_path):
    Report("debian-13").write(tmp_path / "junit.xml")
    assert 'name="debian-13" tests="0" time="0.000" />' in (tmp_path / "junit.xml").read_text()


DRIVE = """
from pathlib import Path
from consul_docker_host.fleet import drive
for quiet in (True, False):
    with drive.shown(["a"], quiet=quiet) as (_, note):
        note(f"quiet: {quiet}")
print(hosts := drive.read_hosts(Path("hosts.py"), "servers"))
drive.complain(hosts, drive.Asked(action="deploy", inventory="hosts.py", limit="", waves="", dry=True, json=False))
"""


def test_hosts_are_shown_read_and_validated(tmp_path):
    """In a process of its own, because pyinfra's command line patches the standard library."""
    (tmp_path / "hosts.py").write_text('servers = [("a", {"cdh_role": "chief"})]\nclients = ["b"]\n')
    paths = {"PYTHONPATH": f"{ROOT}:{ROOT / 'packaging'}"}
    result = run([sys.executable, "-c", DRIVE], cwd=tmp_path, env=paths, check=False)
    assert result.stdout.splitlines() == ["quiet: False", "{'a': {'cdh_role': 'chief'}}"]
    assert "BuildError: hosts.py: a: cdh_role" in result.stderr


def test_servers_of_all_datacenters_are_deployed():
    hosts = {name: {"cdh_role": "server", "cdh_datacenter": name} for name in "ab"}
    deploy = rollout.Rollout(hosts=hosts, steps=str, sizes=(), dry=False, tell=print, say=print)
    deploy.settled_views, deploy.wave = Mock(return_value={}), Mock(return_value=[])
    deploy.settled_quorum = Mock(return_value=("no quorum", "a"))
    assert deploy.roll_servers() is True
    assert [call.args[0] for call in deploy.wave.call_args_list] == [["a"], ["b"]]
    deploy.stop(why=deploy.quorum_fault(hosts))
    assert deploy.stopped == "no quorum; 2 hosts were not tried"


def test_the_parts_of_a_rollout_can_be_run_one_by_one(monkeypatch):
    def run_steps(hosts, *_, dry, **__):
        waves.extend(() if dry else [list(hosts)])
        return [Outcome(host=name, state=State.PLANNED if dry else State.OK, changed=("Install",)) for name in hosts]

    waves, hosts = [], {"s": {"cdh_role": "server"}, "a": {}, "b": {}, "c": {}}
    monkeypatch.setattr(rollout, "run_steps", run_steps)
    monkeypatch.setattr(rollout, "ask", lambda *_: ({}, ()))
    deploy = rollout.Rollout(hosts=hosts, steps=str, sizes=("1",), dry=False, tell=print, say=print)
    deploy.compare()
    assert (deploy.repair_clients(), deploy.roll_awaited(), deploy.start_cluster(["s"]), waves) == (
        True,
        True,
        False,
        [],
    )
    assert (deploy.roll_servers(hosts), deploy.roll_waves(["c"]), deploy.left("client")) == (True, True, ["a", "b"])
    deploy.roll_clients()
    deploy.roll()
    assert (waves, set(deploy.finished()), deploy.placement.wanted["a"]) == (
        [["s"], ["c"], ["a", "b"]],
        {*hosts},
        set(),
    )


def test_the_tables_of_a_rollout_can_be_changed_in_place():
    deploy = rollout.Rollout(hosts={"s": {}, "a": {}}, steps=str, sizes=("1",), dry=False, tell=print, say=print)
    deploy.planned["a"] = ("Install",)
    assert deploy.fleet.steps("a") == ("Install",)
    del deploy.planned["a"]
    assert deploy.planned == {}
    deploy.postponed.update(s=Outcome(host="s", state=State.OK))
    assert deploy.outcomes()[0].state is State.WAITING
    assert deploy.postponed.pop("s").host == "s"
    assert deploy.outcomes()[0].state is State.OK
    deploy.fleet.placement.add("b", "dc1", ["shop"], ["shop"], {})
    assert deploy.placement.wanted["b"] == {("dc1", "shop")}


def test_a_connection_of_the_connector_of_pyinfra_is_kept_and_resumed():
    first, second = (Mock(data=Mock(dict=dict), connected=False) for _ in range(2))
    first.name = second.name = "a"
    connections.keep(first)
    assert (connections.resume(second), second.connector.client) == (True, first.connector.client)
    assert session.is_connected(second)
    second.connector.client.get_transport().is_active.return_value = False
    assert (session.is_connected(second), connections.resume(second)) == (False, False)


def test_a_lock_is_taken():
    held = lock.Lock(hosts={"a": {}}, tell=print, say=print)
    held.question = Mock(return_value=lock.Answer(state="held", text="session"))
    held.take("deploy")
    assert held.held == {"": "session"}


def test_the_version_is_read_with_and_without_a_session(monkeypatch):
    host = Mock(data=Mock(dict=dict), connector_data={})
    monkeypatch.setattr(session, "installed", Mock(return_value=Mock(version="0.2.0", kept=())))
    assert session.version_of(host) == "0.2.0"
    assert session.version_of(Mock(fact=Mock(return_value=Mock(version="0.1.0"))), host=host) == "0.1.0"


def test_the_repository_takes_a_kind(tmp_path):
    assert intake.Pool(root=tmp_path, catalogues={}).folder(kind="apt", channel="a") == tmp_path / "apt/pool/a"
    assert page.Row(item=None, path="", channel="", kind="deb").kind == "deb"
    assert sorted(["1.10", "1.9", "1.9~a"], key=page.part_key) == ["1.9~a", "1.9", "1.10"]
