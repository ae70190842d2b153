"""Works out the dates and limits that a key's rows had when the cluster was lost. It does no I/O.

The cluster adds a lost line's tokens and overage to its row. The row's dates and limit cannot be added, so each
correction names them as they were last.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from .scratch import Entry
from .terms import TERMS_KINDS, names_plan
from .text import NANOSECONDS, counted, plan_text, utc

SHAPE = "lost-row"
"""The id of the lines that give a row only its dates and its limit back."""
SHAPING_KINDS = ("window", "limit")
"""Lines that belong to no job. The overage that they change follows from the limit."""

Place = tuple[float, str]
"""A row's window and plan."""


class Shape(NamedTuple):
    """Times are in nanoseconds since 1970."""

    start: int
    end: int
    left_at: int | None
    limit: int | None
    is_new_window: bool = False
    """A request or a planned end has begun the window."""


class Mismatch(NamedTuple):
    window: float
    text: str


class Shapes:
    """Takes all lines of one key, in their order."""

    def __init__(self, lines: list[Entry]) -> None:
        first = next((line.position for line in lines if line.lost_at is not None), 0)
        self._since = [line for line in lines if line.position >= first]
        self._times_of_repairs = {line.at for line in self._since if line.kind == "replay"}
        rows = [line for line in self._since if line.start_ns is not None]
        self._lost = [line for line in rows if line.lost_at is not None]
        self._present = [line for line in rows if line.lost_at is None]
        self._original = [line for line in self._lost if not self._is_repair(line)]
        self._as_lost = _latest(self._original)
        self._as_present = _latest(self._present)
        self._repaired = {_place(line) for line in self._present if line.kind == "replay" and line.tokens > 0}
        self._cuts = list(self._later_cuts())

    def of(self, place: Place) -> Shape | None:
        """The shape that a correction of this row must name. None if only lines of earlier releases know the row."""
        if place in self._repaired or (shape := self._as_lost.get(place)) is None:
            return self._as_present.get(place)
        return shape._replace(end=min([shape.end, *(cut for cut in self._cuts if cut > shape.start)]))

    def present(self, place: Place) -> Shape | None:
        return self._as_present.get(place)

    def owed(self) -> list[tuple[Place, float]]:
        """The rows whose shape has changed without tokens, and that the cluster has yet to get, with the times."""
        changed = {_place(line): line.at for line in self._original if line.kind in SHAPING_KINDS}
        last = max((line.position for line in self._since if line.lost_at is not None), default=0)
        sent = sum(line.kind == "replay" and line.id == SHAPE and line.position > last for line in self._present)
        return list(changed.items())[sent:]

    def lacking_overage(self) -> Iterator[tuple[Place, int]]:
        """For the rows that have the tokens, credits and limit of before, but other overage.

        That is left of the overage that a limit has forgiven or taken back, if the key has since left the plan.
        A window whose overage has changed since the restore cannot be compared.
        """
        present = _totals(self._present)
        runs: defaultdict[float | None, list[Entry]] = defaultdict(list)
        for line in self._lost:
            runs[line.lost_at].append(line)
        # A second backup may be from before the first restore, or from after its repair.
        first, *others = [*runs.values()] or [[]]
        versions = [(_totals(lines), _latest(lines)) for lines in (first, self._lost, *others)]
        changed = {line.window for line in self._present if line.overage and not self._is_repair(line)}
        for window in dict.fromkeys(window for window, _ in self._as_lost if window not in changed):
            now = present[window]
            for totals, shapes in versions:
                limits = {plan: shape.limit for (own, plan), shape in shapes.items() if own == window}
                # A plan that has had only a grant has no row, and so no limit to get back.
                used = (plan for plan in limits if totals[window].tokens[plan] or totals[window].overage[plan])
                has_limits = all(self._has_limit((window, plan), limits[plan]) for plan in used)
                if limits and has_limits and totals[window].paid() == now.paid():
                    lacking = ((plan, totals[window].overage[plan] - now.overage[plan]) for plan in limits)
                    yield from (((window, plan), tokens) for plan, tokens in lacking if tokens)
                    break

    def mismatches(self) -> Iterator[Mismatch]:
        """The dates and limits that differ after the repair, although nothing else has happened to the key since."""
        if any(line.lost_at is None and not self._is_repair(line) for line in self._since):
            return
        for place, lost in self._as_lost.items():
            if place not in self._repaired:
                continue
            present, row = self._as_present[place], row_text(place[1])
            if present.limit != lost.limit:
                text = f"{row} has {_limit_text(present.limit)}, and had {_limit_text(lost.limit)}"
                yield Mismatch(place[0], f"{text}: apply the rule as it was")
            if (end := present.left_at or present.end) != (former := lost.left_at or lost.end):
                text = f"{row} ends at {utc(end / NANOSECONDS)}, and has ended at {utc(former / NANOSECONDS)}"
                yield Mismatch(place[0], text)

    def _has_limit(self, place: Place, limit: int | None) -> bool:
        return place not in self._as_present or self._as_present[place].limit == limit

    def _is_repair(self, line: Entry) -> bool:
        is_beside_one = line.kind in SHAPING_KINDS and line.at in self._times_of_repairs
        return line.kind == "replay" or is_beside_one or (line.id or "").startswith("lost-")

    def _later_cuts(self) -> Iterator[int]:
        """The times at which windows have begun or ended since the restore, and must stay so.

        The restored cluster also keeps the backup's planned end, although a lost change may have cancelled that.
        """
        cancelled: set[float] = set()
        is_outdated = False
        for line in self._since:
            if line.kind in TERMS_KINDS and line.lost_at is not None:
                is_outdated |= names_plan(line)
            elif line.kind == "planEnd" and is_outdated:
                cancelled.add(line.at)
            elif line.kind == "terms":
                is_outdated &= not names_plan(line)
        for line in self._present:
            if line.kind == "window" and not self._is_repair(line) and line.at not in cancelled:
                yield (line.end_ns if line.used_after else line.start_ns) or 0


