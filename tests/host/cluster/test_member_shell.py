"""The generator starts the units that a membership or a key needs, and root's login shell gets the management token."""

import subprocess

import pytest

from tests.host.shell.test_generator import GENERATOR

CLUSTER = "etc/consul-docker-host/cluster"


@pytest.mark.parametrize(
    ("file", "settings", "wanted"),
    [
        ("", "#JOIN_TOKEN_FILE=/a\nBACKUP_DIR=\nMETRICS_FILE='' # none\n", ""),
        ("", "export join_token_command = 'cat /a'\r\n", "join.service"),
        ("", "BACKUP_DIR=/a\nMETRICS_FILE=/b", "backup.timer metrics.timer"),
        ("member.json", "JOIN_TOKEN_FILE=/a\n", "upkeep.timer"),
        ("management.token", "", "backup.timer upkeep.timer"),
    ],
)
def test_the_target_wants_only_what_has_work(rendered, tmp_path, file, settings, wanted):
    (tmp_path / "etc/default").mkdir(parents=True)
    (tmp_path / "etc/default/consul-docker-host").write_text(settings)
    (tmp_path / "usr").symlink_to(rendered / "usr")
    if file:
        (tmp_path / CLUSTER).mkdir(parents=True)
        (tmp_path / CLUSTER / file).touch()
    made = tmp_path / "generated"
    variables = {"PATH": "/usr/bin:/bin", "CONSUL_DOCKER_HOST_ROOT": str(tmp_path)}
    subprocess.run([rendered / GENERATOR, made, made, made], env=variables, check=True)
    found = made.glob("consul-docker-host.target.wants/consul-docker-host-*")
    assert sorted(each.name.removeprefix("consul-docker-host-") for each in found) == wanted.split()


@pytest.mark.parametrize(
    ("is_server", "variables", "file"),
    [
        (True, {}, f"/{CLUSTER}/management.token"),
        (True, {"CONSUL_HTTP_TOKEN": "own"}, ""),
        (True, {"CONSUL_HTTP_TOKEN_FILE": "/own"}, "/own"),
        (False, {}, ""),
    ],
)
def test_a_login_shell_keeps_its_own_token(rendered, tmp_path, is_server, variables, file):
    if is_server:
        (tmp_path / CLUSTER).mkdir(parents=True)
        (tmp_path / CLUSTER / "management.token").touch()
    profile = (rendered / "etc/profile.d/consul-docker-host.sh").read_text()
    profile = profile.replace("-e /usr/", f"-e {rendered}/usr/").replace("-r /etc/", f"-r {tmp_path}/etc/")
    script = f"set -eu\n{profile}\nprintenv CONSUL_HTTP_TOKEN_FILE || :"
    assert subprocess.check_output(["/bin/sh", "-c", script], env=variables, text=True).strip() == file
