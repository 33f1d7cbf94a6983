"""Errors for an answer that is missing or cannot be understood: nothing may be changed on such a host."""

from pyinfra.api.exceptions import DeployError

from pyinfra_deploy.remote.script import one_line


class UnknownAnswerError(DeployError):
    """The state of a host is unknown."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"the state of the host is unknown: {reason}")


class ForeignOutputError(UnknownAnswerError):
    """A host has printed what none of our commands prints; pyinfra's own connector lets a greeting through."""

    def __init__(self, text: str) -> None:
        remedy = "let start-up files such as .bashrc print only in interactive shells"
        super().__init__(f'it has printed "{one_line(text)}" before its answer; {remedy}')
