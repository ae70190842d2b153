"""A temporary file in which lines and the cluster's figures are sorted by key.

A standby can have no temporary table, and it ends long statements. So PostgreSQL only hands out rows by their position.
"""

import itertools
import sqlite3
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

from .text import NANOSECONDS


class Entry(NamedTuple):
    """The part of a line that the sums need. Times are in seconds since 1970.

    With the position 0, it has the cluster's figures, as one line would that led there from nothing: those of a row in
    the export, or without a window the key's balance.
    """

    position: int
    at: float
    kind: str
    window: float | None
    tokens: int
    used_after: int
    credits: int
    credits_after: int
    id: str | None
    lost_at: float | None
    plan: str | None
    """It is empty for the rule's own limits, and None if the line does not say."""
    detail: str | None = None
    """A line's terms as JSON, or an erasure's fingerprint, or else a lost line's labels as JSON."""
    overage: int | None = None
    """The change of the row's overage. Lines of release 0.6.0 and before lack it, and the fields below."""
    from_credits: int = 0
    granted: int = 0
    forgiven: int = 0
    limit: int | None = None
    start_ns: int | None = None
    end_ns: int | None = None
    """The window's exact dates. For a row of the export, `end_ns` is the row's own."""
    left_ns: int | None = None


Row = tuple[Any, ...]
"""The rule, the key, the fields of an `Entry`, the number, the reason, whether it is erased, and whether changed."""

_ENTRY = ", ".join(f'"{name}"' for name in Entry._fields)


class Scratch:
    def __init__(self) -> None:
        self._file = sqlite3.connect("")  # It has no name, and goes with the process.
        self._file.execute(f"CREATE TABLE lines (rule, key, {_ENTRY}, number, reason, erased, is_changed)")

    def add(self, rows: Iterable[Row]) -> None:
        self._file.executemany(f"INSERT INTO lines VALUES ({', '.join((len(Entry._fields) + 6) * '?')})", rows)

    def run(self, query: str, *values: object) -> sqlite3.Cursor:
        return self._file.execute(query, values)

    def by_key(self, condition: str, *values: object) -> Iterator[tuple[str, str, Iterator[Entry]]]:
        """Each rule and key, with its entries by position."""
        query = f"""
            SELECT rule, key, {_ENTRY} FROM lines
            WHERE key IS NOT NULL AND ({condition}) ORDER BY rule, key, position"""
        for (rule, key), rows in itertools.groupby(self.run(query, *values), lambda row: row[:2]):
            yield rule, key, _named(Entry._make(row[2:]) for row in rows)


def _named(entries: Iterable[Entry]) -> Iterator[Entry]:
    """Gives each of a key's windows a `window` of its own: its start, rounded up as in lines that have no exact one.

    Further windows that begin in the same second are a microsecond apart.
    """
    names: dict[int, float] = {}
    taken: Counter[int] = Counter()
    for entry in entries:
        if (start := entry.start_ns) is not None and start not in names:
            second = -(-start // NANOSECONDS)
            names[start] = second + taken[second] / 1_000_000
            taken[second] += 1
        yield entry if start is None or names[start] == entry.window else entry._replace(window=names[start])
