"""Performs steps in the running event loop."""

import asyncio
import weakref
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, cast

from ._asyncio_joiner import TaskJoiner
from ._asyncio_pool import Pool
from ._credentials import Trust
from ._http import MAXIMUM_IDLE_SECONDS
from ._places import Bound, Places, Room
from ._regrets import Regrets
from ._steps import Attempt, AwaitPlace, GiveBack, IfInterrupted, Send, Sleep, Spawn, Steps, T, TakePlace


class LoopState:
    """What belongs to one event loop. A connection works only in the loop that has opened it.

    The loop owns this, through a timer, and the driver has only a weak reference. Otherwise the driver would keep every
    loop alive that a program has dropped without closing it, with all its files.
    """

    def __init__(self, driver: "Driver", loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.pool = Pool(driver.tls, loop)
        self.joiner = TaskJoiner(self.pool, loop, driver.bound.share(joins=True))
        self.overload_joiner = TaskJoiner(self.pool, loop, driver.bound.share(joins=True))
        """The slow requests of overloaded rules must hold up no others."""
        self.room = Room(driver.bound)
        self.chores: set[asyncio.Task[Any]] = set()
        """The tasks that must finish."""
        self.probes: set[asyncio.Task[Any]] = set()
        self._stay()

    def close(self) -> None:
        self._timer.cancel()
        self.pool.close()

    def _stay(self) -> None:
        self._timer = self.loop.call_later(MAXIMUM_IDLE_SECONDS, self._stay)


class Driver:
    def __init__(self, tls: Trust | None, bound: Bound) -> None:
        self.tls = tls
        self.bound = bound
        # A state keeps its loop alive, so no other loop can have that id meanwhile.
        self._states: weakref.WeakValueDictionary[int, LoopState] = weakref.WeakValueDictionary()
        weakref.finalize(self, _abandon, self._states).atexit = False

    async def run(self, steps: Steps[T], regrets: Regrets | None = None) -> T:
        result: object = None
        state = self._state()
        try:
            while True:
                step = steps.send(result)
                if type(step) is Attempt:  # `match` takes several times as long.
                    result = await (state.overload_joiner if step.call.backs_off else state.joiner).join(step)
                elif type(step) is TakePlace:
                    result = state.room.places(step).take(id(steps))
                elif type(step) is IfInterrupted and regrets is not None:
                    regrets.append(step.action)
                elif type(step) is AwaitPlace:
                    result = await _await_place(state.room.places(step.place), id(steps), state.loop, step)
                elif type(step) is Send:
                    result = await state.pool.send(step)
                elif type(step) is Sleep:
                    await asyncio.sleep(step.seconds)
                elif type(step) is Spawn:
                    _start(self.run(step.steps), self._state().probes)
        except StopIteration as end:
            return cast(T, end.value)
        except BaseException:
            steps.close()
            state.room.give_back(id(steps))
            raise

    def spawn(self, loop: asyncio.AbstractEventLoop, steps: Steps[None]) -> Callable[[], None]:
        """Performs the steps in that loop until the client closes, or the result is called. Any thread may do both."""
        tasks: list[asyncio.Task[None]] = []

        def soon(action: Callable[[], object]) -> None:
            with suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(action)

        soon(lambda: tasks.append(_start(self.run(steps), self._state().probes)))
        return lambda: soon(lambda: tasks[0].cancel())

    async def finish(self, steps: Steps[T]) -> T:
        """Goes on with the steps even if the caller is cancelled. Then asyncio logs their error, if they have one."""
        return await _outcome(_start(self.run(steps), self._state().chores))

    async def detach(self, work: Coroutine[Any, Any, T], drop: Callable[[T], None]) -> T:
        """Goes on with the work even if the caller is cancelled. Then `drop` gets its result."""

        def drop_result(task: asyncio.Task[T]) -> None:
            if not task.cancelled() and task.exception() is None:
                drop(task.result())

        task = _start(work, self._state().chores)
        try:
            return await _outcome(task)
        except BaseException:
            if task.done():
                drop_result(task)
            else:
                task.add_done_callback(drop_result)
            raise

    async def finish_chores(self) -> None:
        while chores := self._state().chores:
            await asyncio.wait(chores)

    async def close(self) -> None:
        await self.finish_chores()
        state = self._state()
        for probe in state.probes:
            probe.cancel()
        await asyncio.gather(*state.probes, return_exceptions=True)
        self._states.pop(id(state.loop), None)
        state.close()
        await asyncio.sleep(0)  # The loop closes the sockets in its next round.

    def _state(self) -> LoopState:
        loop = asyncio.get_running_loop()
        if (state := self._states.get(id(loop))) is None:
            state = self._states[id(loop)] = LoopState(self, loop)
        return state


def _abandon(states: weakref.WeakValueDictionary[int, LoopState]) -> None:
    """Closes the connections of a client that the program has dropped."""
    for state in list(states.values()):
        with suppress(RuntimeError):  # The loop is closed.
            state.loop.call_soon_threadsafe(state.close)


async def _await_place(
    places: Places, caller: int, loop: asyncio.AbstractEventLoop, step: AwaitPlace
) -> GiveBack | None:
    turn: asyncio.Future[None] = loop.create_future()

    def wake() -> None:
        if not turn.done() and not loop.is_closed():
            turn.set_result(None)

    timer: asyncio.TimerHandle

    def time_out() -> None:
        nonlocal timer
        if step.waits_on():
            timer = loop.call_later(step.timeout, time_out)
        else:
            wake()

    timer = loop.call_later(step.timeout, time_out)
    try:
        places.join(caller, wake, step.goes_first, step.subject)
        await turn
    finally:
        timer.cancel()
    return places.leave(caller)


def _start(work: Coroutine[Any, Any, T], tasks: set[asyncio.Task[Any]]) -> asyncio.Task[T]:
    task = asyncio.create_task(work)
    tasks.add(task)
    task.add_done_callback(tasks.discard)
    return task


async def _outcome(task: asyncio.Task[T]) -> T:
    """Unlike `await task`, this does not pass a cancellation on to the task."""
    ended = task.get_loop().create_future()
    task.add_done_callback(lambda _: None if ended.done() else ended.set_result(None))
    await ended
    return task.result()
