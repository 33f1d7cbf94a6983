"""The user's own cloud-config: the ways to save it, and each mistake with its line."""

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.snippets.user_data import read_own_config

TEXT = "#cloud-config\nruncmd:\n  - |\n    echo ü\n    true\npackages:\n"


@pytest.mark.parametrize(
    "content",
    [
        TEXT.encode(),
        TEXT.encode("utf-8-sig"),
        TEXT.replace("\n", "\r\n").encode("utf-16"),
        f"\n# mine\n---\n{TEXT}...\n".encode(),
    ],
)
def test_it_is_read_however_it_was_saved(tmp_path, content):
    (tmp_path / "my.yaml").write_bytes(content)
    assert read_own_config(str(tmp_path / "my.yaml")) == {"runcmd": ["echo ü\ntrue\n"]}


@pytest.mark.parametrize(
    ("text", "wanted"),
    [
        ("", "1: is not a cloud-config"),
        ("\n#!/bin/sh\ntrue\n", "2: is not a cloud-config\n  this is a script"),
        ("#cloud-config-archive\n- a\n", "1: is not a cloud-config"),
        ("## template: jinja\n#cloud-config\n", "1: is not a cloud-config\n  a Jinja template"),
        ("#cloud-config\n- a\n", "2: is not a mapping"),
        ("#cloud-config\nruncmd:\n\t- secret\n", "3: is not valid YAML"),
        ("#cloud-config\na: 1\n---\nb: 2\n", "3: is not valid YAML"),
        ("#cloud-config\na: !Ref b\n", "2: is not valid YAML"),
        ("#cloud-config\na: \x1b\n", "2: has the control character U+001B"),
        ("#cloud-config\nruncmd: [a]\nruncmd: [b]\n", "3: runcmd is already in line 2"),
        ("#cloud-config\nruncmd: secret\n", "2: runcmd is not a list"),
        ("#cloud-config\nruncmd:\n- echo a: secret\n", "3: YAML does not read this entry of runcmd as a string"),
        ("#cloud-config\nwrite_files:\n- content: secret\n", "3: an entry of write_files has no path"),
    ],
)
def test_a_mistake_has_file_and_line_and_no_value(tmp_path, monkeypatch, text, wanted):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "my.yaml").write_text(text)
    with pytest.raises(BuildError) as raised:
        read_own_config("my.yaml")
    assert str(raised.value).startswith(f"my.yaml:{wanted}")
    assert "secret" not in str(raised.value)
