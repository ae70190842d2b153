"""Undos, charges, commits and cancels that nobody waits for, and that must reach the cluster all the same.

Threads repeat them, for both clients. So they outlive a cancelled task, and its event loop too.
"""

import atexit
import math
import os
import queue
import sys
import threading
import weakref
from collections import defaultdict
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from typing import Protocol

from ._blocking_driver import Driver
from ._credentials import Trust
from ._entries import Entry, Line, Stake, Task
from ._errors import ClusterFull, Overloaded, Unavailable, log, warn_once
from ._lockstep import in_lockstep
from ._places import Bound
from ._steps import Sleep, Steps, T, now

MAXIMUM_ENTRIES = 10_000
"""The undos of refusals have as much room again."""
MAXIMUM_PRECAUTIONS = 1000
RELIEF_ENTRIES = 500
"""From so many entries on, new calls wait for the threads."""
RELIEF_SECONDS = 1
POLL_SECONDS = 0.01
MAXIMUM_THREADS = 8
ENTRIES_OF_A_THREAD = 128
"""So many share its requests. All threads together then have as many calls in flight as a client's callers may."""
IDLE_SECONDS = 5
FULL_PAUSE_SECONDS = 1
RETRIES_WHEN_FULL = 8
"""So many entries try again after each pause."""
TURN_SECONDS = 10
"""An entry is repeated for this long before the next one has its turn. The client's own timeout may be too short."""
KEPT_SECONDS = 3600
"""The cluster takes no older call back."""
CLOSING_SECONDS = 3
"""Closing gives up if no entry is confirmed for this long, and after ten times as long in any case."""
NAMES_IN_A_WARNING = 20


class Unfinished(Protocol):
    """Work whose bill is not settled yet. Its methods add entries, and never block."""

    def interrupt(self) -> None:
        """The client is closing, so the work is billed as it stands, and is told to stop."""

    def drop(self) -> None:
        """The work will not go on."""


class Crew:
    """The entries and the threads of one process, until the client is closed."""

    def __init__(self, tls: Trust | None) -> None:
        self.closed = threading.Event()
        self.driver = Driver(tls, Bound(MAXIMUM_THREADS, nodes=1))
        self.entries: defaultdict[Stake, set[Entry]] = defaultdict(set)
        self._waiting = Line()
        self._no_room = Line()
        """Those that a full cluster has refused. They wait apart, since it still takes others, such as commits."""
        # gevent replaces this class, perhaps after the import of this module. The original would block all its tasks.
        self._bell: queue.SimpleQueue[None] = queue.SimpleQueue()
        """Rings for each entry that joins a line."""
        self._is_pausing = False
        self._threads: set[threading.Thread] = set()
        self._confirmed_at = -math.inf
        # The garbage collector may end an abandoned call, which adds its undo, while this is held.
        self._lock = threading.RLock()

    def add(self, entry: Entry) -> None:
        with self._lock:
            alike = self.entries[entry.stake]
            if len(alike) >= (MAXIMUM_PRECAUTIONS if entry.stake is Stake.PRECAUTION else MAXIMUM_ENTRIES):
                return _fail(entry, Overloaded(f"{len(alike)} others are waiting for the cluster"))
            self._waiting.add(entry)  # First, so that an exception leaves no entry that never gets a turn.
            alike.add(entry)
            return self._ring()

    @property
    def is_behind(self) -> bool:
        """Whether entries that matter pile up although the cluster answers."""
        return len(self.entries[Stake.BILL]) >= RELIEF_ENTRIES and now() - self._confirmed_at < RELIEF_SECONDS

    def catch_up(self) -> Steps[None]:
        """Holds a new call back, so that calls cannot add entries faster than these are done."""
        deadline = now() + RELIEF_SECONDS
        while self.is_behind and now() < deadline:
            yield Sleep(POLL_SECONDS)

    def is_worth_waiting_for(self, since: float) -> bool:
        """Whether a closing that has begun at this time should go on."""
        return now() < self._deadline(since) and bool(self.entries[Stake.BILL] or self.entries[Stake.REFUSAL])

    def drain(self, since: float) -> Steps[None]:
        while self.is_worth_waiting_for(since):
            with self._lock:
                has_no_thread = not self._threads
            if has_no_thread and (self._waiting or self._no_room):
                self._serve(max(0.01, self._deadline(since) - now()))
            else:
                yield Sleep(POLL_SECONDS)

    def close(self) -> None:
        # Once it is closed, the threads drop them.
        names = sorted(entry.name for entry in list(self.entries[Stake.BILL]))
        if refusals := len(self.entries[Stake.REFUSAL]):
            log.warning("the client ends, and no node has confirmed the undos of %d refusals", refusals)
        self.closed.set()
        self.driver.close()
        for first in range(0, len(names), NAMES_IN_A_WARNING):
            message = "the client ends, and no node has confirmed %d calls, so the bill may differ: %s"
            part = names[first : first + NAMES_IN_A_WARNING]
            log.warning(message, len(part), "; ".join(part))

    def _deadline(self, since: float) -> float:
        return min(since + 10 * CLOSING_SECONDS, max(since, self._confirmed_at) + CLOSING_SECONDS)

    def _enqueue(self, entry: Entry, line: Line) -> None:
        line.add(entry)
        self._ring()

    def _ring(self) -> None:
        with self._lock:
            self._bell.put(None)
            wanted = min(sum(len(self.entries[stake]) for stake in Stake), MAXIMUM_THREADS)
            if len(self._threads) < wanted and not sys.is_finalizing():
                with suppress(RuntimeError):  # A program that is exiting gets no more threads.
                    (thread := threading.Thread(target=self._work, name="millrace-backlog", daemon=True)).start()
                    self._threads.add(thread)

    def _work(self) -> None:
        while True:
            try:
                self._bell.get(timeout=IDLE_SECONDS)
            except queue.Empty:
                with self._lock:
                    if self._bell.empty():
                        self._threads.discard(threading.current_thread())
                        if not self._threads:
                            self.driver.close()
                        return
            else:
                self._serve(TURN_SECONDS)

    def _serve(self, timeout: float) -> None:
        """Gives a turn to the next entries."""
        if turns := [self._turn(entry, timeout) for entry in self._waiting.take(ENTRIES_OF_A_THREAD)]:
            try:
                self.driver.run(in_lockstep(turns), self.closed)
            except CancelledError:
                pass
            except Exception as error:  # The entries are in their line again, and need this thread.
                warn_once(f"undos and commits in the background have met {error!r}, and are repeated")
                self.closed.wait(FULL_PAUSE_SECONDS)
        if self._no_room and not self._waiting:
            self._await_room(timeout)

    def _turn(self, entry: Entry, timeout: float) -> Steps[None]:
        """Unless the entry ends, it joins a line again, also if these steps are interrupted."""
        line = self._waiting
        try:
            if self.closed.is_set():
                return entry.result.set_exception(Unavailable("the client was closed before a node had answered"))
            entry.result.set_result((yield from entry.task(timeout)))
            if entry.stake is not Stake.PRECAUTION:  # Even a node that is cut off confirms those.
                self._confirmed_at = now()
        except Exception as error:
            if not isinstance(error, Unavailable) or now() >= entry.ends_at:
                _fail(entry, error)
            elif isinstance(error, ClusterFull):
                line = self._no_room
        finally:
            if entry.result.done():
                self._bring_back(2)  # There may be room again, so their number doubles while they pass.
                with self._lock:
                    self.entries[entry.stake].discard(entry)
            else:
                self._enqueue(entry, line)
        return None

    def _await_room(self, timeout: float) -> None:
        """Unlike an outage, the refusal of a full cluster comes at once. So one thread pauses for all."""
        with self._lock:
            if self._is_pausing:
                return
            self._is_pausing = True
        try:
            self.closed.wait(min(timeout, FULL_PAUSE_SECONDS))
        finally:
            with self._lock:
                self._is_pausing = False
                self._bring_back(RETRIES_WHEN_FULL)

    def _bring_back(self, most: int) -> None:
        for entry in self._no_room.take(most):
            self._enqueue(entry, self._waiting)


