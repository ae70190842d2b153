"""Works out which changes of a key's plan and terms restores have lost. It does no I/O."""

import json
import math
from collections.abc import Iterable
from typing import Any, NamedTuple

from .scratch import Entry
from .text import seconds

TERMS_KINDS = ("terms", "planEnd")
"""The lines that have terms."""
_PLANNED_END = ("until", "then", "thenNewWindow")


class _Term(NamedTuple):
    value: Any
    is_lost: bool


def lost_terms(lines: Iterable[Entry]) -> dict[str, Any]:
    """The fields whose latest change is a lost one. So a change after the restore stays."""
    terms: dict[str, _Term] = {}
    for line in lines:
        # The restored cluster has the backup's planned end, which a lost change may have cancelled.
        if line.kind == "planEnd" and line.lost_at is None:
            continue
        change = json.loads(line.detail or "{}")
        if names_plan(line):
            terms = {name: term for name, term in terms.items() if name not in _PLANNED_END}
        terms |= {name: _Term(value, line.lost_at is not None) for name, value in change.items()}
    # A plan alone would cancel its end, and an own quota.
    with_plan = (*_PLANNED_END, "quota") if "plan" in terms and terms["plan"].is_lost else ()
    return {name: term.value for name, term in terms.items() if term.is_lost or name in with_plan}


def names_plan(line: Entry) -> bool:
    """Whether it replaces the key's planned end."""
    return not {"plan", "until"}.isdisjoint(json.loads(line.detail or "{}"))


def has_ended(now: float, terms: dict[str, Any]) -> bool:
    """Whether the plan of these terms has reached its planned end."""
    return bool(terms.get("until")) and seconds(terms["until"]) <= now


def change_at(now: float, terms: dict[str, Any]) -> dict[str, Any]:
    """The body that gives a key these terms now. A plan or a block may have ended meanwhile."""
    change = dict(terms)
    if has_ended(now, terms):
        change = {name: value for name, value in terms.items() if name not in _PLANNED_END}
        change["plan"] = terms.get("then")
        if change["plan"] is None or change["plan"] != terms.get("plan"):
            change["quota"] = None
        if terms.get("thenNewWindow"):
            change["newWindow"] = True
    if "blockedUntil" in change:
        left = seconds(end) - now if (end := change.pop("blockedUntil")) else 0
        change["blockFor"] = f"{math.ceil(left)}s" if left > 0 else None
    return change
