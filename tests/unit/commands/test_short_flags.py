"""The short flags of version 0.1.0 work beside today's."""

import pytest
from invoke.parser.parser import Parser

import tasks
from consul_docker_host.commands.program import Inv
from consul_docker_host.commands.short_flags import accept_deprecated
from tests.unit.kit import inv


def options_of(line):
    words = line.split()
    (context,) = Parser(contexts=tasks.ns.to_contexts()).parse_argv(words)
    return accept_deprecated(words[0], context.as_kwargs, words)


@pytest.mark.parametrize(
    ("short", "long", "warnings"),
    [
        ("deploy -i f.py -d -l a", "deploy --inventory f.py --dry --limit a", 3),
        ("image -s trixie -e my.toml -w consul=c", "image --suite trixie --settings my.toml --with consul=c", 3),
        ("image -s my.toml", "image --settings my.toml", 0),
        ("consul -h key -v1.2.3", "consul --hashicorp-key key --version 1.2.3", 2),
        ("test.install -s upgrade", "test.install --story upgrade", 1),
    ],
)
def test_a_short_flag_means_its_long_one(capsys, short, long, warnings):
    assert options_of(short) == options_of(long)
    assert capsys.readouterr().err.count(" is deprecated; use --") == warnings


def test_h_without_a_value_is_the_help_which_lists_no_deprecated_flag(capsys):
    Inv(tasks.ns).run(["inv", "consul", "-h"], exit=False)
    assert "\n  --hashicorp-key=" in capsys.readouterr().out


@pytest.mark.slow
def test_a_build_warns_on_standard_error(work):
    done = inv(work, "build.deb", "-b", "nfpm")
    assert (done.returncode, done.stderr) == (0, "warning: build.deb: -b is deprecated; use --backend\n")
    assert "backend: nfpm" in done.stdout
