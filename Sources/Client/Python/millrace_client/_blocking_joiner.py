"""Sends the calls of all waiting threads together."""

import queue
import threading
from collections.abc import Sequence

from ._blocking_pool import Pool
from ._joining import Batch, Joiner, Waiter, deliver, longest_wait
from ._steps import Attempt, Outcome

IDLE_SECONDS = 5


class Caller:
    """A thread that waits for an outcome. A bare lock costs a fraction of a future."""

    __slots__ = ("_arrival", "is_done", "outcome")

    def __init__(self) -> None:
        self.outcome: Outcome = None
        self.is_done = False
        self._arrival = threading.Lock()
        self._arrival.acquire()

    def done(self) -> bool:
        return self.is_done

    def set_result(self, outcome: Outcome) -> None:
        self.outcome, self.is_done = outcome, True
        self._arrival.release()

    def wait(self, seconds: float) -> bool:
        return self._arrival.acquire(timeout=seconds)


class ThreadJoiner:
    """A lone call is sent by its own thread. A batch has another, so that interrupting one call harms no other."""

    def __init__(self, pool: Pool, share: int) -> None:
        self._pool = pool
        self._joiner = Joiner(share)
        self._departures: queue.SimpleQueue[tuple[Batch, list[Waiter]]] = queue.SimpleQueue()
        self._idle_senders = 0
        # The garbage collector may run a `finally` that makes a call, while this is held.
        self._lock = threading.RLock()

    def join(self, attempt: Attempt) -> Outcome:
        caller = Caller()
        try:
            with self._lock:
                self._joiner.add(attempt, caller)
                own = self._depart(attempt)
            return self._send(own)[0] if own else self._await(attempt, caller)
        except BaseException:
            with self._lock:  # From now on, the attempt has either left or never will.
                caller.is_done = True
            raise

    def _await(self, attempt: Attempt, caller: Caller) -> Outcome:
        """Time passes in slices, as in `Send`. The request may have a longer timeout, for another call's sake."""
        left, pause = attempt.timeout, longest_wait(attempt.timeout)
        while not caller.wait(pause):
            if attempt.node is None:
                with self._lock:
                    if attempt.node is None:  # An exception may have hit the thread that had taken it out.
                        self._joiner.add(attempt, caller)
                    self._depart()
            elif (left := left - pause) <= -pause:
                return TimeoutError()
        return caller.outcome

    def _depart(self, caller: Attempt | None = None) -> Batch | None:
        """Sends what may leave now. If the caller's attempt is alone in its request, it returns that instead."""
        own = None
        while taken := self._joiner.take():
            if taken[0].attempts == [caller]:
                own = taken[0]
            else:
                self._hand_over(*taken)
        return own

    def _hand_over(self, batch: Batch, waiters: list[Waiter]) -> None:
        if self._idle_senders:
            self._idle_senders -= 1
        else:
            try:
                threading.Thread(target=self._work, name="millrace-batches", daemon=True).start()
            except RuntimeError:  # A program that is exiting gets no more threads, so each caller sends its own call.
                self._joiner.end(batch)
                return deliver(waiters, len(waiters) * [None])
        return self._departures.put((batch, waiters))

    def _send(self, batch: Batch) -> Sequence[Outcome]:
        try:
            return batch.outcomes(self._pool.send(batch.step()))
        finally:
            with self._lock:
                self._joiner.end(batch)
                self._depart()

    def _work(self) -> None:
        while True:
            try:
                self._carry(*self._departures.get(timeout=IDLE_SECONDS))
            except queue.Empty:
                with self._lock:
                    if self._idle_senders:
                        self._idle_senders -= 1
                        return

    def _carry(self, batch: Batch, waiters: list[Waiter]) -> None:
        try:
            outcomes = batch.outcomes(self._pool.send(batch.step()))
        except Exception as error:
            outcomes = batch.outcomes(OSError(repr(error)))
        deliver(waiters, outcomes)
        with self._lock:
            self._joiner.end(batch)
            self._idle_senders += 1
            self._depart()
