"""The requests that repair one key.

Their idempotency keys follow from the key's lines. So two programs that have read the same lines send the same keys,
and the cluster takes only one request. That also holds for a request that is still under way when its program dies.
"""

from collections import Counter
from collections.abc import Iterator
from functools import partial
from typing import Any
from urllib.parse import quote

from .._encoding import present, target
from .._errors import InvalidCall
from .._exchange import Call
from .erasures import Erasure
from .figures import start_of
from .losses import Correction, Grant, Loss
from .source import Source
from .terms import change_at, has_ended
from .text import exact_utc, raw, seconds, utc

_MOST_LINES = 200
_MOST_BYTES = 768 << 10
"""In one request. The cluster counts the key once for each line."""
_BYTES_BESIDE_KEY = 1536
"""The most that a line's figures, plan, id and labels take."""


def erase(source: Source, erasure: Erasure) -> bool:
    """Like the others, it returns whether it has sent a change."""
    path = _path(erasure.rule, erasure.key)
    return _send(source, [Call("DELETE", path, ("deleted",), None, f"lost-erasure-{erasure.position}")])


def repair(source: Source, rule: str, key: str, loss: Loss) -> bool:
    """Credits come before they go, since a balance cannot fall below 0."""
    calls = [_grant(rule, key, grant) for grant in loss.grants if grant.credits > 0]
    if loss.terms:
        has_times = loss.terms.get("until") or loss.terms.get("blockedUntil")
        now = source.now() if has_times else 0
        # A planned end that has passed meanwhile is a change since the restore. The corrections must follow its lines.
        is_late = has_ended(now, loss.terms)
        own_id = f"{'late' if is_late else 'lost'}-terms-{loss.position}"
        calls.append(Call("PUT", _path(rule, key), ("limits", "changed"), change_at(now, loss.terms), own_id))
        if is_late:
            return _send(source, calls)
    calls += _replays(rule, key, loss, loss.corrections)
    return _send(source, calls + [_grant(rule, key, grant) for grant in loss.grants if grant.credits < 0])


def pay_double_quota(source: Source, rule: str, key: str, period: str, loss: Loss) -> bool:
    """Bills the calls that no longer fit into the quota as they would have been without the restore.

    Credits pay for them, and the rest is overage.
    """
    since = utc(min(calls.window for calls in loss.double_quota) - 1)
    path = _path(rule, key, "usage", per=period, since=since, partial="true")
    included: Counter[int] = Counter()
    balance, corrections = loss.balance, []
    for row in source.ask(Call("GET", path, ("usage",)))["usage"]:
        if row["limit"] is None:
            continue
        own = row["used"] - row["fromCredits"] - row["overage"]
        included[start := start_of(row)] += own
        for calls in filter(partial(_is_of_row, row), loss.double_quota):
            fitted = calls.tokens - calls.overage if calls.shape else 0
            excess = max(0, min(fitted, own, included[start] - row["limit"]))
            paid = min(row["overage"] + excess, calls.tokens, balance)
            included[start] -= excess
            balance -= paid
            corrections.append(calls._replace(tokens=0, credits=-paid, from_credits=paid, overage=excess - paid))
    return _send(source, list(_replays(rule, key, loss, [one for one in corrections if not one.is_empty()])))


def _is_of_row(row: dict[str, Any], calls: Correction) -> bool:
    is_of_window = calls.shape.start == start_of(row) if calls.shape else calls.window == seconds(row["start"])
    return is_of_window and calls.plan == (row["plan"] or "")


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
    most = min(_MOST_LINES, _MOST_BYTES // (len(raw(key)) + _BYTES_BESIDE_KEY))
    for done in range(0, len(corrections), most):
        body = {"rule": rule, "key": key, "lines": list(map(_line, corrections[done : done + most]))}
        own_id = f"lost-usage-{loss.position}-{loss.replays + done}"
        yield Call("POST", target("journal", "replay"), ("replayed",), body, own_id)


def _grant(rule: str, key: str, grant: Grant) -> Call:
    body = {"tokens": grant.credits, "lasting": True}
    return Call("POST", _path(rule, key, "grant"), ("limits", "changed"), body, grant.id)


def _line(correction: Correction) -> dict[str, Any]:
    line = present(
        window=utc(correction.window),
        at=utc(max(correction.window, correction.at)),
        tokens=correction.tokens,
        credits=correction.credits,
        id=correction.job,
        labels=correction.labels or None,
    )
    if correction.plan is not None:
        line["plan"] = correction.plan or None
    if (shape := correction.shape) is None:
        return line
    return line | present(
        window=exact_utc(shape.start),
        windowEnd=exact_utc(shape.end),
        leftAt=shape.left_at and exact_utc(shape.left_at),
        limit=shape.limit,
        newWindow=shape.is_new_window or None,
        overage=correction.overage,
        fromCredits=correction.from_credits,
        granted=correction.granted or None,
    )


def _path(rule: str, key: str, *action: str, **query: str) -> str:
    return f"{target('key', *action, rule=rule, **query)}&key={quote(raw(key), safe='')}"
