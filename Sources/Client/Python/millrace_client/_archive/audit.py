"""Checks that a key's lines add up, and end at its rows in the export and at its balance. It does no I/O."""

import bisect
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from .columns import Columns, Export
from .figures import FINAL, Figures
from .scratch import Entry
from .text import NANOSECONDS, plan_text

SECOND = 1
"""A window's start is rounded up by less than this."""
SWITCHES = ("started", "stopped", "period")
"""The breaks at which a rule's journal has changed. They explain a jump only if no other break does."""


class Break(NamedTuple):
    """A place in the journal across which sums need not add up."""

    position: int
    at: float | None
    """Windows that began later are not affected. None if that is not known."""
    reason: str
    """That of a break line, or "gap", "erasure" or "undone-erasure"."""


NEW_LIMITS = Break(0, None, "limits")
"""A change of a rule has no line. It shows in the open rows of the export at once, and in a key's next line."""


class Finding(NamedTuple):
    window: float | None
    """None for the balance."""
    text: str
    excuse: Break | None


@dataclass(frozen=True, slots=True)
class Scope:
    """What is known about a rule's lines."""

    breaks: Sequence[Break]
    settled: int
    """The last position before the export began. A row may show the usage at any position from here on."""
    lines_since: float | None
    """Earlier lines are not read."""


@dataclass(slots=True)
class _Window:
    used: int = 0
    from_credits: int | None = 0
    """None if lines that it needs are missing, since no line has the total."""
    by_plan: dict[str, int] | None = field(default_factory=dict)
    """The usage of the plans that have any. None if lines are missing, or do not name their plan."""
    columns: Columns | None = field(default_factory=Columns)
    """None if lines are missing, or lack their overage."""
    first: int = 0
    position: int = 0
    """Those of its first and its last line."""
    is_exported: bool = False
    """It is certain to end late enough for the export."""
    had_exported_value: bool = False
    had_exported_credits: bool = False
    had_exported_plans: bool = False
    had_exported_columns: bool = False
    twin: Break | None = None
    """Two windows have this start."""


