"""Run functions that wait for different programs in parallel. An exit waits for them, so each needs a timeout."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from typing import TypeVar

T = TypeVar("T")


def start_thread(function: Callable[[], T]) -> Future[T]:
    """Start a function at once, in a thread that ends with it."""
    pool = ThreadPoolExecutor(1)
    future = pool.submit(function)
    pool.shutdown(wait=False)
    return future


def for_each(function: Callable[[T], object], items: Iterable[T], *, at_once: int, seconds: float) -> None:
    """Call a function that does not raise for each item, some ``at_once``; begin none after ``seconds``."""
    pool = ThreadPoolExecutor(at_once)
    wait([pool.submit(function, item) for item in items], timeout=seconds)
    pool.shutdown(wait=False, cancel_futures=True)
