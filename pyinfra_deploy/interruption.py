"""Let Ctrl-C reach the deploy itself, so that it returns its lock.

Python raises KeyboardInterrupt in whatever runs at that moment. With gevent that may be one of paramiko's threads,
which ends without a word, and then the deploy waits for its connection forever.
"""

import contextlib
import os
import signal
import time
from collections.abc import Iterator

import gevent

# The terminal and the process that started this one may both send the signal.
SAME_SECONDS = 1.0
_questions: list[str] = []


def end_in_order() -> None:
    """Raise KeyboardInterrupt in the greenlet that calls this at each SIGINT; one that follows at once is the same."""
    caller = gevent.getcurrent()
    last = -SAME_SECONDS

    def interrupt(_number: int, _frame: object) -> None:
        nonlocal last
        now = time.monotonic()
        if now - last < SAME_SECONDS:
            return
        last = now
        if _questions or gevent.getcurrent() is caller:
            raise KeyboardInterrupt
        gevent.kill(caller, KeyboardInterrupt)

    signal.signal(signal.SIGINT, interrupt)


def end_with_parent() -> None:
    """Interrupt the deploy when the command that has started it is gone, as it is after `kill -9`."""
    parent = os.getppid()

    def watch() -> None:
        while os.getppid() == parent:
            gevent.sleep(SAME_SECONDS)
        signal.raise_signal(signal.SIGINT)

    gevent.spawn(watch)


@contextlib.contextmanager
def question(text: str) -> Iterator[str]:
    """Yield the text of a question to the operator, whose Ctrl-C ends the question first: nothing else runs then."""
    _questions.append(text)
    try:
        yield text
    finally:
        _questions.remove(text)
