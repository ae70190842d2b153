"""The bound on the calls in flight."""

import math
import threading
from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeAlias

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
    """A semaphore that serves its callers in order, for threads and for tasks.

    The queues hold only callers who are waiting right now, and each of them leaves at its timeout.
    """

    def __init__(self, count: int) -> None:
        self._free = count
        self._first: OrderedDict[Wake, None] = OrderedDict()
        self._others: OrderedDict[Wake, None] = OrderedDict()
        # The garbage collector may end an abandoned call, which gives its place back, while this is held.
        self._lock = threading.RLock()

    def take(self) -> bool:
        """Takes a place if one is free."""
        with self._lock:
            if self._free == 0:
                return False
            self._free -= 1
            return True

    def join(self, wake: Wake, goes_first: bool) -> None:
        """Calls `wake` once the caller has a place. The caller must call `leave` in any case."""
        with self._lock:
            if self.take():
                wake()
            else:
                (self._first if goes_first else self._others)[wake] = None

    def leave(self, wake: Wake) -> bool:
        """Leaves the queue, and returns whether the caller has a place."""
        with self._lock:
            for queue in (self._first, self._others):
                if wake in queue:
                    del queue[wake]
                    return False
            return True

    def give_back(self) -> None:
        with self._lock:
            if queue := self._first or self._others:
                wake, _ = queue.popitem(last=False)
                wake()
            else:
                self._free += 1


class Room:
    """The places of one process or event loop."""

    def __init__(self, bound: Bound) -> None:
        self.alone = Places(bound.count)
        self.joined = Places(JOINED_PLACES) if isinstance(bound.count, DefaultBound) else self.alone

    def places(self, joins: bool) -> Places:
        return self.joined if joins else self.alone

    def take(self, joins: bool) -> Callable[[], None] | None:
        """Takes a place if one is free. The result gives it back."""
        places = self.joined if joins else self.alone
        return places.give_back if places.take() else None
