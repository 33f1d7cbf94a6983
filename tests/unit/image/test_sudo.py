"""An image under sudo: the printed command needs no PATH, and the project stays its owner's."""

import os
import pwd
import sys
from types import SimpleNamespace

import pytest

from consul_docker_host.core.invocation import Invocation, started_as
from consul_docker_host.core.workspace import Workspace, cache_folder
from consul_docker_host.image.sudo import docker_environment, for_project_owner, sudo_command

USER = 4321


@pytest.mark.parametrize(("way", "program"), [("cdh", "'/home/a b/.local/bin/cdh'"), ("./inv", "./inv")])
def test_the_command_is_the_typed_one_and_keeps_the_proxy_without_showing_it(way, program, monkeypatch):
    monkeypatch.setattr(os, "environ", {"https_proxy": "http://name:word@proxy.example", "EDITOR": "vi"})
    monkeypatch.setattr(sys, "argv", ["/home/a b/.local/bin/cdh", "image", "--files", "my files"])
    with started_as(Invocation(command=way)):
        assert sudo_command() == f"sudo --preserve-env=https_proxy {program} image --files 'my files'"


def test_docker_gets_the_logins_of_the_calling_user_unless_there_are_none_or_others_are_named(tmp_path, monkeypatch):
    monkeypatch.setattr(os, "environ", {"SUDO_USER": "caller"})
    monkeypatch.setattr(pwd, "getpwnam", {"caller": SimpleNamespace(pw_dir=str(tmp_path))}.__getitem__)
    assert docker_environment() == {}
    (tmp_path / ".docker").mkdir()
    (tmp_path / ".docker/config.json").touch()
    assert docker_environment() == {"DOCKER_CONFIG": str(tmp_path / ".docker")}
    os.environ["DOCKER_CONFIG"] = "/srv/logins"
    assert docker_environment() == {"DOCKER_CONFIG": "/srv/logins"}


@pytest.mark.needs("root")
def test_what_root_wrote_is_the_owner_s_also_after_a_failure_but_no_file_of_an_image_s_root(tmp_path, monkeypatch):
    project, outside = tmp_path / "project", tmp_path / "outside"
    project.mkdir()
    outside.touch()
    os.chown(project, USER, USER)
    monkeypatch.setenv("XDG_CACHE_HOME", str(project / "cache"))
    work = Workspace(own=project)

    def fail():
        with for_project_owner(work):
            for folder in (work.build, work.dist / "images/.making-1", cache_folder("image-bases")):
                folder.mkdir(parents=True, exist_ok=True)
                (folder / "file").touch()
            (work.build / "link").symlink_to(outside)
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        fail()
    assert {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.lstat().st_uid == 0} == {
        "outside",
        *(f"project/dist/images/.making-1{name}" for name in ("", "/file")),
        *(f"project/cache/consul-docker-host/image-bases{name}" for name in ("", "/file")),
    }
