"""Ask a host by one command for all facts that a comparison needs: a fleet's comparison takes as long as its questions.

While steps are only compared, a host's answers are kept, because an operation is evaluated several times. As soon as
steps run, they change the host, and each fact is asked for when it is needed.
"""

import secrets
import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from pyinfra.api.exceptions import DeployError
from pyinfra.api.facts import FactBase
from pyinfra.context import host

from pyinfra_deploy.remote.script import one_line

KEPT = "consul_docker_host_answers"
_WAITING = "consul_docker_host_questions"
Question = tuple[type[FactBase[Any]], Mapping[str, Any]]


class UnknownAnswerError(DeployError):
    """The state of a host is unknown."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"the state of the host is unknown: {reason}")


class ForeignOutputError(UnknownAnswerError):
    """A host has printed what none of our commands prints; pyinfra's own connector lets a greeting through."""

    def __init__(self, text: str) -> None:
        remedy = "let start-up files such as .bashrc print only in interactive shells"
        super().__init__(f'it has printed "{one_line(text)}" before its answer; {remedy}')


class SeveralOutputs(FactBase[list[list[str]]]):
    """The output of several commands, as lines."""

    def command(self, commands: tuple[str, ...]) -> str:
        """Run the commands until one fails, with a line around their outputs that no host can foresee."""
        self.mark = f"-- {secrets.token_hex(16)} --"
        between = shlex.join(["printf", r"\n%s\n", self.mark])
        return "\n".join(["set -e", between, *(line for command in commands for line in (command, between))])

    def process(self, output: list[str]) -> list[list[str]]:
        """Return the lines of each command; an output may lack the line break at its end."""
        texts = "\n".join([*output, ""]).split(f"\n{self.mark}\n")
        if len(texts) > 1 and texts[0]:
            raise ForeignOutputError(texts[0])
        return [text.removesuffix("\n").split("\n") if text else [] for text in texts[1:-1]]

    default = list


class _Unlogged(list[str]):
    """The standard input of a fact, which pyinfra would write to its log like any argument."""

    def __repr__(self) -> str:
        return "(hidden)"


def ask_with_next(questions: Sequence[Question]) -> None:
    """Add these facts to those that the host is next asked for at once, so that they cost no round trip."""
    host.connector_data.setdefault(_WAITING, []).extend(questions)


def ask_at_once(questions: Sequence[Question]) -> None:
    """Ask the host for these facts, unless steps run already; ``known`` returns the answers."""
    if host.state.is_executing:
        return
    kept = host.connector_data.setdefault(KEPT, {})
    wanted = {key_of(*each): each for each in (*questions, *host.connector_data.pop(_WAITING, ()))}
    questions = [each for key, each in wanted.items() if key not in kept]
    if not questions:
        return
    commands = tuple(str(fact().command(**arguments)) for fact, arguments in questions)
    outputs = host.get_fact(SeveralOutputs, commands=commands)
    # After a lost connection there are no outputs, and whoever needs a fact asks again and learns of it.
    if len(outputs) == len(questions):
        kept.update(answers(questions, outputs))


def answers(questions: Sequence[Question], outputs: Sequence[list[str]]) -> Iterator[tuple[str, Any]]:
    """Yield each question's key and its fact, as pyinfra derives it from the output."""
    for (fact, arguments), output in zip(questions, outputs, strict=True):
        yield key_of(fact, arguments), fact().process(output) if output else fact().default()


def known(fact: type[FactBase[Any]], **arguments: Any) -> Any:
    """Return a fact; while steps are only compared, the host is asked once."""
    key = key_of(fact, arguments)
    if "_stdin" in arguments:
        arguments["_stdin"] = _Unlogged([arguments["_stdin"]])
    if host.state.is_executing:
        return host.get_fact(fact, **arguments)
    kept: dict[str, Any] = host.connector_data.setdefault(KEPT, {})
    if key not in kept:
        kept[key] = host.get_fact(fact, **arguments)
    return kept[key]


def key_of(fact: type[FactBase[Any]], arguments: Mapping[str, Any]) -> str:
    """Return the text under which an answer is kept."""
    return f"{fact.__name__} {sorted(arguments.items())}"