def _fail(entry: Entry, error: Exception) -> None:
    if entry.stake is Stake.BILL:
        log.warning("%s has failed, so the bill may differ: %s", entry.name, error)
    elif entry.stake is Stake.REFUSAL:
        warn_once(f"undos of refusals end with {type(error).__name__}, so late copies of those calls may be billed")
    entry.result.set_exception(error)


class Backlog:
    """A forked process begins with an empty one."""

    def __init__(self, tls: Trust | None) -> None:
        self._tls = tls
        self._crews: dict[int, Crew] = {}

    def add(self, name: str, task: Task[T], stake: Stake = Stake.BILL) -> Future[T]:
        """Never blocks. `name` is for the log, so it omits the customer's key, which may be a secret."""
        result: Future[T] = Future()
        result.set_running_or_notify_cancel()  # Now a caller that stops waiting cannot cancel it.
        if (crew := self._crews.get(process := os.getpid())) is None:
            _crews[new := Crew(self._tls)] = process
            crew = self._crews.setdefault(process, new)
        crew.add(Entry(name, task, now() + KEPT_SECONDS, result, stake))
        return result

    def crew_that_is_behind(self) -> Crew | None:
        crew = self._crews.get(os.getpid()) if self._crews else None
        return crew if crew and crew.is_behind else None

    def watch(self, work: Unfinished) -> None:
        """Until `forget`, the work is told when the client closes, and when the process exits."""
        _unfinished[work] = self, os.getpid()

    def forget(self, work: Unfinished) -> None:
        _unfinished.pop(work, None)

    def is_watching(self, work: Unfinished) -> bool:
        """A forked process must leave the work of its parent alone."""
        return _unfinished.get(work) == (self, os.getpid())

    def close(self) -> Steps[None]:
        """Waits while the cluster confirms entries, and drops what is left."""
        since = now()
        while True:  # More streams may begin during the wait.
            for work in filter(self.is_watching, _unfinished.copy()):
                work.interrupt()
            crew = self._crews.get(os.getpid())
            if crew is None or not crew.is_worth_waiting_for(since):
                break
            yield from crew.drain(since)
        if crew := self._crews.pop(os.getpid(), None):
            crew.close()


_crews: weakref.WeakKeyDictionary[Crew, int] = weakref.WeakKeyDictionary()
"""Each with its process. A crew that has work is kept alive by its threads, even if its client was dropped."""
_unfinished: dict[Unfinished, tuple[Backlog, int]] = {}
"""Each with its backlog and its process."""


@atexit.register
def _close_all() -> None:
    since = now()
    while True:  # Greenlets and daemon threads may begin more streams during the wait.
        with suppress(SystemExit):  # At Ctrl-C, a worker of gunicorn gets two signals, and exits for each.
            _drop_all()
            busy = [crew for crew in _open_crews() if crew.is_worth_waiting_for(since)]
            if not busy:
                break
            for crew in busy:
                crew.driver.run(crew.drain(since))
    for crew in _open_crews():
        crew.close()


def _drop_all() -> None:
    for work, (backlog, _) in _unfinished.copy().items():
        if backlog.is_watching(work):
            work.drop()
            work.interrupt()


def _open_crews() -> list[Crew]:
    return [crew for crew, process in list(_crews.items()) if process == os.getpid() and not crew.closed.is_set()]
