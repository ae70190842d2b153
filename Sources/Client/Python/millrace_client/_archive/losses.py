"""Works out what restores have cost a key, less what has come back since. It does no I/O.

The sum of the lost lines would be wrong. A reservation that was open in the backup ends a second time, and returns its
credits again. And applications repeat calls and purchases that the restored cluster does not know.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from .schema import FURTHER_CHARGE
from .scratch import Entry

_RESERVATION_ENDS = ("commit", "cancel", "expire")
_REPAIR = re.compile(r"lost-(\d+)(-\d+)?")
"""The id of a grant that makes up for the lost line at this position, and perhaps for others of its key."""


class Grant(NamedTuple):
    credits: int
    """Below 0, it takes credits back."""
    id: str


@dataclass(frozen=True, slots=True)
class Loss:
    grants: list[Grant] = field(default_factory=list)
    """They bring the balance back. Those that add credits come first, since a balance cannot fall below 0."""
    tokens: dict[tuple[float, str], int] = field(default_factory=dict)
    """For each window and plan, what its row lacks. Lines that name no plan count under the empty text."""
    is_pending: bool = False
    """A reservation from the backup has yet to end again. Until then, only lost purchases are known."""


def loss_of(lines: Iterable[Entry]) -> Loss:
    """`lines` are one key's in their order, both those that are lost and those that the cluster has."""
    own = list(lines)
    if any(line.kind == "erase" and line.lost_at is None for line in own):  # It still waits in the outbox.
        return Loss()
    own = [line for line in own if line.window is not None]
    lost = {line.position for line in own if line.lost_at is not None}
    jobs: defaultdict[str | None, _Job] = defaultdict(_Job)
    repairs: list[Entry] = []
    for line in own:
        if (repair := _REPAIR.fullmatch(line.id or "")) and int(repair[1]) in lost:
            repairs.append(line)
        else:
            jobs[_job_of(line)].add(line)
    owed = [line for job in jobs.values() for line in job.owed()]
    owed += [_negated(line) for line in repairs if line.lost_at is None]
    # With its own id, a purchase counts once even if the shop repeats it too.
    grants = [Grant(line.credits, line.id) for line in owed if _is_purchase(line) and line.id is not None]
    if any(job.is_pending() for job in jobs.values()):
        # The reservation may hold credits that are to be taken back.
        return Loss([grant for grant in grants if grant.credits > 0], is_pending=True)
    if rest := sum(line.credits for line in owed) - sum(grant.credits for grant in grants):
        grants.append(Grant(rest, f"lost-{max(lost)}-{len(repairs) + 1}"))
    tokens: Counter[tuple[float, str]] = Counter()
    for line in owed:
        tokens[line.window or 0, line.plan or ""] += line.tokens
    grants.sort(key=lambda grant: grant.credits < 0)
    return Loss(grants, {row: count for row, count in sorted(tokens.items()) if count})


@dataclass(slots=True)
class _Version:
    """A job's lines as one cluster has written them."""

    old: list[Entry] = field(default_factory=list)
    """They end what has begun before the backup."""
    new: list[Entry] = field(default_factory=list)
    open: int = 0
    """The number of reservations without an id that `new` has begun and not ended."""

    def add(self, line: Entry) -> None:
        if line.id is not None:
            is_old = not self.new and (line.kind in (*_RESERVATION_ENDS, "undo") or _job_of(line) != line.id)
        else:  # Only their order tells such reservations apart.
            is_end = line.kind in _RESERVATION_ENDS
            is_old = is_end and not self.open
            self.open = max(0, self.open + (line.kind == "reserve") - is_end)
        (self.old if is_old else self.new).append(line)


class _Job:
    """The lines with one id, or all of a key's lines that have none."""

    def __init__(self) -> None:
        self._kept: Entry | None = None
        """The last line before the first lost one."""
        self._lost: defaultdict[float, _Version] = defaultdict(_Version)
        self._present = _Version()

    def add(self, line: Entry) -> None:
        if line.lost_at is not None:
            self._lost[line.lost_at].add(line)
        elif self._lost:
            self._present.add(line)
        else:
            self._kept = line

    def is_pending(self) -> bool:
        if not (old := self._old()):
            return False
        if old[0].id is None:
            return len(self._present.old) < len(old)
        was_open = old[0].kind in _RESERVATION_ENDS or (self._kept is not None and self._kept.kind == "reserve")
        return was_open and not self._present.old

    def owed(self) -> list[Entry]:
        """Lines whose sum the cluster lacks. A job counts once, however many clusters have seen it."""
        runs = [version.new for version in self._lost.values() if version.new]
        if runs and runs[0][0].id is not None:
            runs = [] if self._present.new else runs[-1:]
        old = self._old()
        return [*old, *map(_negated, self._present.old if old else []), *(line for run in runs for line in run)]

    def _old(self) -> list[Entry]:
        """The first ending is the true one."""
        return next((version.old for version in self._lost.values() if version.old), [])


def _job_of(line: Entry) -> str | None:
    """A late charge stands for a commit, so it belongs to its reservation."""
    further = re.search(FURTHER_CHARGE, line.id) if line.id and line.kind == "charge" else None
    return further.string[: further.start()] if further and further[1] == "late" else line.id


def _is_purchase(line: Entry) -> bool:
    return line.kind == "credits" and line.lost_at is not None and line.credits != 0


def _negated(line: Entry) -> Entry:
    return line._replace(tokens=-line.tokens, credits=-line.credits)
