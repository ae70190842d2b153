"""The requests that repair one key.

Their idempotency keys follow from the key's lines. So two programs that have read the same lines send the same keys,
and the cluster takes only one request. That also holds for a request that is still under way when its program dies.
"""

from collections.abc import Iterator
from typing import Any
from urllib.parse import quote

from .._encoding import present, target
from .._errors import InvalidCall
from .._exchange import Call
from .erasures import Erasure
from .losses import DOUBLE_QUOTA, Correction, Grant, Loss
from .source import Source
from .terms import change_at
from .text import raw, seconds, utc

_MOST_LINES = 200
"""In one request."""


def erase(source: Source, erasure: Erasure) -> bool:
    """Like the others, it returns whether it has sent a change."""
    path = _path(erasure.rule, erasure.key)
    return _send(source, [Call("DELETE", path, ("deleted",), None, f"lost-erasure-{erasure.position}")])


def repair(source: Source, rule: str, key: str, loss: Loss) -> bool:
    """Credits come before they go, since a balance cannot fall below 0."""
    calls = [_grant(rule, key, grant) for grant in loss.grants if grant.credits > 0]
    if loss.terms:
        has_times = loss.terms.get("until") or loss.terms.get("blockedUntil")
        change = change_at(source.now() if has_times else 0, loss.terms)
        calls.append(Call("PUT", _path(rule, key), ("limits", "changed"), change, f"lost-terms-{loss.position}"))
    calls += _replays(rule, key, loss, loss.corrections)
    return _send(source, calls + [_grant(rule, key, grant) for grant in loss.grants if grant.credits < 0])


def pay_double_quota(source: Source, rule: str, key: str, period: str, loss: Loss) -> bool:
    """Lets credits pay for the overage that the corrections have caused, as they would have without the restore."""
    path = _path(rule, key, "usage", per=period, since=utc(min(loss.double_quota)), partial="true")
    due, corrections = dict(loss.double_quota), []
    for row in source.ask(Call("GET", path, ("usage",)))["usage"]:
        if credits := min(row["overage"], due.get(window := seconds(row["start"]), 0)):
            due[window] -= credits
            corrections.append(Correction(DOUBLE_QUOTA, window, row["plan"] or "", window, 0, -credits, {}))
    return _send(source, list(_replays(rule, key, loss, corrections)))


def _send(source: Source, calls: list[Call]) -> bool:
    try:
        for call in calls:
            source.ask(call)
    except InvalidCall as error:
        # Another program has changed the key since its lines were read, so the next round reads them again.
        if error.code != "idempotency-key-reused":
            raise
    return bool(calls)


def _replays(rule: str, key: str, loss: Loss, corrections: list[Correction]) -> Iterator[Call]:
    for done in range(0, len(corrections), _MOST_LINES):
        body = {"rule": rule, "key": key, "lines": list(map(_line, corrections[done : done + _MOST_LINES]))}
        own_id = f"lost-usage-{loss.position}-{loss.replays + done}"
        yield Call("POST", target("journal", "replay"), ("replayed",), body, own_id)


def _grant(rule: str, key: str, grant: Grant) -> Call:
    body = {"tokens": grant.credits, "lasting": True}
    return Call("POST", _path(rule, key, "grant"), ("limits", "changed"), body, grant.id)


def _line(correction: Correction) -> dict[str, Any]:
    job, window, plan, at, tokens, credits, labels = correction
    times = {"window": utc(window), "at": utc(max(window, at))}
    line = present(**times, tokens=tokens, credits=credits, id=job, labels=labels or None)
    return line if plan is None else line | {"plan": plan or None}


def _path(rule: str, key: str, *action: str, **query: str) -> str:
    return f"{target('key', *action, rule=rule, **query)}&key={quote(raw(key), safe='')}"
