"""`check` names the edited files of an application, and tells a stop from a crash."""

import json
import re
import shutil
import subprocess
from unittest.mock import Mock

import pytest

from host_program.applications import edits, unit
from host_program.applications.compose import StartError
from host_program.containers.registrar import signals
from host_program.containers.registrar.engine import Event
from host_program.health.checks import application as item
from host_program.health.probes import applications as probe
from host_program.system.systemd import Unit
from tests.host.applications.kit import COPY, DATA, SHIPPED, copied

FILES = {"conf/a b": "a", "one.conf": "one", "data/seed": "seed"}
MOUNTS = [
    {"type": "bind", "source": "./conf", "target": "/conf", "read_only": True},
    {"type": "bind", "source": "./one.conf", "target": "/one.conf"},
    DATA,
]


@pytest.fixture
def shop(release, monkeypatch):
    monkeypatch.setattr(probe.docker, "may_ask", lambda: True)
    return release(files=FILES, volumes=MOUNTS, others={"db": {"image": "db:1"}})


def lines(shop, active="active", sub="exited"):
    seen = probe._inside(shop, probe.Seen("shop", Unit(shop.unit, "loaded", active, sub)))
    return list(item.check(Mock(host=shop.host, applications=[seen], withheld=())))


def follow(shop, line):
    """Run the remedy's commands for files, and then the unit."""
    for command in re.findall(r"(?:: |&& )((?:mv|install) [^&]+)", line.remedy):
        assert subprocess.call(["sh", "-c", command]) == 0
    unit.start(shop)


@pytest.mark.parametrize("is_of_former_release", [False, True])
@pytest.mark.parametrize("name", ["compose.yaml", "conf/a b"])
def test_an_edit_is_named_and_its_remedy_saves_it_outside_of_the_mounts(host, shop, name, is_of_former_release):
    before = copied(host)
    if is_of_former_release:
        host.write(shop.memory[1:], json.dumps({"differences": [["uses x, which was changed on this host", "", ""]]}))
    assert [each.text for each in lines(shop)] == ["shop: serves"]
    host.write(f"{COPY}/shop/{name}", "b")
    (line,) = lines(shop)
    assert line.text == f"shop: serves, but uses {host.root}/{COPY}/shop/{name}, which was changed on this host"
    assert (line.state, line.code) == ("warn", "application-edited")
    follow(shop, line)
    assert (copied(host), [each.text for each in lines(shop)]) == (before, ["shop: serves"])
    assert [each.read_text() for each in (host.root / COPY).glob("*.saved")] == ["b"]


def test_deleted_files_are_named_also_if_one_is_mounted_for_writing(host, shop):
    shutil.rmtree(host.root / COPY / "shop/conf")
    (host.root / COPY / "shop/one.conf").unlink()
    (line,) = lines(shop)
    assert re.search(r"lacks \S+/conf/a b, \S+/one.conf, which were deleted on this host$", line.text)
    follow(shop, line)
    assert FILES.items() <= copied(host).items()


def test_an_edit_is_named_while_changed_secrets_wait_for_apply(host, shop):
    host.write(f"{COPY}/shop/conf/a b", "b")
    host.write(shop.secrets[1:], "A=1\n")
    assert [each.code for each in lines(shop)] == ["application-edited", "application-outdated"]


def test_what_a_container_can_write_is_no_warning(host, shop):
    host.write(f"{COPY}/shop/data/seed", "own")
    assert [each.text for each in lines(shop)] == ["shop: serves"]
    (host.root / COPY / "shop/data/seed").unlink()
    host.write(f"{COPY}/shop/one.conf", "own")
    (line,) = lines(shop)
    assert (line.state, line.code, "one.conf differs" in line.text) == ("ok", "application-writable-file", True)


def test_an_edit_in_the_packages_directory_is_restored_from_the_copy(host, shop):
    host.write(f"{SHIPPED}/conf/a b", "b")
    (line,) = lines(shop)
    assert f"has {host.root}/{SHIPPED}/conf/a b, which was changed" in line.text
    follow(shop, line)
    assert (host.root / SHIPPED / "conf/a b").read_text() == "a"


def test_a_file_that_is_edited_in_both_directories_is_saved_before_a_reinstallation(host, shop):
    host.write(f"{SHIPPED}/conf/a b", "b")
    host.write(f"{COPY}/shop/conf/a b", "b")
    (line,) = lines(shop)
    assert line.code == "application-edited"
    with pytest.raises(StartError, match="the package is incomplete"):
        follow(shop, line)
    assert [each.code for each in lines(shop)] == ["application-files-lost", ""]


