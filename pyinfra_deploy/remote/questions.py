"""Run a script on the current host through pyinfra, and return what it prints."""

from pyinfra.api.exceptions import DeployError
from pyinfra.api.facts import FactBase
from pyinfra.context import host

from pyinfra_deploy.remote import script

_ANSWERS = "consul_docker_host_answers"


class UnknownAnswerError(DeployError):
    """The state of a host is unknown."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"the state of the host is unknown: {reason}")


class Output(FactBase[list[str]]):
    """The lines that one of our scripts prints."""

    def command(self, program: str, arguments: tuple[str, ...]) -> str:
        """Run the script."""
        return script.command(program, *arguments)

    def process(self, output: list[str]) -> list[str]:
        """Return the lines."""
        return output

    default = list


class _Unlogged(list[str]):
    """The standard input of a fact, which pyinfra would write to its log like any argument."""

    def __repr__(self) -> str:
        return "(hidden)"


def ask_script(name: str, *arguments: str, stdin: str = "") -> list[str]:
    """Return the lines that a script prints now."""
    lines: list[str] = host.get_fact(Output, program=name, arguments=arguments, _stdin=stdin and _Unlogged([stdin]))
    return lines


def ask_once(name: str, *arguments: str, stdin: str = "") -> list[str]:
    """Return the printable lines of a script. Until steps run and change the host, the first answer is kept."""
    answers: dict[object, list[str]] = {} if host.state.is_executing else host.connector_data.setdefault(_ANSWERS, {})
    if (key := (name, arguments, stdin)) not in answers:
        answers[key] = [script.printable(line) for line in ask_script(name, *arguments, stdin=stdin)]
    return answers[key]
