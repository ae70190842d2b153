"""Sends the calls of one turn of an event loop together."""

import asyncio
from collections.abc import Sequence
from functools import partial

from ._asyncio_pool import Clock, Pool
from ._joining import Batch, Joiner, Waiter, deliver
from ._steps import Attempt, Outcome


class TaskJoiner:
    """A lone call is sent by its own task. A batch gets a new task, so that cancelling one call harms no other."""

    def __init__(self, pool: Pool, loop: asyncio.AbstractEventLoop, share: int) -> None:
        self._pool = pool
        self._loop = loop
        self._joiner = Joiner(share)
        self._is_gathering = False
        self._timer: asyncio.TimerHandle | None = None
        self._senders: dict[asyncio.Task[None], list[Waiter]] = {}

    async def join(self, attempt: Attempt) -> Outcome:
        outcome: asyncio.Future[Outcome] = self._loop.create_future()
        self._joiner.add(attempt, outcome)
        try:
            if not self._is_gathering:  # The first call of a turn lets the other tasks run.
                self._is_gathering = True
                try:
                    await asyncio.sleep(0)
                finally:
                    self._is_gathering = False
                if own := self._depart(attempt):
                    return (await self._send(own))[0]
            return await outcome
        except BaseException:
            if not self._loop.is_closed():
                outcome.cancel()
                self._depart_soon()
            raise

    def _depart(self, caller: Attempt | None = None) -> Batch | None:
        """Sends what may leave now. If the caller's attempt is alone in its request, it returns that instead."""
        if self._is_gathering:
            return None
        own = None
        while taken := self._joiner.take():
            batch, waiters = taken
            if batch.attempts == [caller]:
                own = batch
            else:
                sender = self._loop.create_task(self._carry(batch, waiters))
                self._senders[sender] = waiters
                sender.add_done_callback(partial(self._end, batch))
        if self._timer:
            self._timer.cancel()
        self._timer = self._loop.call_later(self._joiner.delay(), self._depart) if self._joiner.waiting else None
        return own

    def _depart_soon(self) -> None:
        """Also gives up the requests for which nobody waits any more."""
        for sender, waiters in self._senders.items():
            if all(waiter.done() for waiter in waiters):
                sender.cancel()
        if self._joiner.waiting:
            self._loop.call_soon(self._depart)

    async def _send(self, own: Batch) -> Sequence[Outcome]:
        try:
            return own.outcomes(await self._pool.send(own.step()))
        finally:
            self._joiner.end(own)
            if not self._loop.is_closed():
                self._depart_soon()

    async def _carry(self, batch: Batch, waiters: list[Waiter]) -> None:
        hasty: dict[float, list[Waiter]] = {}
        for attempt, waiter in zip(batch.attempts, waiters, strict=True):
            if attempt.timeout < batch.timeout:
                hasty.setdefault(attempt.timeout, []).append(waiter)
        step = batch.step()
        clocks = [Clock(self._loop, timeout, step.slices, partial(self._time_out, hasty[timeout])) for timeout in hasty]
        try:
            deliver(waiters, batch.outcomes(await self._pool.send(step)))
        except Exception as error:
            deliver(waiters, batch.outcomes(OSError(repr(error))))
        finally:
            for clock in clocks:
                clock.stop()

    def _time_out(self, waiters: list[Waiter]) -> None:
        deliver(waiters, len(waiters) * [TimeoutError()])
        self._depart_soon()

    def _end(self, batch: Batch, sender: asyncio.Task[None]) -> None:
        """This runs after the callers, so their next calls join those that have waited."""
        waiters = self._senders.pop(sender)
        if sender.cancelled():
            deliver(waiters, batch.outcomes(OSError("the task that sent the request was cancelled")))
        self._joiner.end(batch)
        self._depart()
