"""Performs steps in the calling thread."""

import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import CancelledError
from contextlib import suppress
from typing import cast

from ._blocking_joiner import ThreadJoiner
from ._blocking_pool import Pool
from ._credentials import Trust
from ._places import Bound, Places, Room
from ._regrets import Regrets
from ._steps import Attempt, AwaitPlace, GiveBack, IfInterrupted, Send, Sleep, Spawn, Steps, T, TakePlace


class ProcessState:
    """What belongs to one process. After a fork, two processes would read each other's answers from a shared pool."""

    def __init__(self, tls: Trust | None, bound: Bound) -> None:
        self.pool = Pool(tls)
        self.joiner = ThreadJoiner(self.pool, bound.share(joins=True))
        self.overload_joiner = ThreadJoiner(self.pool, bound.share(joins=True))
        """The slow requests of overloaded rules must hold up no others."""
        self.room = Room(bound)
        self.closed = threading.Event()


class Driver:
    def __init__(self, tls: Trust | None, bound: Bound) -> None:
        self._tls = tls
        self._bound = bound
        self._processes: dict[int, ProcessState] = {}

    def run(self, steps: Steps[T], stop: threading.Event | None = None, regrets: Regrets | None = None) -> T:
        """Once `stop` is set, the next pause raises `CancelledError`."""
        result: object = None
        room: Room | None = None
        try:
            while True:
                match step := steps.send(result):
                    case Attempt():
                        state = self._state()
                        result = (state.overload_joiner if step.call.backs_off else state.joiner).join(step)
                    case TakePlace():
                        room = self._state().room
                        result = room.places(step).take(id(steps))
                    case IfInterrupted() if regrets is not None:
                        regrets.append(step.action)
                    case AwaitPlace():
                        room = self._state().room
                        result = _await_place(room.places(step.place), id(steps), step)
                    case Send():
                        result = self._state().pool.send(step)
                    case Sleep(seconds) if stop is not None:
                        if stop.wait(seconds):
                            raise CancelledError
                    case Sleep(seconds):
                        time.sleep(seconds)
                    case Spawn(background):
                        with suppress(RuntimeError):  # A program that is exiting gets no more threads.
                            self.spawn(background, self._state().closed)
        except StopIteration as end:
            return cast(T, end.value)
        except BaseException:
            steps.close()
            if room:
                room.give_back(id(steps))
            raise

    def spawn(self, steps: Steps[object], shared_stop: threading.Event | None = None) -> Callable[[], None]:
        """Performs the steps in a thread. The result stops them."""
        stop = shared_stop or threading.Event()

        def work() -> None:
            with suppress(CancelledError):
                if not stop.is_set():
                    self.run(steps, stop)

        threading.Thread(target=work, name="millrace-client", daemon=True).start()
        return stop.set

    def close(self) -> None:
        if (state := self._processes.pop(os.getpid(), None)) is not None:
            state.closed.set()
            state.pool.close()

    def _state(self) -> ProcessState:
        process = os.getpid()
        if (state := self._processes.get(process)) is None:
            state = self._processes.setdefault(process, ProcessState(self._tls, self._bound))
        return state


def _await_place(places: Places, caller: int, step: AwaitPlace) -> GiveBack | None:
    turn = threading.Event()
    places.join(caller, turn.set, step.goes_first, step.subject)
    while not turn.wait(step.timeout) and step.waits_on():
        pass
    return places.leave(caller)
