"""Tells an operator that a long run goes on."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from .database import log

SECONDS = 10


@contextmanager
def ticking(state: Callable[[], str]) -> Iterator[None]:
    """Logs the state now and then, from a thread of its own, since a single step can take minutes."""
    began, ended = time.monotonic(), threading.Event()

    def tick() -> None:
        while not ended.wait(SECONDS):
            log.info("after %d s: %s", time.monotonic() - began, state())

    thread = threading.Thread(target=tick, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
