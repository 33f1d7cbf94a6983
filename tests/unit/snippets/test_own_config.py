"""The user's own cloud-config: the ways to save it, and each mistake with its line."""

from __future__ import annotations

import pytest

from consul_docker_host.core.errors import BuildError
from consul_docker_host.snippets.own_config import read_own_config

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


LAUGHS = "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [{', '.join([f'*a{n}'] * 9)}]\n" for n in range(10))
CHAIN = "a0: &a0 [x]\n" + "".join(f"a{n + 1}: &a{n + 1} [*a{n}]\n" for n in range(40))


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (f"a: {'[' * 400}{']' * 400}", ":2: is nested more than 32 levels deep"),
        (f"a: {'[' * 100_000}", ":2: is nested more than 32 levels deep"),
        (CHAIN, ":33: is nested more than 32 levels deep"),
        ("a: &a [*a]", ":2: the alias is within its own anchor"),
        (LAUGHS, ":8: is larger than 4 MB with its aliases"),
        (f"a: {'1' * 5000}", ":2: has a number of more than 1000 characters"),
        ("#" * 2**22, ": is larger than 4 MB"),
    ],
    ids=["deep", "endless", "deep by aliases", "circle", "large by aliases", "number", "large"],
)
def test_it_has_the_limits_of_a_settings_file(tmp_path, text, reason):
    file = tmp_path / "own.yaml"
    file.write_text(f"#cloud-config\n{text}\n")
    with pytest.raises(BuildError) as refused:
        read_own_config(str(file))
    assert refused.value.message == f"{file}{reason}"
