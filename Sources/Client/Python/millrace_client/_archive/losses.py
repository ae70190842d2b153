"""Works out what restores have cost a key, less what has come back since. It does no I/O."""

import itertools
import json
import re
from collections import Counter, defaultdict, deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

from .jobs import Job, job_of, negated
from .scratch import Entry
from .shapes import SHAPE, SHAPING_KINDS, Mismatch, Place, Shape, Shapes, row_text
from .terms import TERMS_KINDS, lost_terms
from .text import counted, sent, utc

_REPAIR = re.compile(r"lost-(\d+)(-\d+)?")
"""The id of a grant that makes up for the lost line at this position, and perhaps for others of its key."""
DOUBLE_QUOTA = "lost-quota"
"""The id of the lines that bill quota which a restore has given twice."""
_OVERAGE = "lost-overage"
"""The id of the lines that repeat what a change of a limit has done to a row's overage."""
_QUARTER_HOUR = 900
"""In every time zone, days begin at a multiple of this."""
_LONGEST_TTL = 3600
"""No line has a reservation's own."""


class Grant(NamedTuple):
    credits: int
    """Below 0, it takes credits back."""
    id: str


class Correction(NamedTuple):
    """What one row of the export lacks of one job."""

    job: str | None
    window: float
    plan: str | None
    at: float
    labels: dict[str, str]
    shape: Shape | None
    """None for lines of release 0.6.0 and before. The cluster then works out the overage."""
    tokens: int = 0
    credits: int = 0
    overage: int = 0
    """With what a higher limit has forgiven. The cluster works that part out from the limit."""
    from_credits: int = 0
    granted: int = 0

    def plus(self, line: Entry) -> "Correction":
        return self._replace(
            shape=None if line.overage is None else self.shape,
            tokens=self.tokens + line.tokens,
            credits=self.credits + line.credits,
            overage=self.overage + (line.overage or 0) + line.forgiven,
            from_credits=self.from_credits + line.from_credits,
            granted=self.granted + line.granted,
        )

    def is_empty(self) -> bool:
        return not (self.tokens or self.credits or self.granted or (self.shape and (self.overage or self.from_credits)))


class EarlyUse(NamedTuple):
    """Usage that the restored cluster has billed by the backup's terms or credits. No repair bills it anew."""

    first: float
    last: float
    lacked: list[str]


@dataclass(frozen=True, slots=True)
class Loss:
    grants: list[Grant] = field(default_factory=list)
    corrections: list[Correction] = field(default_factory=list)
    """In the order in which the cluster must get them."""
    terms: dict[str, Any] = field(default_factory=dict)
    is_pending: bool = False
    """More is known once a reservation has ended."""
    reserved_until: float = 0
    """By then, the reservations that are open now have ended."""
    early_use: EarlyUse | None = None
    spent_twice: int = 0
    """Credits that the restore has brought back, and that the key has spent again before they could be taken."""
    abandoned: list[Entry] = field(default_factory=list)
    """Reservations that were lost while they were open."""
    double_quota: list[Correction] = field(default_factory=list)
    """For each row, the sum of the calls between the restore and the corrections. They may have had quota twice."""
    balance: int = 0
    """The credits that can pay for those calls."""
    mismatches: list[Mismatch] = field(default_factory=list)
    """No correction can mend them."""
    lost_until: float = 0
    """The time of the last lost line."""
    position: int = 0
    """That of the last lost line."""
    replays: int = 0
    """The number of corrections that the cluster has got since then."""

    @property
    def needs_repair(self) -> bool:
        return bool(self.grants or self.corrections or self.terms)

    def differences(self) -> Iterator[tuple[float | None, str]]:
        """Each with its window, if it has one."""
        if self.is_pending:
            end = f"when its ttl has passed, and by {utc(self.reserved_until + 1)} at the latest"
            yield None, f"a reservation is still open, and the loss is known only once that has ended: {end}"
        if self.terms:
            yield None, f"it lacks the change {json.dumps(self.terms, sort_keys=True, ensure_ascii=False)}"
        credits = sum(one.credits for one in self.grants) + sum(one.credits for one in self.corrections)
        if credits or self.grants:
            yield None, f"the balance {_off(credits, 'credit')}"
        rows: defaultdict[Place, list[Correction]] = defaultdict(list)
        for correction in self.corrections:
            rows[correction.window, correction.plan or ""].append(correction)
        for (window, plan), own in sorted(rows.items()):
            texts = list(_row_differences(row_text(plan), own))
            yield from ((window, text) for text in texts)
            if not texts and not credits:
                yield window, f"{row_text(plan)} {_off(0, 'token')}"
        yield from ((one.window, one.text) for one in self.mismatches)


