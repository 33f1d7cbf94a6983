"""A host's command is printed so that the inventory's user can run it."""

import pytest

from pyinfra_deploy.outcome import root_shell_lines
from pyinfra_deploy.ssh.advice import as_root_on


@pytest.mark.parametrize(
    ("data", "login"),
    [
        ({}, "ssh web"),
        ({"ssh_user": "root", "ssh_hostname": "10.0.0.2"}, "ssh root@10.0.0.2"),
        ({"ssh_user": "deploy", "_sudo": True, "ssh_port": 2222}, "ssh -t -p 2222 deploy@web sudo"),
        (
            {"ssh_config_file": "my config", "ssh_password": "never shown"},
            "ssh -F 'my config' -o PasswordAuthentication=yes web",
        ),
    ],
)
def test_the_login_is_that_of_the_deploy(data, login):
    assert as_root_on("web", data) == login


def test_only_a_user_with_sudo_is_told_how_to_become_root():
    assert root_shell_lines(["ssh root@web"]) == []
    assert root_shell_lines(["ssh -t deploy@web sudo"])[0].endswith("run: ssh -t deploy@web sudo -s")