class Audit:
    """Takes one key's figures from the cluster, and then its lines in their order."""

    def __init__(self, scope: Scope, figures: Figures | None, key: str) -> None:
        """There are no `figures` if the rule has no journal now."""
        self.first: int | None = None
        """The position of its first line."""
        self._scope = scope
        self._rows_since = None if figures is None else figures.since
        self._rows_show_credits = figures is not None and figures.shows_credits and key not in figures.exceptions
        self._plans = frozenset[str]() if figures is None else figures.plans
        self._exported: defaultdict[float, list[Entry]] = defaultdict(list)
        self._ends: list[int] = []
        self._rows: dict[float, int] = {}
        self._rows_by_plan: defaultdict[float, dict[str, int]] = defaultdict(dict)
        self._from_credits: Counter[float] = Counter()
        self._windows: dict[float, _Window] = {}
        self._balance = self._listed_balance = 0
        self._had_listed_balance = False
        self._previous: Entry | None = None
        self._last = 0
        self._was_erased = False
        self._twin: Break | None = None
        """A break that concerns the window of the next line."""
        self._twins = 0

    def findings(self, entries: Iterable[Entry]) -> Iterator[Finding]:
        for entry in entries:
            if entry.position == 0 and entry.window is not None:
                self._rows[entry.window] = self._rows.get(entry.window, 0) + entry.used_after
                self._exported[entry.window].append(entry)
                bisect.insort(self._ends, entry.end_ns or 0)
                self._from_credits[entry.window] -= entry.credits
                _add(self._rows_by_plan[entry.window], entry.plan or "", entry.used_after)
            elif entry.position == 0:
                self._listed_balance = entry.credits_after
            elif entry.kind == "erase":
                self._erase(entry)
            elif entry.kind == "break":
                self._twin, self._twins = Break(entry.position, entry.at, "window"), self._twins + 1
            elif entry.window is not None:
                self.first = self.first or entry.position
                yield from self._follow_usage(entry, entry.window)
                yield from self._follow_balance(entry)
                self._previous = entry
        if self._rows_since is not None and not self._was_erased:
            yield from self._compare_rows()
            yield from self._compare_balance()

    def _erase(self, entry: Entry) -> None:
        """An erasure that still waits in the outbox. It may have come after the export, and has blanked some lines."""
        self._windows.clear()
        self._balance, self._last, self._was_erased = 0, entry.position, True

    def _follow_usage(self, entry: Entry, start: float) -> Iterator[Finding]:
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
        self._follow_credits(entry, window, start)
        self._follow_plans(entry, window, start)
        self._follow_columns(entry, window, start)
        window.used, window.first, window.position = entry.used_after, window.first or entry.position, entry.position
        if (since := self._rows_since) is not None:
            window.is_exported |= start >= since or (entry.kind == "call" and entry.at > since)

    def _follow_credits(self, entry: Entry, window: _Window, start: float) -> None:
        before = entry.used_after - entry.tokens
        if before == 0 or before != window.used:
            window.from_credits = None if before else 0
        # Before lines had their overage, one change of several windows had all its credits in its first line.
        previous = self._previous if entry.overage is None else None
        if previous and previous.window not in (None, start) and _is_one_change(previous, entry):
            window.from_credits = self._windows.get(previous.window or 0, window).from_credits = None
        if entry.position > self._scope.settled:
            window.had_exported_credits |= window.from_credits in (None, self._from_credits.get(start, 0))
        if window.from_credits is None or entry.kind == "credits":
            return
        if entry.overage is not None:
            window.from_credits += entry.from_credits
        elif entry.kind == "set":  # Credits have paid for the last tokens, so those go first. The credits stay spent.
            window.from_credits = max(0, window.from_credits + min(0, entry.tokens))
        elif entry.credits > max(0, -entry.tokens):  # A reservation from before a reset returns only its credits.
            window.from_credits = None
        else:
            window.from_credits -= entry.credits

    def _follow_plans(self, entry: Entry, window: _Window, start: float) -> None:
        if entry.used_after - entry.tokens != window.used or (entry.tokens and entry.plan is None):
            window.by_plan = None
        if entry.position > self._scope.settled:
            window.had_exported_plans |= window.by_plan == self._rows_by_plan[start]
        if window.by_plan is not None:
            _add(window.by_plan, entry.plan or "", entry.tokens)

    def _follow_columns(self, entry: Entry, window: _Window, start: float) -> None:
        if entry.used_after - entry.tokens != window.used or entry.overage is None:
            window.columns = None
        if window.columns is None:
            return
        if entry.position > self._scope.settled and not window.had_exported_columns:
            differences = window.columns.differences(self._export(start))
            has_rows = window.by_plan == self._rows_by_plan[start]
            window.had_exported_columns = has_rows and all(one.is_of_rule for one in differences)
        window.columns.add(entry)

    def _export(self, start: float) -> Export:
        rows = self._exported.get(start, [])
        own, ends = [row.end_ns or 0 for row in rows] or [0], self._ends
        # Each row that ends about then may have moved these by a second.
        reach = len(ends) * NANOSECONDS
        close = bisect.bisect_right(ends, max(own) + reach) - bisect.bisect_left(ends, min(own) - reach)
        may_be_open = ends[-1:] == [max(own)] and all(row.kind != FINAL for row in rows)
        return Export(rows, may_be_open, self._plans, slack=close - 1)

    def _follow_balance(self, entry: Entry) -> Iterator[Finding]:
        before = entry.credits_after - entry.credits
        if before != self._balance and (self._last or self._scope.lines_since is None):
            text = f"the line at position {entry.position} begins at {before}, after a balance of {self._balance}"
            yield Finding(None, text, self._excuse(self._last, entry.position, None))
        if entry.position > self._scope.settled:
            self._had_listed_balance |= self._listed_balance in (self._balance, before)
        self._balance, self._last = entry.credits_after, entry.position

    def _compare_balance(self) -> Iterator[Finding]:
        is_known = self._last or self._scope.lines_since is None
        if is_known and self._balance != self._listed_balance and not self._had_listed_balance:
            text = f"the balance is {self._listed_balance}, and the lines end at {self._balance}"
            yield Finding(None, text, self._excuse(min(self._last, self._scope.settled), None, None))

    def _compare_rows(self) -> Iterator[Finding]:
        twin: Break | None = None
        previous: float | None = None
        for start in sorted(self._rows.keys() | self._windows.keys()):
            window, row = self._windows.get(start, _Window()), self._rows.get(start, 0)
            # The export keeps twins apart: each moves the rows that follow closely by a second.
            is_close = previous is not None and start - previous <= self._twins * SECOND
            twin, previous = window.twin or (twin if is_close else None), start
            if window.used != row and not window.had_exported_value and (window.is_exported or start in self._rows):
                text = f"the export has {row}, and the lines end at {window.used}"
                yield Finding(start, text, twin or self._excuse(min(window.position, self._scope.settled), None, start))
            elif row and not twin:
                yield from self._compare_plans(window, start)
                if window.columns is not None and window.position:
                    yield from self._compare_columns(window, window.columns, start)
                elif self._rows_show_credits:
                    yield from self._compare_credits(window, start)

    def _compare_plans(self, window: _Window, start: float) -> Iterator[Finding]:
        if (lines := window.by_plan) is None or window.had_exported_plans:
            return
        rows = self._rows_by_plan[start]
        for plan in sorted(rows.keys() | lines.keys()):
            if (row := rows.get(plan, 0)) != (summed := lines.get(plan, 0)):
                text = f"the export has {row} under {plan_text(plan)}, and the lines have {summed}"
                yield Finding(start, text, self._excuse(window.first, None, start))

    def _compare_columns(self, window: _Window, columns: Columns, start: float) -> Iterator[Finding]:
        if not window.had_exported_columns:
            for text, is_of_rule in columns.differences(self._export(start)):
                yield Finding(start, text, NEW_LIMITS if is_of_rule else self._excuse(window.first, None, start))

    def _compare_credits(self, window: _Window, start: float) -> Iterator[Finding]:
        if window.from_credits not in (None, paid := self._from_credits[start]) and not window.had_exported_credits:
            text = f"the export has {paid} from credits, and the lines have {window.from_credits}"
            yield Finding(start, text, self._excuse(window.first, None, start))

    def _excuse(self, after: int, before: int | None, start: float | None) -> Break | None:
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
            elif self.first is None or self.first > one.position:
                return one
        return found


def _is_one_change(first: Entry, second: Entry) -> bool:
    return (first.at, first.kind, first.id) == (second.at, second.kind, second.id)


def _add(by_plan: dict[str, int], plan: str, tokens: int) -> None:
    if total := by_plan.pop(plan, 0) + tokens:
        by_plan[plan] = total
