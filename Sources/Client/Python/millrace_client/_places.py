"""The bound on the calls in flight."""

import threading
from collections import OrderedDict
from collections.abc import Callable
from typing import TypeAlias

Wake: TypeAlias = Callable[[], object]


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
