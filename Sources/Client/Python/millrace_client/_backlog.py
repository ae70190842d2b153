"""Undos, commits and cancels that nobody waits for, and that must reach the cluster all the same.

Threads repeat them, for both clients. So they outlive a cancelled task, and its event loop too.
"""

import atexit
import math
import os
import queue
import ssl
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Generic, Protocol, TypeAlias

from ._blocking_driver import Driver
from ._errors import ClusterFull, MillraceError, Overloaded, Unavailable, log
from ._places import Bound
from ._steps import Sleep, Steps, T, now

MAXIMUM_ENTRIES = 10_000
MAXIMUM_PRECAUTIONS = 1000
"""A precaution is dropped if there are so many entries, so that it never takes the room of one that matters."""
RELIEF_ENTRIES = 500
"""From so many entries on, new calls help the threads."""
RELIEF_SECONDS = 1
MAXIMUM_THREADS = 8
IDLE_SECONDS = 5
FULL_PAUSE_SECONDS = 1
TURN_SECONDS = 10
"""An entry is repeated for this long before the next one has its turn. The client's own timeout may be too short."""
KEPT_SECONDS = 3600
"""The cluster takes no older call back."""
CLOSING_SECONDS = 3
"""Closing gives up if no entry is confirmed for this long, and after ten times as long in any case."""

Task: TypeAlias = Callable[[float], Steps[T]]
"""Gets a timeout. It is called again if it raises `Unavailable`."""


class Unfinished(Protocol):
    """Work whose bill is not settled yet. Its methods add entries, and never block."""

    def interrupt(self) -> None:
        """The client is closing, so the work is billed as it stands, and is told to stop."""

    def drop(self) -> None:
        """The work will not go on."""


@dataclass(eq=False, slots=True)
class Entry:
    name: str
    task: Task[Any]
    ends_at: float
    result: Future[Any]
    is_precaution: bool
    """It probably changes no bill. So closing does not wait for it, and its failure is not reported."""
    turn: threading.Lock = field(default_factory=threading.Lock)
    """Whoever works on the entry holds this. It stays locked once there is a result."""


