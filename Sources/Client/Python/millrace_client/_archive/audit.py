"""Checks that a key's lines add up, and end at its rows in the export. It does no I/O."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import NamedTuple

SECOND = timedelta(seconds=1)
"""A window's start is rounded up by less than this."""
SWITCHES = ("started", "stopped", "period")
"""The breaks at which a rule's journal has changed. They explain a jump only if no other break does."""


class Entry(NamedTuple):
    """The part of a line that the sums need. With the position 0, it is a row of the export."""

    position: int
    at: datetime
    kind: str
    window: datetime | None
    tokens: int
    used_after: int
    credits: int
    credits_after: int


class Break(NamedTuple):
    """A place in the journal across which sums need not add up."""

    position: int
    at: datetime | None
    """Windows that began later are not affected. None if that is not known."""
    reason: str
    """That of a break line, or "gap", "erasure" or "undone-erasure"."""


class Finding(NamedTuple):
    window: datetime | None
    """None for the balance."""
    text: str
    excuse: Break | None


@dataclass(frozen=True, slots=True)
class Scope:
    """What is known about a rule's lines and its export."""

    breaks: Sequence[Break]
    settled: int
    """The last position before the export began. A row may show the usage at any position from here on."""
    lines_since: datetime | None
    """Earlier lines are not read."""
    rows_since: datetime | None
    """The export has all windows that end later. None if the rule has no journal now."""


@dataclass(slots=True)
class _Window:
    used: int = 0
    position: int = 0
    is_exported: bool = False
    """It is certain to end late enough for the export."""
    had_exported_value: bool = False
    twin: Break | None = None
    """Two windows have this start."""


class Audit:
    """Takes one key's rows of the export, and then its lines in their order."""

    def __init__(self, scope: Scope) -> None:
        self._scope = scope
        self._rows: dict[datetime, int] = {}
        self._windows: dict[datetime, _Window] = {}
        self._balance = 0
        self._first: int | None = None
        self._last = 0
        self._was_erased = False
        self._twin: Break | None = None
        """A break that concerns the window of the next line."""
        self._twins = 0

    def findings(self, entries: Iterable[Entry]) -> Iterator[Finding]:
        for entry in entries:
            if entry.position == 0 and entry.window is not None:
                self._rows[entry.window] = self._rows.get(entry.window, 0) + entry.used_after
            elif entry.kind == "erase":
                self._erase(entry)
            elif entry.kind == "break":
                self._twin, self._twins = Break(entry.position, entry.at, "window"), self._twins + 1
            elif entry.window is not None:
                self._first = self._first or entry.position
                yield from self._follow_usage(entry, entry.window)
                yield from self._follow_balance(entry)
        if self._scope.rows_since is not None and not self._was_erased:
            yield from self._compare()

    def _erase(self, entry: Entry) -> None:
        """An erasure that still waits in the outbox. It may have come after the export, and has blanked some lines."""
        self._windows.clear()
        self._balance, self._last, self._was_erased = 0, entry.position, True

    def _follow_usage(self, entry: Entry, start: datetime) -> Iterator[Finding]:
        scope = self._scope
        window = self._windows.setdefault(start, _Window())
        window.twin, self._twin = window.twin or self._twin, None
        before = entry.used_after - entry.tokens
        if entry.position > scope.settled:
            window.had_exported_value |= self._rows.get(start, 0) in (window.used, before)
        is_unread = not window.position and scope.lines_since is not None and start - SECOND < scope.lines_since
        if before != window.used and not is_unread and not window.twin:
            text = f"the line at position {entry.position} begins at {before}, after a usage of {window.used}"
            yield Finding(start, text, self._excuse(window.position, entry.position, start))
        window.used, window.position = entry.used_after, entry.position
        if scope.rows_since is not None:
            window.is_exported |= start >= scope.rows_since or (entry.kind == "call" and entry.at > scope.rows_since)

    def _follow_balance(self, entry: Entry) -> Iterator[Finding]:
        before = entry.credits_after - entry.credits
        if before != self._balance and (self._last or self._scope.lines_since is None):
            text = f"the line at position {entry.position} begins at {before}, after a balance of {self._balance}"
            yield Finding(None, text, self._excuse(self._last, entry.position, None))
        self._balance, self._last = entry.credits_after, entry.position

    def _compare(self) -> Iterator[Finding]:
        twin: Break | None = None
        previous: datetime | None = None
        for start in sorted(self._rows.keys() | self._windows.keys()):
            window, row = self._windows.get(start, _Window()), self._rows.get(start, 0)
            # The export keeps twins apart: each moves the rows that follow closely by a second.
            is_close = previous is not None and start - previous <= self._twins * SECOND
            twin, previous = window.twin or (twin if is_close else None), start
            if window.used != row and not window.had_exported_value and (window.is_exported or start in self._rows):
                text = f"the export has {row}, and the lines end at {window.used}"
                yield Finding(start, text, twin or self._excuse(min(window.position, self._scope.settled), None, start))

    def _excuse(self, after: int, before: int | None, start: datetime | None) -> Break | None:
        """The break between two positions that explains a jump best."""
        found: Break | None = None
        for one in self._scope.breaks:
            is_between = after < one.position and (before is None or one.position < before)
            # A window with an earlier line was there, even if the clock has been set back to before its start.
            began_later = not after and start is not None and one.at is not None and one.at <= start - SECOND
            if not is_between or began_later:
                continue
            # An erased key has no line from before its erasure.
            if one.reason not in ("erasure", "undone-erasure"):
                found = one if found is None or found.reason in SWITCHES else found
            elif self._first is None or self._first > one.position:
                return one
        return found
