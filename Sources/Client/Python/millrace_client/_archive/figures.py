"""Reads what the cluster says about a rule's keys: their rows in the export, and their balances."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from .scratch import Entry, Row, Scratch
from .source import Source
from .text import nanoseconds, seconds, stored, utc

FINAL = "final"
"""The kind of the entry for a final row."""
_DAY = 86_400
_UNITS = {"ms": 0.001, "s": 1, "m": 60, "h": 3600, "d": _DAY, "w": 7 * _DAY, "y": 365 * _DAY}
_CALENDAR = {"second": "1s", "minute": "1m", "hour": "1h", "day": "1d", "week": "1w", "month": "30d", "year": "1y"}


@dataclass(frozen=True, slots=True)
class Figures:
    """What is known about the entries that the scratch file has got."""

    rows: int
    since: float
    """The export has all windows that end later."""
    shows_credits: bool
    """Whatever a key's plan, the credits that it spends are in the rows of the journal's period."""
    exceptions: frozenset[str]
    """Keys with quotas of their own, for which that may not hold."""
    plans: frozenset[str]


def load_figures(source: Source, scratch: Scratch, rule: dict[str, Any], since: float) -> Figures:
    name, period, rows = rule["name"], rule["journal"], 0
    for page in source.pages(name, "usage", per=period, since=utc(since), partial="true"):
        if "missingUntil" in page:
            since = max(since, seconds(page["missingUntil"]))
        scratch.add(_row(name, row["key"], _usage(row)) for row in page["usage"])
        rows += len(page["usage"])
    quotas = list(_periods_of_plans(rule))
    has_one_period = all(other == period for periods in quotas for other in periods)
    exceptions: set[str] = set()
    for page in source.pages(name, "keys"):
        scratch.add(_row(name, key["key"], _balance(key["credits"])) for key in page["keys"] if key.get("credits"))
        exceptions.update(stored(key["key"]) for key in page["keys"] if "quota" in key and not has_one_period)
    shows_credits = all(_is_longest(period, periods) for periods in quotas)
    return Figures(rows, since, shows_credits, frozenset(exceptions), frozenset(rule.get("plans", ())))


def _usage(row: dict[str, Any]) -> Entry:
    kind, used, paid = FINAL if row["final"] else "", row["used"], row["fromCredits"]
    return Entry(
        *(0, 0, kind, seconds(row["start"]), used, used, -paid, -paid, None, None, row["plan"] or ""),
        overage=row.get("overage", 0),
        from_credits=paid,
        limit=row["limit"],
        start_ns=start_of(row),
        end_ns=nanoseconds(row["end"]),
    )


def start_of(row: dict[str, Any]) -> int:
    """The exact start of the window of a row in the export, in nanoseconds since 1970."""
    return nanoseconds(row.get("exactStart") or row["start"])


def _balance(credits: int) -> Entry:
    return Entry(0, 0, "", None, 0, 0, credits, credits, None, None, None)


def _row(rule: str, key: str, entry: Entry) -> Row:
    return (rule, stored(key), *entry, 0, None, False, False)


def _periods_of_plans(rule: dict[str, Any]) -> Iterator[list[str]]:
    """Of the quotas that credits can extend."""
    for plan in (rule, *rule.get("plans", {}).values()):
        quotas = plan.get("quota", [])
        if periods := [quota["per"] for quota in quotas if not quota.get("sliding")]:
            yield periods


def _is_longest(period: str, periods: list[str]) -> bool:
    """Credits extend a key's longest quota. A close call, as between a month and `730h`, counts as a no."""
    return period in periods and all(1.1 * _length(other) < _length(period) for other in periods if other != period)


def _length(period: str) -> float:
    parts = re.findall(r"([\d.]+)(ms|[smhdwy])", _CALENDAR.get(period, period))
    return sum(float(count) * _UNITS[unit] for count, unit in parts)