class _Totals(NamedTuple):
    """By plan."""

    tokens: Counter[str]
    from_credits: Counter[str]
    overage: Counter[str]

    def paid(self) -> tuple[Counter[str], Counter[str]]:
        return self.tokens, self.from_credits


def _totals(lines: Iterable[Entry]) -> defaultdict[float, _Totals]:
    windows: defaultdict[float, _Totals] = defaultdict(lambda: _Totals(Counter(), Counter(), Counter()))
    for line in lines:
        window, plan = _place(line)
        windows[window].tokens[plan] += line.tokens
        windows[window].from_credits[plan] += line.from_credits
        windows[window].overage[plan] += line.overage or 0
    return windows


def _latest(lines: Iterable[Entry]) -> dict[Place, Shape]:
    """The shape of each row after these lines. A row without usage has no line when it changes."""
    shapes: defaultdict[float, dict[str, Shape]] = defaultdict(dict)
    begun: set[float] = set()
    for line in lines:
        window, plan = _place(line)
        shape = Shape(line.start_ns or 0, line.end_ns or 0, line.left_ns, line.limit)
        at = max(shape.start, round(line.at * NANOSECONDS))
        if line.kind == "window" and not line.used_after and at - shape.start < NANOSECONDS // 1000:
            begun.add(window)
        for name, other in shapes[window].items():
            left_at = at if other.left_at is None and shape.left_at is None else other.left_at
            shapes[window][name] = other._replace(end=shape.end, left_at=left_at)
        shapes[window][plan] = shape
    return {
        (window, plan): shape._replace(is_new_window=window in begun)
        for window, rows in shapes.items()
        for plan, shape in rows.items()
    }


def _place(line: Entry) -> Place:
    return line.window or 0, line.plan or ""


def row_text(plan: str) -> str:
    return f"the row of {plan_text(plan)}" if plan else "the row"


def _limit_text(limit: int | None) -> str:
    return "no limit" if limit is None else f"a limit of {counted(limit, 'token')}"
