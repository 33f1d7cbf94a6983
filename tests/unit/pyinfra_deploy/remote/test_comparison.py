"""The facts of a comparison, asked for by one command."""

import pytest

from consul_docker_host.core.run import run
from pyinfra_deploy.facts import HostSettings, InstalledPackage, IsApplied, PlacedFiles
from pyinfra_deploy.remote.comparison import ForeignOutputError, Question, SeveralOutputs, answers

OUTPUTS = [
    ("printf 'a\\nb\\n'", ["a", "b"]),
    ("printf 'a\\nb'", ["a", "b"]),
    ("printf 'a\\n\\n'", ["a", ""]),
    ("printf '\\n'", [""]),
    ("true", []),
    ("printf 'a\\r\\n\\f-- 00 --\\n'", ["a\r", "\x0c-- 00 --"]),
]


def asked(*commands: str) -> list[list[str]]:
    fact = SeveralOutputs()
    output = run(["sh", "-c", fact.command(commands)]).stdout
    # pyinfra gives a fact the lines without their breaks.
    return fact.process(output.removesuffix("\n").split("\n"))


@pytest.mark.parametrize(("command", "lines"), OUTPUTS)
def test_each_output_is_as_if_its_command_had_run_alone(command: str, lines: list[str]) -> None:
    assert asked(command) == [lines]
    assert asked("true", command, "echo z") == [[], lines, ["z"]]


def test_all_outputs_are_told_apart() -> None:
    assert asked(*(command for command, _ in OUTPUTS)) == [lines for _, lines in OUTPUTS]


def test_an_empty_output_gives_the_default_of_its_fact() -> None:
    questions: tuple[Question, ...] = (
        (HostSettings, {}),
        (PlacedFiles, {"paths": ("/a",)}),
        (IsApplied, {"paths": ()}),
    )
    found = dict(answers(questions, [[], ["/a|644 root:root 0"], ["asked"]]))
    assert list(found.values()) == ["", {"/a": "644 root:root 0"}, True]


def test_a_command_that_fails_is_not_taken_for_one_without_output():
    assert run(["sh", "-c", SeveralOutputs().command(("true", "sh -c 'exit 3'", "true"))], check=False).returncode == 3


def test_a_greeting_that_pyinfras_own_connector_lets_through_is_named():
    several = SeveralOutputs()
    output = run(["sh", "-c", several.command(("echo deb",))]).stdout.splitlines()
    for fact, lines in ((several, output), (InstalledPackage(), ["deb", "1.0"])):
        with pytest.raises(ForeignOutputError, match=r'has printed "Welcome" before its answer.*bashrc'):
            fact.process(["Welcome", *lines])
