"""Tells the nodes to forget an automatic id, once nobody can repeat or undo its call.

A late or lost release costs the nodes only memory. An early one could bill a call twice, or keep it from being undone.
"""

import os
import threading
from contextlib import suppress
from typing import ClassVar

from ._blocking_driver import Driver
from ._cluster import Cluster
from ._credentials import Trust
from ._exchange import OVERLOADED
from ._joining import MAXIMUM_BYTES
from ._places import Bound
from ._steps import Steps, now

LOOK_SECONDS = 2.0
"""So often, a thread looks for ids that no batch of calls has taken along."""
MANY_IDS = 256
"""So many leave at the first look that finds them. Fewer leave at the second."""
SENDING_SECONDS = 1.0


class Releaser:
    """Each client has one."""

    def __init__(self, cluster: Cluster, tls: Trust | None) -> None:
        self._cluster = cluster
        self._tls = tls
        self._couriers: dict[int, Courier] = {}

    def receipt(self, automatic_id: str) -> "Receipt":
        if (courier := self._couriers.get(process := os.getpid())) is None:
            courier = self._couriers.setdefault(process, Courier(self._cluster, self._tls, process))
        return Receipt(courier, automatic_id)

    def close(self) -> Steps[None]:
        """Sends what is released so far."""
        if courier := self._couriers.pop(os.getpid(), None):
            courier.closed.set()
        yield from _flush(self._cluster)


class Courier:
    """The thread of one process, which runs while there are receipts or released ids."""

    def __init__(self, cluster: Cluster, tls: Trust | None, process: int) -> None:
        self.process = process
        self.released = cluster.released
        self.held: set[str] = set()
        """The ids of the receipts that exist."""
        self.closed = threading.Event()
        self._cluster = cluster
        self._tls = tls
        self._running = threading.Lock()

    def hold(self, automatic_id: str) -> None:
        """The thread starts here, since starting it in a finalizer could deadlock."""
        self.held.add(automatic_id)
        if not self._running.locked():
            with suppress(RuntimeError):  # A program that is exiting gets no more threads.
                threading.Thread(target=self._work, name="millrace-releases", daemon=True).start()

    def _work(self) -> None:
        if not self._running.acquire(blocking=False):
            return
        driver, seen = Driver(self._tls, Bound(1, nodes=1)), None
        try:
            while not self.closed.wait(LOOK_SECONDS) and self._goes_on():
                self.released.ripen(now())
                if len(self.released.ids) >= MANY_IDS or (seen is not None and seen == self.released.oldest()):
                    driver.run(_flush(self._cluster))
                seen = self.released.oldest()
        finally:
            driver.close()

    def _goes_on(self) -> bool:
        """It gives up the lock before it looks, so that a new receipt either is seen or starts the next thread."""
        self._running.release()
        return bool(self.held or self.released.ids or self.released.late) and self._running.acquire(blocking=False)


class Receipt:
    """Stands for a call that the nodes remember. When the last reference to it is gone, it releases its `ids`.

    After a fork, either process may still undo the call, so neither releases them.
    """

    __slots__ = ("_courier", "_forks_before", "_id", "ids", "is_late")

    forks: ClassVar[int] = 0
    # When the interpreter exits, the module's globals may be gone before the last receipt.
    _process = staticmethod(os.getpid)
    _now = staticmethod(now)

    def __init__(self, courier: Courier, automatic_id: str) -> None:
        self.ids: tuple[str, ...] = ()
        self.is_late = False
        """An answer was slow, so the ids wait for a while before they are released."""
        self._id = automatic_id
        self._forks_before = self.forks
        self._courier = courier
        courier.hold(automatic_id)

    def __del__(self) -> None:
        """It takes no lock, since the garbage collector may run it in any thread, at any moment."""
        if (courier := getattr(self, "_courier", None)) is None:  # An exception has interrupted `__init__`.
            return
        if self._forks_before == self.forks and courier.process == self._process():
            if self.is_late:
                courier.released.late.extend([(self._now(), one) for one in self.ids])
            else:
                courier.released.ids.extend(self.ids)
        courier.held.discard(self._id)


def _flush(cluster: Cluster) -> Steps[None]:
    """The ids that an overloaded node has not read go once more now, and otherwise at the next look."""
    deadline, released, refusals = now() + SENDING_SECONDS, cluster.released, 0
    while refusals < 2 and (left := deadline - now()) > 0 and (ids := released.take(MAXIMUM_BYTES)):
        answer = yield from cluster.release(ids, left)
        if answer is not None and answer.problem == OVERLOADED:
            released.put_back(ids)
            refusals += 1
        elif answer is None or answer.status != 200:
            return


def _note_fork() -> None:
    Receipt.forks += 1


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_note_fork)
