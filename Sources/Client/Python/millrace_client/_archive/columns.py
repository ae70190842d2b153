"""Compares a window's lines with the further columns of its rows in the export. It does no I/O."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import NamedTuple

from .scratch import Entry
from .text import NANOSECONDS, plan_text, utc


class Export(NamedTuple):
    """A window's rows in the export."""

    rows: list[Entry]
    may_be_open: bool
    """Then its last row shows the rule as it is now, which the key's lines have only from its next change on."""
    plans: frozenset[str]
    """Those that the rule has now."""
    slack: int
    """The seconds by which a row's end may be moved, to keep it apart from the others."""


class Difference(NamedTuple):
    text: str
    is_of_rule: bool
    """A change of the rule explains it."""


@dataclass(slots=True)
class _Row:
    from_credits: int = 0
    overage: int = 0
    limit: int | None = None
    end_ns: int = 0
    is_left: bool = False


class Columns:
    """Takes all lines of one window. They must have their overage."""

    def __init__(self) -> None:
        self._rows: dict[str, _Row] = {}

    def add(self, line: Entry) -> None:
        row = self._rows.setdefault(line.plan or "", _Row())
        row.from_credits += line.from_credits
        row.overage += line.overage or 0
        row.limit = line.limit
        row.end_ns = line.left_ns or line.end_ns or 0
        row.is_left = line.left_ns is not None

    def differences(self, export: Export) -> Iterator[Difference]:
        for shown in export.rows:
            if (row := self._rows.get(plan := shown.plan or "")) is None:
                continue
            under = f" under {plan_text(plan)}" if plan else ""
            # A row that the key had left is its last one again if the rule has lost the later plan.
            follows_rule = export.may_be_open and (not row.is_left or shown is export.rows[-1])
            if shown.from_credits != row.from_credits:
                yield Difference(_text(f"{shown.from_credits} from credits{under}", row.from_credits), False)
            if shown.limit != row.limit:
                yield Difference(_text(f"a limit of {_limit(shown.limit)}{under}", _limit(row.limit)), follows_rule)
            if shown.overage != row.overage:
                is_of_rule = follows_rule and _explains(shown, row)
                yield Difference(_text(f"an overage of {shown.overage}{under}", row.overage), is_of_rule)
            shown_end, end = (-(-time // NANOSECONDS) for time in (shown.end_ns or 0, row.end_ns))
            # The window's last plan needs a second too, even if it has no usage, and so no row.
            if abs(shown_end - end) > export.slack + row.is_left:
                is_of_rule = follows_rule and bool(plan) and plan not in export.plans
                yield Difference(_text(f"the end {utc(shown_end)}{under}", utc(end)), is_of_rule)


def _explains(shown: Entry, row: _Row) -> bool:
    """A higher limit forgives overage, and a lower one takes that back, by no more than the limit has changed."""
    if shown.limit is None or row.limit is None:
        return shown.limit != row.limit
    rise = shown.limit - row.limit
    return min(0, rise) <= row.overage - (shown.overage or 0) <= max(0, rise)


def _text(exported: str, of_lines: object) -> str:
    return f"the export has {exported}, and the lines have {of_lines}"


def _limit(tokens: int | None) -> str:
    return "none" if tokens is None else str(tokens)
