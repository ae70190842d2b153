"""Keeps the reservations open whose callers have named no `ttl`.

A daemon thread does that, for both clients. So a blocked event loop loses no reservation, and no program waits for it.
"""

import os
import threading
from collections.abc import Iterator
from concurrent.futures import CancelledError
from contextlib import suppress
from typing import Protocol

from ._blocking_driver import Driver
from ._credentials import Trust
from ._errors import InvalidCall, Unavailable, warn_once
from ._joining import MAXIMUM_CALLS
from ._lockstep import in_lockstep
from ._places import Bound
from ._steps import Steps, now

DEFAULT_TTL = 60
RENEWAL_SECONDS = 10
ATTEMPTS_SECONDS = 10
"""A renewal is repeated for this long. The client's own timeout may be too short."""
LONGEST_SECONDS = 3600
"""The cluster renews no reservation beyond this age."""


class Renewable(Protocol):
    @property
    def is_withdrawn(self) -> bool: ...

    def renew(self, timeout: float) -> Steps[object]: ...


def renew_at_once(booking: Renewable) -> Steps[None]:
    """For a reservation that an earlier run of its job has made. It may expire before the next round."""
    with suppress(Unavailable, InvalidCall):
        yield from booking.renew(ATTEMPTS_SECONDS)


class Renewer:
    """Each client has one. A forked process renews only the reservations that it has made itself."""

    def __init__(self, tls: Trust | None) -> None:
        self._tls = tls
        self._rounds: dict[int, Rounds] = {}

    def add(self, booking: Renewable) -> None:
        if (rounds := self._rounds.get(process := os.getpid())) is None:
            rounds = self._rounds.setdefault(process, Rounds(self._tls))
        rounds.add(booking)

    def discard(self, booking: Renewable) -> None:
        """It takes no lock, since the garbage collector may run it in any thread, at any moment."""
        if rounds := self._rounds.get(os.getpid()):
            rounds.starts.pop(booking, None)

    def close(self) -> None:
        if rounds := self._rounds.pop(os.getpid(), None):
            rounds.closed.set()


class Rounds:
    """The thread of one process, which runs while there are reservations."""

    def __init__(self, tls: Trust | None) -> None:
        self.starts: dict[Renewable, float] = {}
        self.closed = threading.Event()
        self._tls = tls
        self._thread: threading.Thread | None = None
        self._lock = threading.RLock()

    def add(self, booking: Renewable) -> None:
        with self._lock:
            self.starts[booking] = now()
            if self._thread is None or not self._thread.is_alive():
                self._thread = threading.Thread(target=self._work, name="millrace-renewals", daemon=True)
                with suppress(RuntimeError):  # A program that is exiting gets no more threads.
                    self._thread.start()

    def _work(self) -> None:
        began = now()
        while not self.closed.wait(max(0, began + RENEWAL_SECONDS - now())) and self._goes_on():
            began, driver = now(), Driver(self._tls, Bound(1, nodes=1))
            try:
                due = list(self._due(began))
                for first in range(0, len(due), MAXIMUM_CALLS):
                    driver.run(in_lockstep(list(map(self._renew, due[first : first + MAXIMUM_CALLS]))), self.closed)
            except CancelledError:
                pass
            except Exception as error:  # The next round needs this thread.
                warn_once(f"the renewals of reservations have met {error!r}, and are repeated")
            finally:
                driver.close()

    def _goes_on(self) -> bool:
        with self._lock:
            if not self.starts:
                self._thread = None
            return self._thread is not None

    def _due(self, time: float) -> Iterator[Renewable]:
        """Most reservations end before they are old enough for a renewal."""
        for booking, start in self.starts.copy().items():
            if booking.is_withdrawn or time - start >= LONGEST_SECONDS:
                self.starts.pop(booking, None)
            elif time - start >= RENEWAL_SECONDS:
                yield booking

    def _renew(self, booking: Renewable) -> Steps[None]:
        """An outage of any length does not end the renewals: without a leader, no reservation ages."""
        if booking not in self.starts or self.closed.is_set():
            return
        try:
            yield from booking.renew(ATTEMPTS_SECONDS)
        except Unavailable:
            pass
        except InvalidCall as error:
            if error.code != "no-open-reservation":
                warn_once(f"reservations are not renewed, so they expire after a minute: {error.code}")
            elif self.starts.pop(booking, None) and error.reason == "expired":
                warn_once("a reservation has expired before its renewal arrived; its commit will still count")
