"""The bound on the calls in flight."""

import math
import threading
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import TypeAlias

from ._kinds import MAXIMUM_SUBJECTS, Subject
from ._steps import GiveBack, TakePlace

Wake: TypeAlias = Callable[[], object]

JOINED_PLACES = 1024


class DefaultBound(int):
    """Tells a bound that nobody has chosen from one that somebody has set to the same number."""


DEFAULT_BOUND = DefaultBound(64)


@dataclass(frozen=True, slots=True)
class Bound:
    """How many calls are in flight. Joined calls need no connection each, so by default they have more places."""

    count: int
    nodes: int

    def places(self, joins: bool) -> int:
        return JOINED_PLACES if joins and isinstance(self.count, DefaultBound) else self.count

    def share(self, joins: bool) -> int:
        """The places that one node may hold. Otherwise a node that has just stalled would get them all."""
        return math.ceil(self.places(joins) / self.nodes)


class Places:
    """A semaphore that serves each rule's callers in order, and the rules in turn, for threads and for tasks.

    It knows its callers by a number. So one that an exception has interrupted at any line can `give_back` again.
    The queues hold only callers who are waiting right now, and each of them leaves at its timeout.
    """

    def __init__(self, count: int) -> None:
        self._count = count
        self._holders: set[int] = set()
        self._first: OrderedDict[int, Wake] = OrderedDict()
        self._lines: OrderedDict[Subject | None, OrderedDict[int, Wake]] = OrderedDict()
        self._subjects: dict[int, Subject | None] = {}
        # The garbage collector may end an abandoned call, which gives its place back, while this is held.
        self._lock = threading.RLock()

    def take(self, caller: int) -> GiveBack | None:
        """Takes a place if one is free."""
        with self._lock:
            if len(self._holders) >= self._count:
                return None
            self._holders.add(caller)
            return partial(self.give_back, caller)

    def join(self, caller: int, wake: Wake, goes_first: bool, subject: Subject | None) -> None:
        """Calls `wake` once the caller has a place. The caller must `leave` or `give_back` in any case."""
        with self._lock:
            self._subjects[caller] = subject
            line = self._first if goes_first else self._lines.get(subject) or OrderedDict()
            line[caller] = wake
            if not goes_first:
                self._lines[subject] = line
            self._serve()

    def leave(self, caller: int) -> GiveBack | None:
        """Leaves the queue. The result is None unless the caller has a place."""
        with self._lock:
            self._first.pop(caller, None)
            if line := self._lines.get(self._subjects.get(caller)):
                line.pop(caller, None)
            self._subjects.pop(caller, None)
            return partial(self.give_back, caller) if caller in self._holders else None

    def give_back(self, caller: int) -> None:
        """Gives up whatever the caller has: a place, a position in the queue, or nothing."""
        with self._lock:
            self._holders.discard(caller)
            if self._subjects:
                self.leave(caller)
                self._serve()

    def _serve(self) -> None:
        while queue := self._first or self._next_line():
            caller = next(iter(queue))
            if caller not in self._holders and len(self._holders) >= self._count:
                return
            self._holders.add(caller)
            if queue is not self._first and (subject := self._subjects.get(caller)) in self._lines:
                self._lines.move_to_end(subject)
            if wake := queue.get(caller):
                wake()
            queue.pop(caller, None)

    def _next_line(self) -> OrderedDict[int, Wake] | None:
        while self._lines:
            subject, line = next(iter(self._lines.items()))
            if line:
                return line
            self._lines.pop(subject, None)
        return None


class Room:
    """The places of one process or event loop."""

    def __init__(self, bound: Bound) -> None:
        self.alone = Places(bound.count)
        self.joined = Places(JOINED_PLACES) if isinstance(bound.count, DefaultBound) else self.alone
        self._bound = bound
        self._backing_off: dict[Subject, Places] = {}
        """Each overloaded rule has places of its own."""

    def places(self, wanted: TakePlace) -> Places:
        if wanted.backs_off is None:
            return self.joined if wanted.joins else self.alone
        if len(self._backing_off) > MAXIMUM_SUBJECTS:
            self._backing_off.clear()
        rule, count = wanted.backs_off, self._bound.places(joins=True)
        return self._backing_off.get(rule) or self._backing_off.setdefault(rule, Places(count))

    def give_back(self, caller: int) -> None:
        for places in (self.alone, self.joined, *self._backing_off.copy().values()):
            places.give_back(caller)
