"""Works out what the cluster lacks of one job after restores. It does no I/O.

The sum of the lost lines would be wrong. A reservation that was open in the backup ends a second time, and returns its
credits again. And applications repeat calls and purchases that the restored cluster does not know.
"""

import re
from collections import defaultdict
from dataclasses import dataclass, field

from .schema import FURTHER_CHARGE
from .scratch import Entry

RESERVATION_ENDS = ("commit", "cancel", "expire")
_ENDS = (*RESERVATION_ENDS, "undo")


def job_of(line: Entry) -> str | None:
    """The charges beside a reservation belong to it."""
    further = _further_charge(line)
    return further.string[: further.start()] if further else line.id


@dataclass(slots=True)
class _Version:
    """A job's lines as one cluster has written them."""

    ending: list[Entry] = field(default_factory=list)
    """They end what has begun before the backup. A late charge stands for a commit."""
    rest: list[Entry] = field(default_factory=list)
    """They charge tokens above a reservation from before the backup."""
    new: list[Entry] = field(default_factory=list)
    open: list[Entry] = field(default_factory=list)
    """The reservations in `new` that have not ended."""

    def add(self, line: Entry) -> None:
        further = _further_charge(line)
        if line.id is None:  # Only their order tells such reservations apart.
            is_old = line.kind in RESERVATION_ENDS and not self.open
        else:
            is_old = not self.new and (line.kind in _ENDS or further is not None)
        if is_old:
            (self.rest if further and further[1] == "rest" else self.ending).append(line)
            return
        self.new.append(line)
        if line.kind == "reserve":
            self.open.append(line)
        elif line.kind in _ENDS:
            del self.open[: 1 if line.id is None else None]

    def finished(self) -> list[Entry]:
        """Nobody can commit a reservation that was lost while it was open. Like one that expires, it bills nothing."""
        return [line for line in self.new if line not in self.open] if self.open else self.new


class Job:
    """A key's lines with one id, or all that have none."""

    def __init__(self) -> None:
        self.lines: list[Entry] = []
        self.replays: list[Entry] = []
        """The cluster's lines that make up for lost ones."""
        self._kept: Entry | None = None
        """The last line before the first lost one, but for charges."""
        self._lost: defaultdict[float, _Version] = defaultdict(_Version)
        self._present = _Version()

    def add(self, line: Entry) -> None:
        self.lines.append(line)
        if line.kind == "replay" and any(time != line.lost_at for time in self._lost):
            self.replays += [line] * (line.lost_at is None)
        elif line.lost_at is not None:
            self._lost[line.lost_at].add(line)
        elif self._lost:
            self._present.add(line)
        elif line.kind != "charge":
            self._kept = line

    def is_pending(self) -> bool:
        """Whether a reservation whose end was lost has yet to end again."""
        if not (ending := self._ending()):
            return False
        if ending[0].id is None:
            return len(self._present.ending) < len(ending)
        was_open = self._kept.kind == "reserve" if self._kept else ending[0].kind in RESERVATION_ENDS
        return was_open and not self._present.ending

    def holds_credits(self) -> bool:
        """Whether it has a reservation open in the cluster, which may yet return credits."""
        cluster = _Version()
        for line in self.lines:
            if line.lost_at is None:
                cluster.add(line)
        return any(line.credits < 0 for line in cluster.open)

    def abandoned(self) -> list[Entry]:
        """The reservations that were lost while they were open."""
        return [line for run in self._runs() for line in run.open]

    def owed(self) -> list[Entry]:
        """Lines whose sum the cluster lacks. A job counts once, however many clusters have seen it."""
        ending, again = self._ending(), self._present.ending
        if not ending or ending[0].id is None:
            again = again[: len(ending)]
        elif _is_expiry(ending) and not _is_expiry(again):  # The application has had the last word.
            ending, again = [], []
        rests = [version.rest for version in self._lost.values() if version.rest and not self._present.rest]
        lost = [*ending, *(rests[0] if rests else []), *(line for run in self._runs() for line in run.finished())]
        repeat = self._present.new if self._is_mere_repeat() else []
        return [*lost, *map(negated, (*again, *repeat, *self.replays))]

    def _ending(self) -> list[Entry]:
        """The first one that an application has chosen is the true one, or else the first expiry."""
        endings = [version.ending for version in self._lost.values() if version.ending]
        return min(endings, key=lambda ending: ending[0].id is not None and _is_expiry(ending), default=[])

    def _runs(self) -> list[_Version]:
        """The lost versions that count."""
        runs = [version for version in self._lost.values() if version.new]
        if not runs or runs[0].new[0].id is None:
            return runs
        return runs[:1] if self._is_mere_repeat() else [] if self._present.new else runs[-1:]

    def _is_mere_repeat(self) -> bool:
        """Whether the cluster has counted the same tokens again. The first version says when, and what has paid."""
        first, present = next((version for version in self._lost.values() if version.new), None), self._present
        if first is None or first.new[0].id is None or first.open or present.open:
            return False
        return sum(line.tokens for line in first.new) == sum(line.tokens for line in present.new) != 0


def negated(line: Entry) -> Entry:
    return line._replace(
        tokens=-line.tokens,
        credits=-line.credits,
        overage=line.overage and -line.overage,
        from_credits=-line.from_credits,
        granted=-line.granted,
        forgiven=-line.forgiven,
    )


def _is_expiry(ending: list[Entry]) -> bool:
    return all(line.kind == "expire" for line in ending)


def _further_charge(line: Entry) -> re.Match[str] | None:
    return re.search(FURTHER_CHARGE, line.id) if line.id and line.kind == "charge" else None
