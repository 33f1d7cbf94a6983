"""The user's files and scripts for an image: the overlay's rules, and every mistake before the image is begun."""

import pytest

from consul_docker_host.core.content import read_content
from consul_docker_host.core.errors import BuildError
from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import Workspace
from consul_docker_host.image.provision import find_directories, find_scripts, read_files
from consul_docker_host.settings.load import project_settings

KEY = "-----BEGIN " + "PRIVATE KEY-----\n" + "A" * 64 + "\n"


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    return folder


def test_files_follow_the_rules_of_the_overlay_and_the_later_directory_counts(work, tmp_path):
    one = write(tmp_path / "one", {"etc/a.j2": "{{ consul.datacenter }}\n", "etc/b": "1", "etc/b~": "", "bin/c": "c"})
    (one / "bin/c").chmod(0o740)
    files = read_files(work, project_settings(work), [one, write(tmp_path / "two", {"etc/b": "2"})])
    assert {file.path: (read_content(file.content), file.mode) for file in files} == {
        "etc/a": (b"dc1\n", 0o644),
        "etc/b": (b"2", 0o644),
        "usr/bin/c": (b"c", 0o755),
    }


@pytest.mark.needs("git")
def test_a_private_file_is_refused_but_not_those_of_a_checkout_with_umask_077(tmp_path):
    write(tmp_path, {"cdh.toml": "", ".gitignore": "login\n", "own/etc/motd": "hello"})
    work, own = Workspace(own=tmp_path), [tmp_path / "own"]
    run(["sh", "-c", "git init --quiet && git add ."], cwd=tmp_path)
    usual = read_files(work, project_settings(work), own)
    run(["chmod", "-R", "go=", str(tmp_path)])
    assert read_files(work, project_settings(work), own) == usual
    (write(tmp_path, {"own/etc/login": "made-up"}) / "own/etc/login").chmod(0o600)
    with pytest.raises(BuildError, match=r'(?s)^--files own/etc/login: is private.*harmless = \["own/etc/login"]'):
        read_files(work, project_settings(work), own)


def test_a_private_key_and_a_file_of_the_package_are_refused(work, tmp_path):
    own = write(tmp_path / "own", {"etc/site.key": f"\n{KEY}", "usr/lib/consul-docker-host/guard": ""})
    with pytest.raises(BuildError, match=r"(?s)^--files .*etc/site.key:2: contains a private key.*/guard: "):
        read_files(work, project_settings(work), [own])


def test_every_wrong_script_or_directory_is_named(tmp_path, monkeypatch):
    monkeypatch.chdir(write(tmp_path, {"dos.sh": "#!/bin/sh\r\n", "key.sh": f"cat <<E\n{KEY}E\n", "good.sh": ":"}))
    assert find_scripts(["good.sh"]) == (tmp_path / "good.sh",)
    told = r"(?s)--script none.sh: no such file.*dos.sh:1: ends with CRLF.*key.sh:2: contains a private key"
    with pytest.raises(BuildError, match=told):
        find_scripts(["none.sh", "dos.sh", "key.sh"])
    with pytest.raises(BuildError, match=r"--files good\.sh: no such directory"):
        find_directories(["good.sh"])


def test_a_join_token_is_in_no_file_or_script(work, tmp_path):
    own = write(tmp_path / "own", {"etc/token": f"\nCDH1-client-{'a' * 40}\n"})
    with pytest.raises(BuildError, match="etc/token:2: contains a join token"):
        read_files(work, project_settings(work), [own])
    with pytest.raises(BuildError, match="etc/token:2: contains a join token"):
        find_scripts([f"{own}/etc/token"])