def _row_differences(row: str, corrections: list[Correction]) -> Iterator[str]:
    if tokens := sum(one.tokens for one in corrections):
        yield f"{row} {_off(tokens, 'token')}"
    elif overage := sum(one.overage for one in corrections if one.shape):
        yield f"the overage of {row} {_off(overage, 'token')}"
    if granted := sum(one.granted for one in corrections):
        yield f"the grant of {row} {_off(granted, 'token')}"
    if any(one.job == SHAPE for one in corrections):
        yield f"{row} lacks a change of its dates or its limit"


def loss_of(lines: Iterable[Entry]) -> Loss:
    """`lines` are one key's in their order, both those that are lost and those that the cluster has."""
    own = list(lines)
    if any(line.kind == "erase" and line.lost_at is None for line in own):  # It still waits in the outbox.
        return Loss()
    last = max((line.position for line in own if line.lost_at is not None), default=0)
    counts = [line for line in own if line.window is not None]
    jobs = _jobs(line for line in counts if _is_of_job(line))
    shapes = Shapes(own)
    usages = [_usage(name, job, shapes) for name, job in jobs.items() if not job.is_pending()]
    reshaped = [Correction(SHAPE, *place, at, {}, shapes.of(place)) for place, at in shapes.owed()]
    double_quota, balance = _double_quota([line for line in counts if line.position > last], shapes)
    loss = Loss(
        grants=_grants(own, last),
        corrections=reshaped + [one for usage in usages for one in usage.corrections],
        terms=lost_terms(line for line in own if line.kind in TERMS_KINDS),
        is_pending=len(usages) < len(jobs),
        reserved_until=_reserved_until(own),
        early_use=_early_use(own, last),
        spent_twice=sum(usage.spent_twice for usage in usages),
        abandoned=[line for job in jobs.values() for line in job.abandoned()],
        double_quota=double_quota,
        balance=balance,
        lost_until=max((line.at for line in own if line.lost_at is not None), default=0),
        position=last,
        replays=sum(line.kind == "replay" and line.position > last for line in counts),
    )
    if loss.needs_repair or loss.is_pending:
        loss = _affordable(loss, _balance(counts), jobs.values())
    if loss.needs_repair or loss.is_pending:
        return loss
    # Only a repaired key can be compared with what it was.
    rests = [
        Correction(_OVERAGE, *place, place[0], {}, shapes.present(place) or shapes.of(place), overage=tokens)
        for place, tokens in shapes.lacking_overage()
    ]
    return replace(loss, corrections=rests, mismatches=list(shapes.mismatches()))


def _is_of_job(line: Entry) -> bool:
    is_of_row = line.kind == "replay" and line.id in (SHAPE, _OVERAGE)
    return line.kind not in ("credits", *SHAPING_KINDS) and not is_of_row


def _jobs(lines: Iterable[Entry]) -> dict[str | None, Job]:
    jobs: defaultdict[str | None, Job] = defaultdict(Job)
    for line in lines:
        jobs[job_of(line)].add(line)
    return jobs


class _Usage(NamedTuple):
    corrections: list[Correction]
    spent_twice: int


def _usage(name: str | None, job: Job, shapes: Shapes) -> _Usage:
    owed = job.owed()
    credits = sum(line.credits for line in owed)
    # The cluster may have chosen another window for a correction. What it lacked in credits has become overage.
    is_whole = sum(line.tokens for line in owed) == 0 and sum(line.granted for line in owed) == 0
    if not owed or (job.replays and credits <= 0 and is_whole):
        return _Usage([], -credits)
    # An expiry after a restore has the reservation's labels, which a lost commit may have replaced.
    lines = sorted(job.lines, key=lambda line: line.kind != "expire")
    details = [line.detail for line in lines if line.detail and name is not None]
    labels = json.loads(details[-1]) if details else {}
    rows: dict[tuple[float, str | None, float], Correction] = {}
    for line in owed:
        window = line.window or 0
        # The time chooses the day. A job stays in the day of its beginning.
        at = line.at if name is None else next(first.at for first in job.lines if first.window == window)
        place = window, line.plan, 0 if job.replays else at // _QUARTER_HOUR
        row = rows.get(place) or Correction(name, window, line.plan, at, labels, shapes.of((window, line.plan or "")))
        rows[place] = row.plus(line)
    return _Usage([row for row in rows.values() if not row.is_empty()], 0)


def _grants(lines: list[Entry], last: int) -> list[Grant]:
    """They repeat the lost changes of the balance that no usage has caused."""
    lost = {line.position for line in lines if line.lost_at is not None}
    changes, repairs = [], []
    for line in lines:
        if line.kind == "credits" and (repair := _REPAIR.fullmatch(line.id or "")) and int(repair[1]) in lost:
            repairs.append(line)
        elif line.kind == "credits":
            changes.append(line)
    owed = [line for job in _jobs(changes).values() for line in job.owed()]
    owed += [negated(line) for line in repairs if line.lost_at is None]
    credits: Counter[str] = Counter()
    for line in owed:
        # With its own id, a purchase counts once even if the shop repeats it too.
        own_id = sent(line.id) if line.id and line.lost_at is not None else None
        credits[own_id or f"lost-{last}-{len(repairs) + 1}"] += line.credits
    return [Grant(count, name) for name, count in credits.items() if count]