def test_a_second_check_reads_only_changed_files_of_the_same_size(host, shop, monkeypatch):
    lines(shop)
    monkeypatch.setattr(edits, "digest_of", read := Mock(wraps=edits.digest_of))
    host.write(f"{COPY}/shop/conf/a b", "b")
    host.write(f"{COPY}/shop/one.conf", "a log that keeps growing")
    lines(shop)
    assert [each.args for each in read.call_args_list] == [(f"{host.root}/{COPY}/shop/conf/a b",)]


def end(host, docker, name, code, *, policy="no", is_marked=False):
    container = docker.containers[name]
    container["State"] |= {"Status": "exited", "ExitCode": code}
    container |= {"HostConfig": {"RestartPolicy": {"Name": policy}}, "HostnamePath": f"/containers/{name}/hostname"}
    host.write(f"containers/{name}/config.v2.json", json.dumps({"HasBeenManuallyStopped": is_marked}))


@pytest.mark.parametrize(
    ("ending", "sub", "code"),
    [
        ({"policy": "unless-stopped"}, "exited", "application-stopped"),
        ({"is_marked": True}, "exited", "application-stopped"),
        ({}, "exited", ""),
        ({"is_marked": True}, "auto-restart", ""),
    ],
)
def test_a_stopped_container_is_told_from_a_crash_and_from_a_failed_update(host, docker, shop, ending, sub, code):
    end(host, docker, "shop-db-1", 137, **ending)
    (line,) = lines(shop, sub=sub)
    assert (line.state, line.code, line.remedy == f"systemctl restart {shop.unit}") == ("broken", code, bool(code))


@pytest.mark.parametrize(
    ("active", "sub", "text", "code"),
    [
        ("active", "exited", "removed containers of web, db", "application-stopped"),
        ("inactive", "dead", "stopped its unit", "application-stopped-until-apply"),
    ],
)
def test_an_application_without_containers_was_stopped(docker, shop, active, sub, text, code):
    docker.containers.clear()
    (line,) = lines(shop, active, sub)
    assert (line.text.partition(";")[0], line.code) == (f"shop: somebody has {text}", code)


@pytest.mark.parametrize(("is_marked", "result"), [(False, ("ok", "")), (True, ("warn", "application-stopped"))])
def test_a_service_that_may_end_counts_only_if_somebody_has_stopped_it(host, docker, shop, release, is_marked, result):
    release(others={"db": {"image": "db:1", "restart": "on-failure"}})
    end(host, docker, "shop-db-1", 0, policy="on-failure", is_marked=is_marked)
    assert [(each.state, each.code) for each in lines(shop)] == [result]


@pytest.mark.parametrize("policy", ["no", "always"])
@pytest.mark.parametrize(
    ("events", "stop_signal", "code"),
    [
        (["1"], "", ""),
        (["10", "die"], "SIGQUIT", ""),
        (["1", "15"], "", "application-stopped"),
        (["1", "start"], "", "application-stopped"),
        (["2"], "", "application-stopped"),
        (["28"], "SIGWINCH", "application-stopped"),
    ],
)
def test_a_crash_after_a_signal_that_asks_for_no_end_is_no_stop(host, docker, shop, policy, events, stop_signal, code):
    """Docker notes a stop at any `docker kill`, and may not restart the container any more."""
    docker.containers["shop-db-1"]["Config"]["StopSignal"] = stop_signal
    for each in events:
        signals.note(shop.host, Event("shop-db-1", "kill", each) if each.isdigit() else Event("shop-db-1", each))
    end(host, docker, "shop-db-1", 1, policy=policy, is_marked=True)
    assert [each.code for each in lines(shop)] == [code]


@pytest.mark.parametrize(("is_marked", "code"), [(False, ""), (True, "application-stopped")])
def test_a_container_in_the_network_of_another_has_its_own_mark(host, docker, shop, is_marked, code):
    end(host, docker, "shop-db-1", 1, is_marked=is_marked)
    docker.containers["shop-db-1"]["HostnamePath"] = "/containers/shop-web-1/hostname"
    host.write("containers/shop-web-1/config.v2.json", json.dumps({"HasBeenManuallyStopped": not is_marked}))
    assert [each.code for each in lines(shop)] == [code]
