"""Splits work into transactions that are short enough for the database."""

import math
import time
from collections.abc import Callable, Iterator

import psycopg

from .database import T


class Stride:
    """How much one transaction of some kind takes on: all at first, and less once the database has ended one.

    It asks for no setting, since a pooler and a standby have time limits of their own.
    """

    def __init__(self, most: int = 2**62) -> None:
        self._size = self._most = most
        self._limit = math.inf
        """The seconds after which the database has last ended a statement."""

    @property
    def has_met_limit(self) -> bool:
        return self._limit < math.inf

    def walk(self, after: int, through: int, step: Callable[[int, int], T]) -> Iterator[T]:
        """Calls `step(after, through)` for parts of that range, in order. A step must roll back when it fails."""
        while after < through:
            size, began = min(self._size, through - after), time.monotonic()
            try:
                result = step(after, after + size)
            except psycopg.OperationalError as error:
                self._size, self._limit = max(1, size // 4), time.monotonic() - began
                # A pooler or transaction_timeout ends the connection instead. Then the caller comes again.
                if size == 1 or not isinstance(error, psycopg.errors.QueryCanceled):
                    raise
                continue
            if size == self._size:
                is_quick = time.monotonic() - began < self._limit / 4
                self._size = min(self._most, size + (size if is_quick else size // 32 + 1))
            after += size
            yield result
