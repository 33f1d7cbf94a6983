"""The one error that reaches the user."""

import contextlib
import errno
from collections.abc import Iterator

HINTS = {
    errno.ENOSPC: "free some disk space and retry; existing artefacts are unchanged",
    errno.EDQUOT: "free some disk space and retry; existing artefacts are unchanged",
    errno.EACCES: "the directory is not writable: check its owner (was an earlier build run as root?)",
    errno.EPERM: "the directory is not writable: check its owner (was an earlier build run as root?)",
    errno.EROFS: "the file system is read-only: build in a directory that is writable",
    errno.EEXIST: "something is in the way of a directory: move it",
    errno.ENOTDIR: "a file is in the way of a directory: move it",
}


class BuildError(Exception):
    """An error with the wrong value in its message, and the remedy as its hint.

    ``str(error)`` is shown to the user without a traceback: the message, and below it the hint, indented.
    """

    def __init__(self, message: str, *, hint: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint

    def __str__(self) -> str:
        return f"{self.message}\n  {self.hint}" if self.hint else self.message


class ReportedError(BuildError):
    """A failure that another process has explained; a task ends with its exit code, and prints nothing more."""


class ReportedInterrupt(KeyboardInterrupt):
    """An interruption after which the task has said what is left, or has nothing to say."""


class Mistakes:
    """Collects the errors of independent checks, so that all of them are reported at once."""

    def __init__(self) -> None:
        self.errors: list[BuildError] = []

    @contextlib.contextmanager
    def collected(self) -> Iterator[None]:
        """Keep a BuildError of the block for later; only the code after refuse() may use what the block sets."""
        try:
            yield
        except BuildError as error:
            # A copy is kept, because the error's traceback would keep files and connections open.
            self.add(error.message, hint=error.hint)

    def add(self, message: str, *, hint: str = "") -> None:
        """Keep an error for later."""
        self.errors.append(BuildError(message, hint=hint))

    def refuse(self) -> None:
        """Raise one BuildError with every collected error, in order; do nothing if there is none."""
        if len(self.errors) == 1:
            raise self.errors[0]
        if self.errors:
            raise BuildError("\n".join(dict.fromkeys(map(str, self.errors))))


def describe(error: BaseException) -> str:
    """Return the text of an error for the user: a BuildError's own, else the system's reason with the file's name."""
    if isinstance(error, RecursionError):
        return "an input is nested too deeply, or includes itself"
    if not isinstance(error, OSError):
        return str(error) or type(error).__name__
    file = f"{error.filename}: " if error.filename else ""
    hint = HINTS.get(error.errno or 0)
    return f"{file}{error.strerror or error}" + (f"\n  {hint}" if hint else "")


def was_interrupted(error: BaseException | None) -> bool:
    """Return whether an error is an interruption, or was raised while one was handled.

    Python closes files twice where one comes while it starts a program, and raises an OSError for that.
    """
    while error and not isinstance(error, KeyboardInterrupt):
        error = error.__context__
    return error is not None