class Crew:
    """The entries and the threads of one process, until the client is closed."""

    def __init__(self, tls: ssl.SSLContext | None) -> None:
        self.entries: set[Entry] = set()
        self.closed = threading.Event()
        self.driver = Driver(tls, Bound(MAXIMUM_THREADS, nodes=1))
        # gevent replaces this class, perhaps after the import of this module. The original would block all its tasks.
        self._queue: queue.SimpleQueue[Entry] = queue.SimpleQueue()
        self._no_room: deque[Entry] = deque()
        """Those that a full cluster has refused. They wait apart, since it still takes others, such as commits."""
        self._is_pausing = False
        self._threads = 0
        self._confirmed_at = -math.inf
        # The garbage collector may end an abandoned call, which adds its undo, while this is held.
        self._lock = threading.RLock()

    def add(self, entry: Entry) -> None:
        with self._lock:
            if len(self.entries) >= (MAXIMUM_PRECAUTIONS if entry.is_precaution else MAXIMUM_ENTRIES):
                return self._fail(entry, Overloaded(f"{len(self.entries)} others are waiting for the cluster"))
            self.entries.add(entry)
            return self._enqueue(entry)

    def attend(self, entry: Entry, timeout: float) -> Steps[None]:
        """Lets a caller that waits for an entry try it once, if the threads are behind. Its client joins such calls."""
        if len(self.entries) > MAXIMUM_THREADS and not entry.result.done() and entry.turn.acquire(blocking=False):
            yield from self._try_once(entry, timeout)

    @property
    def is_behind(self) -> bool:
        """Whether entries pile up although the cluster answers."""
        return len(self.entries) >= RELIEF_ENTRIES and now() - self._confirmed_at < RELIEF_SECONDS

    def relieve(self) -> Steps[None]:
        """Lets a new call try the oldest entry first. So calls cannot add entries faster than these are done."""
        try:
            while not (entry := self._queue.get_nowait()).turn.acquire(blocking=False):
                pass
        except queue.Empty:
            return
        yield from self._try_once(entry, RELIEF_SECONDS)

    def _try_once(self, entry: Entry, timeout: float) -> Steps[None]:
        """The caller holds the entry's turn."""
        try:
            with suppress(MillraceError):  # A thread repeats it, and reports what is wrong.
                entry.result.set_result((yield from entry.task(timeout)))
                self._confirmed_at = now()
        finally:
            if entry.result.done():
                self.entries.discard(entry)
            else:
                entry.turn.release()
                self._enqueue(entry)

    def _enqueue(self, entry: Entry) -> None:
        with self._lock:
            self._queue.put(entry)
            if self._threads < min(len(self.entries), MAXIMUM_THREADS) and not sys.is_finalizing():
                with suppress(RuntimeError):  # A program that is exiting gets no more threads.
                    threading.Thread(target=self._work, name="millrace-backlog", daemon=True).start()
                    self._threads += 1

    def _owed(self) -> list[Entry]:
        return [entry for entry in list(self.entries) if not entry.is_precaution]

    def is_worth_waiting_for(self, since: float) -> bool:
        """Whether a closing that has begun at this time should go on."""
        return now() < self._deadline(since) and bool(self._owed())

    def _deadline(self, since: float) -> float:
        return min(since + 10 * CLOSING_SECONDS, max(since, self._confirmed_at) + CLOSING_SECONDS)

    def drain(self, since: float) -> Steps[None]:
        while self.is_worth_waiting_for(since):
            with self._lock:
                has_no_thread = self._threads == 0
            if has_no_thread:
                with suppress(queue.Empty):
                    self._try(self._queue.get_nowait(), max(0.01, self._deadline(since) - now()))
                    continue
            yield Sleep(0.01)

    def close(self) -> None:
        names = [entry.name for entry in self._owed()]  # Once it is closed, the threads drop them.
        self.closed.set()
        self.driver.close()
        if names:
            message = "the client ends, and no node has confirmed %d calls, so the bill may differ: %s"
            log.warning(message, len(names), "; ".join(names))

    def _work(self) -> None:
        while True:
            try:
                self._try(self._queue.get(timeout=IDLE_SECONDS), TURN_SECONDS)
            except queue.Empty:
                with self._lock:
                    if self._queue.empty():
                        self._threads -= 1
                        if self._threads == 0:
                            self.driver.close()
                        return

    def _try(self, entry: Entry, timeout: float) -> None:
        if not entry.turn.acquire(blocking=False):
            return None
        try:
            if self.closed.is_set():
                raise CancelledError
            entry.result.set_result(self.driver.run(entry.task(timeout), self.closed))
            self._confirmed_at = now()
        except CancelledError:
            entry.result.set_exception(Unavailable("the client was closed before a node had answered"))
        except SystemExit:  # A signal's handler has interrupted `drain`.
            entry.turn.release()
            self._queue.put(entry)
            raise
        except Exception as error:
            if isinstance(error, Unavailable) and now() < entry.ends_at:
                entry.turn.release()
                return self._set_aside(entry, timeout) if isinstance(error, ClusterFull) else self._queue.put(entry)
            self._fail(entry, error)
        self._bring_back(1)  # There may be room again.
        return self.entries.discard(entry)

    def _set_aside(self, entry: Entry, timeout: float) -> None:
        """Unlike an outage, the refusal comes at once. So one thread pauses for all, if no other entry needs it."""
        with self._lock:
            self._no_room.append(entry)
            if self._is_pausing or not self._queue.empty():
                return
            self._is_pausing = True
        try:
            self.closed.wait(min(timeout, FULL_PAUSE_SECONDS))
        finally:
            with self._lock:
                self._is_pausing = False
                self._bring_back(MAXIMUM_THREADS)

    def _bring_back(self, most: int) -> None:
        with self._lock:
            for _ in range(min(most, len(self._no_room))):
                self._queue.put(self._no_room.popleft())

    def _fail(self, entry: Entry, error: Exception) -> None:
        if not entry.is_precaution:
            log.warning("%s has failed, so the bill may differ: %s", entry.name, error)
        entry.result.set_exception(error)


@dataclass(frozen=True, slots=True)
class Ticket(Generic[T]):
    """An entry, for a caller that waits for it."""

    result: Future[T]
    attend: Callable[[float], Steps[None]]
    """See `Crew.attend`."""


class Backlog:
    """A forked process begins with an empty one."""

    def __init__(self, tls: ssl.SSLContext | None) -> None:
        self._tls = tls
        self._crews: dict[int, Crew] = {}

    def add(self, name: str, task: Task[T], *, is_precaution: bool = False) -> Ticket[T]:
        """Never blocks. `name` is for the log, so it omits the customer's key, which may be a secret."""
        result: Future[T] = Future()
        result.set_running_or_notify_cancel()  # Now a caller that stops waiting cannot cancel it.
        if (crew := self._crews.get(process := os.getpid())) is None:
            crew = self._crews.setdefault(process, Crew(self._tls))
            _crews[crew] = process
        crew.add(entry := Entry(name, task, now() + KEPT_SECONDS, result, is_precaution))
        return Ticket(result, partial(crew.attend, entry))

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
