"""A build says in one line each what its settings leave open."""

import pytest

from consul_docker_host.package.advice import list_advice
from consul_docker_host.settings.load import project_settings
from tests.unit.kit import inv

PINNED = f'[registrator]\nimage = "a/b:1@sha256:{"0" * 64}"\n'
VERSION = '[consul]\nversion = "2.0"\n'
MOVABLE = f'{VERSION}[registrator]\nimage = "a/b:1"\n'
DNS_TOKEN = f'{PINNED}[consul]\nacl = "deny"\ndns_token_file = "/etc/dns"\n'
LOST = "Consul before 1.17 has no acl.tokens.dns: "


@pytest.mark.parametrize(
    ("text", "has_standalone", "starts"),
    [
        (PINNED + VERSION, True, []),
        (PINNED, False, []),
        (MOVABLE, True, ["registrator.image has no digest: standalone hosts give Docker's socket to whatever a/b:1"]),
        (MOVABLE, False, []),
        (f'{MOVABLE}engine = "image"\n', False, ["registrator.image has no digest: hosts give"]),
        (f"{MOVABLE}enabled = false\n", True, []),
        (f'{DNS_TOKEN}version = "1.16"\n', True, [f"consul.version is 1.16, and {LOST}"]),
        (f'{DNS_TOKEN}version = "1.17"\n', True, []),
    ],
)
def test_the_lines_follow_the_settings(shared_work, tmp_path, text, has_standalone, starts):
    (tmp_path / "my.toml").write_text(text)
    lines = list(list_advice(project_settings(shared_work, tmp_path / "my.toml"), has_standalone=has_standalone))
    assert len(lines) == len(starts)
    assert all(map(str.startswith, lines, starts, strict=True)), lines


@pytest.mark.slow
def test_the_build_prints_them_also_for_a_host_key(work):
    keys = ("--from=standalone", "--host=ACL=deny", "--host=DNS_TOKEN_FILE=/etc/dns")
    unset = inv(work, "build.cloud-init", *keys)
    assert unset.stdout.count(LOST) == 0, unset.output
    old = inv(work, "build.cloud-init", *keys, "--set=consul.version=1.14")
    assert old.stdout.count(LOST) == 1, old.output
