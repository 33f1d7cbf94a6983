"""The programs of a token command are found without running it."""

import pytest

from consul_docker_host.core.run import run
from consul_docker_host.core.workspace import ROOT
from consul_docker_host.image.token_command import programs_of


@pytest.mark.parametrize(
    ("command", "programs"),
    [
        ("vault kv get -field=token secret/consul", "vault"),
        ("A='b c' env B=1 timeout 5s /opt/bin/get 2>&1|jq -r '.a | .b'", "/opt/bin/get jq"),
        ("sh -ec 'aws ssm x && tr -d y'", "sh aws tr"),
        ('curl -H "Token: $(cat /x)" u || wget u; T=$(one) && two', "curl cat wget one two"),
        ("if test -e x; then $PROGRAM a; else ./b; fi", "test fi"),
        ("vault 'unclosed", ""),
        ("", ""),
    ],
)
def test_the_first_word_of_each_command_counts(command, programs):
    assert programs_of(command) == tuple(programs.split())


def test_builtins_and_programs_are_there_and_other_files_are_not():
    words = ["cd", "fi", "cat", "/bin/sh", "no-such-program", "/etc/passwd", "/etc"]
    assert run(["sh", str(ROOT / "packaging/images/missing.sh"), *words]).stdout.split() == words[4:]
