"""`millrace-archive replay`.

It keeps no record of its own. Each repair writes lines into the journal, so a round copies the journal, compares the
lost lines with those that the cluster has, and sends what is still missing. The last round finds nothing.
"""

import itertools
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from typing import NamedTuple

from .._errors import InvalidCall
from . import repairs
from .closing import close_restores
from .copier import Copier
from .database import Database
from .erasures import Erasure
from .failure import Exit, Failure
from .losses import Loss
from .reader import Reader
from .report import Report, subject
from .restores import Restores
from .scratch import Scratch
from .source import Source
from .text import counted
from .ticker import ticking

_MOST_ROUNDS = 5
"""One repairs most keys, and three any. More are needed only if an application repeats a call in between."""
_THREADS, _KEYS_AT_ONCE = 48, 2000


class _Key(NamedTuple):
    rule: str
    name: str


class _Repair(NamedTuple):
    key: _Key
    send: Callable[[], bool]
    """Returns whether it has sent a change."""


class Replayer:
    """One run."""

    def __init__(self, source: Source, database: Database) -> None:
        self._source, self._database = source, database
        self._report = Report(set())
        self._changed: set[_Key] = set()
        self._refusals: dict[_Key, InvalidCall] = {}
        self._step = "reading the archive"

    def run(self, copier: Copier) -> Exit:
        with ticking(lambda: f"{self._step}; {counted(len(self._changed), 'key')} changed so far"):
            for rounds in itertools.count():
                self._step = "copying the journal"
                copier.run()
                restores = self._restores()
                erasures = list(restores.erasures.undone(self._source))
                if rounds == _MOST_ROUNDS or not self._send(self._repairs(restores, erasures)):
                    break
        pending = sum(loss.is_pending for _, loss in self._describe(restores, erasures))
        for key, error in sorted(self._refusals.items()):
            self._report.note(f"{subject(*key, None)}: the cluster has refused its repair: {error}")
        left = self._report.differences
        if not left:
            close_restores(self._source, self._database, self._report)
        verdict = f"{counted(left, 'difference')} left" if left else "nothing is left"
        print(f"repaired {counted(len(self._changed - self._refusals.keys()), 'key')}: {verdict}")
        return Exit.DONE if not left else Exit.TRY_AGAIN if left == pending else Exit.DIFFERENCE

    def rehearse(self) -> Exit:
        """It only reads, and so does not become a reader of the journal either."""
        state = Reader(self._database, Scratch()).state()
        if any(line["number"] <= state.number for line in self._source.page(state.cursor, size=1).lines):
            raise Failure(Exit.TRY_AGAIN, "the archive has not seen the restore yet: run 'copy --once' first")
        with ticking(lambda: self._step):
            restores = self._restores()
            erasures = list(restores.erasures.undone(self._source))
        keys = {key for key, loss in self._describe(restores, erasures) if loss.needs_repair}
        keys.update(_Key(one.rule, one.key) for one in erasures if not one.is_in_use)
        print(f"would repair {counted(len(keys), 'key')}")
        return Exit.DONE

    def _restores(self) -> Restores:
        self._step = "reading the archive"
        reader = Reader(self._database, scratch := Scratch())
        state = reader.state()
        if (first := reader.first_position_of_losses(state)) is not None:
            reader.load(first - 1, state.position)
        return Restores(scratch, state)

    def _repairs(self, restores: Restores, erasures: list[Erasure]) -> Iterator[_Repair]:
        due = {_Key(one.rule, one.key): one for one in erasures if not one.is_in_use}
        for key, erasure in due.items():
            yield _Repair(key, partial(repairs.erase, self._source, erasure))
        periods = {rule["name"]: rule["journal"] for rule in self._source.rules()}
        for rule, name, loss in restores.losses(self._source):
            if (key := _Key(rule, name)) in due:
                continue
            if loss.needs_repair:
                yield _Repair(key, partial(repairs.repair, self._source, rule, name, loss))
            elif loss.double_quota and rule in periods and not loss.is_pending:
                yield _Repair(key, partial(repairs.pay_double_quota, self._source, rule, name, periods[rule], loss))

    def _send(self, work: Iterable[_Repair]) -> bool:
        """Returns whether it has changed a key."""
        waiting = (repair for repair in work if repair.key not in self._refusals)
        self._step, has_changed = "comparing and repairing keys", False
        with ThreadPoolExecutor(_THREADS) as pool:
            while batch := list(itertools.islice(waiting, _KEYS_AT_ONCE)):
                for key in filter(None, pool.map(self._attempt, batch)):
                    self._changed.add(key)
                    has_changed = True
        return has_changed

    def _attempt(self, repair: _Repair) -> _Key | None:
        """Returns the key if it may have changed."""
        try:
            if not repair.send():
                return None
        except InvalidCall as error:
            if error.status in (401, 403):
                raise
            # Perhaps the backup lacks this key's rule or plan. Other keys need not wait for that.
            self._refusals[repair.key] = error
        return repair.key

    def _describe(self, restores: Restores, erasures: list[Erasure]) -> Iterator[tuple[_Key, Loss]]:
        """Prints what the cluster lacks, while it yields the losses."""
        self._report.erasures(erasures, restores.erasures.nameless())
        for rule, name, loss in restores.losses(self._source):
            self._report.loss(rule, name, loss)
            for line in loss.abandoned:
                reservation = f"the reservation '{line.id}'" if line.id else "a reservation"
                self._report.note(
                    f"{subject(rule, name, line.window)}: {reservation} of {counted(line.tokens, 'token')} was lost "
                    "while it was open, and bills nothing. Charge what it has used once the replay is done"
                )
            yield _Key(rule, name), loss