def _reserved_until(lines: list[Entry]) -> float:
    """For a reservation from the backup, the time may have stood still until the restore."""
    starts = (line.lost_at or line.at for line in lines if line.lost_at or line.kind == "reserve")
    return max(starts, default=0) + _LONGEST_TTL


def _early_use(lines: list[Entry], last: int) -> EarlyUse | None:
    changes: list[Entry] = []
    times: list[float] = []
    lacked: set[str] = set()
    is_known = False
    for line in lines:
        if line.kind in (*TERMS_KINDS, "credits", "window", "grant") or (line.kind == "replay" and changes):
            changes.append(line)
            is_known = False
        elif line.position > last and line.kind in ("call", "charge", "reserve", "borrow") and line.tokens > 0:
            if not is_known:
                if not (lacking := set(_lacking(changes, last))):
                    break
                lacked, is_known = lacked | lacking, True
            times.append(line.at)
    return EarlyUse(times[0], times[-1], sorted(lacked)) if times else None


def _lacking(changes: list[Entry], last: int) -> Iterator[str]:
    """What is not back after these lines, and decides how a call is billed."""
    if lost_terms(line for line in changes if line.kind in TERMS_KINDS).keys() - {"blockedUntil"}:
        yield "change of plan or terms"
    if any(grant.credits > 0 for grant in _grants(changes, last)):
        yield "credits"
    if not any(line.kind == "replay" and line.position > last for line in changes):
        lost = {line.kind for line in changes if line.lost_at is not None}
        yield from (text for kind, text in (("window", "new window"), ("grant", "grant")) if kind in lost)


def _double_quota(lines: list[Entry], shapes: Shapes) -> tuple[list[Correction], int]:
    """Calls between the restore and the corrections may have used quota that the lost calls had used already.

    Returns the tokens of those calls that no credits have paid for, by row, and the balance.
    """
    latest = max((index for index, line in enumerate(lines) if line.kind == "replay"), default=None)
    if latest is None or lines[latest].id == DOUBLE_QUOTA:
        return [], 0
    unpaid: Counter[tuple[Place, str | None]] = Counter()
    overage: Counter[tuple[Place, str | None]] = Counter()
    for line in lines[:latest]:
        if line.kind != "replay" and _is_of_job(line):
            job = (line.window or 0, line.plan or ""), job_of(line)
            unpaid[job] += line.tokens + line.credits
            overage[job] += line.overage or 0
    rows: dict[Place, Correction] = {}
    for job, tokens in (+unpaid).items():
        place = job[0]
        row = rows.get(place) or Correction(DOUBLE_QUOTA, *place, place[0], {}, shapes.present(place))
        rows[place] = row._replace(tokens=row.tokens + tokens, overage=row.overage + overage[job])
    return list(rows.values()), min(lines[latest].credits_after, lines[-1].credits_after)


def _balance(lines: list[Entry]) -> int:
    present = [line.credits_after for line in lines if line.lost_at is None]
    return present[-1] if present else sum(line.credits_after - line.credits for line in lines[:1])


def _affordable(loss: Loss, balance: int, jobs: Iterable[Job]) -> Loss:
    """Leaves out what would take credits that the key does not have now."""
    gifts = [grant for grant in loss.grants if grant.credits > 0]
    taken = -sum(grant.credits for grant in loss.grants if grant.credits < 0)
    balance += sum(grant.credits for grant in gifts)
    left = balance + sum(one.credits for one in loss.corrections)
    if left < taken and (loss.is_pending or any(job.holds_credits() for job in jobs)):
        return replace(loss, grants=gifts, corrections=[], is_pending=True)
    loss = replace(loss, corrections=list(_in_order(loss.corrections, balance)))
    return replace(loss, grants=gifts, spent_twice=loss.spent_twice + taken) if left <= 0 else loss


def _in_order(corrections: list[Correction], balance: int) -> Iterator[Correction]:
    """A row can give back only what it has, so returns come last, unless the balance needs them earlier."""
    returns = deque(one for one in corrections if _is_return(one))
    for one in itertools.filterfalse(_is_return, corrections):
        while returns and balance + one.credits < 0:
            balance += returns[0].credits
            yield returns.popleft()
        balance += one.credits
        yield one
    yield from returns


def _is_return(correction: Correction) -> bool:
    return min(correction.tokens, correction.overage, correction.granted) < 0 or correction.credits > 0


def _off(lacking: int, noun: str) -> str:
    if lacking == 0:
        return "lacks changes that add up to 0"
    return f"is {counted(abs(lacking), noun)} too {'low' if lacking > 0 else 'high'}"
