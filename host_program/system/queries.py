"""Ask `ip` and systemd about the host. A failed question has no output, which does not mean that there is nothing.

So a failure is noted here, and `if_answered` makes no change that was planned on it. Reports go on with what they have.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from host_program.system.changes import Change
from host_program.system.output import Failure, shorten
from host_program.system.process import NOT_FOUND, TIMED_OUT, Done, run

SUBJECT = "host"
# What systemctl says in a container or an image under construction, where no unit runs.
NOT_BOOTED = "has not been booted with systemd"
# What all errors of systemctl have in common if it cannot reach systemd.
NO_CONNECTION = "connect"
# By program, why it has not answered.
_unanswered: dict[str, str] = {}


def ask(*argv: str, seconds: float = 5.0, may_refuse: bool = False) -> Done:
    """Run a program that describes the host. With ``may_refuse``, an error is its way to say that there is nothing."""
    done = run(*argv, seconds=seconds)
    has_ended = done.code >= 0 and done.code != TIMED_OUT
    is_refusal = may_refuse and NO_CONNECTION not in done.err.lower()
    is_answer = done.code in {0, NOT_FOUND} or is_refusal or bool(done.out.strip()) or NOT_BOOTED in done.err
    if not (has_ended and is_answer):
        _unanswered[argv[0]] = shorten(done.err.strip()) or f"exit code {done.code}"
    return done


def forget() -> None:
    """Forget the failures so far, because nothing rests on them."""
    _unanswered.clear()


def if_answered(planned: Iterable[Change]) -> Iterator[Change]:
    """Yield the changes. After a failed question, yield one that fails with the reason, in place of all others."""
    for change in planned:
        if _unanswered:
            break
        yield change
        # A change deals with the questions that it asks itself.
        forget()
    if _unanswered:
        program, reason = _unanswered.popitem()
        forget()
        yield _stop(f"{program} gives no answer ({reason})")


def _stop(reason: str) -> Change:
    def fail() -> None:
        raise Failure(f"{reason}, so nothing more is changed; try again when it does")

    return Change(SUBJECT, f"stop, because {reason}", fail)
