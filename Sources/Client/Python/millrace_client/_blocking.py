"""The blocking client."""

from __future__ import annotations

import functools
import os
import ssl
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import CancelledError
from contextlib import suppress
from typing import Concatenate, ParamSpec, Self, TypeVar, cast, overload

import httpcore2

from ._answers import Settlement
from ._calls import Calls
from ._reservation import BaseReservation, Hold
from ._settings import BaseClient
from ._slot import BaseSlot, Lease, lost
from ._steps import NETWORK_ERRORS, POOL_SETTINGS, Send, Sleep, Spawn, Steps, T

P = ParamSpec("P")
S = TypeVar("S")


class Driver:
    """Performs steps in the calling thread."""

    def __init__(self, tls: ssl.SSLContext | None) -> None:
        self._tls = tls
        self._pools: dict[int, httpcore2.ConnectionPool] = {}

    def run(self, steps: Steps[T], stop: threading.Event | None = None) -> T:
        """Once `stop` is set, the next pause raises `CancelledError`."""
        result: object = None
        while True:
            try:
                step = steps.send(result)
            except StopIteration as end:
                return cast(T, end.value)
            result = None
            match step:
                case Send():
                    result = self._send(step)
                case Sleep(seconds) if stop is not None:
                    if stop.wait(seconds):
                        raise CancelledError
                case Sleep(seconds):
                    time.sleep(seconds)
                case Spawn(background):
                    self.spawn(background)

    def spawn(self, steps: Steps[None], stop: threading.Event | None = None) -> None:
        def work() -> None:
            with suppress(CancelledError):
                self.run(steps, stop)

        threading.Thread(target=work, name="millrace-client", daemon=True).start()

    def close(self) -> None:
        if (pool := self._pools.pop(os.getpid(), None)) is not None:
            pool.close()

    def _send(self, step: Send) -> httpcore2.Response | Exception:
        timeouts = dict.fromkeys(("connect", "write", "read"), step.timeout)
        try:
            return self._pool().request(
                step.method, step.url, headers=step.headers, content=step.body, extensions={"timeout": timeouts}
            )
        except NETWORK_ERRORS as error:
            return error

    def _pool(self) -> httpcore2.ConnectionPool:
        """Each process has its own. After a fork, two processes would read each other's answers from a shared one."""
        process = os.getpid()
        if (pool := self._pools.get(process)) is None:
            pool = self._pools.setdefault(process, httpcore2.ConnectionPool(self._tls, **POOL_SETTINGS))
        return pool


class Reservation(BaseReservation):
    """Tokens that the cluster holds for work in progress.

    A `with` block raises `Refused` if the reservation was refused, and cancels it if the block ends without a commit.
    """

    def __init__(self, driver: Driver, hold: Hold) -> None:
        super().__init__(hold)
        self._driver = driver

    @overload
    def commit(self, actual: int) -> Settlement: ...
    @overload
    def commit(self, actual: Sequence[int]) -> list[Settlement]: ...
    def commit(self, actual: int | Sequence[int]) -> Settlement | list[Settlement]:
        return self._driver.run(self._hold.commit(actual))

    def cancel(self) -> None:
        self._driver.run(self._hold.cancel())

    commit.__doc__ = Hold.commit.__doc__
    cancel.__doc__ = Hold.cancel.__doc__

    def __enter__(self) -> Self:
        self._hold.require()
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._driver.run(self._hold.leave(has_failed=kind is not None))


class Slot(BaseSlot):
    """The right to have one request in progress.

    A `with` block raises `Refused` if no slot was free. A thread renews the lease until the block ends and gives the
    slot back. Nothing can interrupt blocking work, so long work should check `held`. If the lease was lost, the end of
    the block raises `SlotLost`.
    """

    def __init__(self, driver: Driver, lease: Lease) -> None:
        super().__init__(lease)
        self._driver = driver
        self._stop = threading.Event()

    def __enter__(self) -> Self:
        self._lease.require()
        self._driver.spawn(self._lease.keep(), self._stop)
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._stop.set()
        if not self._driver.run(self._lease.release()) and kind is None:
            raise lost()


def _call(call: Callable[Concatenate[Calls, P], Steps[T]]) -> Callable[Concatenate[Client, P], T]:
    def method(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return self._driver.run(call(self._calls, *args, **kwargs))

    functools.update_wrapper(method, call)
    return method


def _block(
    call: Callable[Concatenate[Calls, P], Steps[S]], wrap: Callable[[Driver, S], T]
) -> Callable[Concatenate[Client, P], T]:
    def method(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> T:
        return wrap(self._driver, self._driver.run(call(self._calls, *args, **kwargs)))

    functools.update_wrapper(method, call)
    return method


def _list(
    call: Callable[Concatenate[Calls, P], Iterator[Steps[list[T]]]],
) -> Callable[Concatenate[Client, P], Iterator[T]]:
    def method(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        for page in call(self._calls, *args, **kwargs):
            yield from self._driver.run(page)

    functools.update_wrapper(method, call)
    return method


class Client(BaseClient):
    """A blocking client of a Millrace cluster. Make one, and share it among threads. It may be made before a fork.

    A call is repeated at the next node until it has a verdict. It raises `Unavailable` if there is none in time, and
    `InvalidCall` if the call is wrong. A refusal is a `Decision` that is not `allowed`.
    """

    acquire = _call(Calls.acquire)
    acquire_all = _call(Calls.acquire_all)
    reserve = _block(Calls.reserve, Reservation)
    reserve_all = _block(Calls.reserve_all, Reservation)
    charge = _call(Calls.charge)
    charge_all = _call(Calls.charge_all)
    refund = _call(Calls.refund)
    take_slot = _block(Calls.take_slot, Slot)
    key_state = _call(Calls.key_state)
    set_key = _call(Calls.set_key)
    set_keys = _call(Calls.set_keys)
    grant = _call(Calls.grant)
    reset = _call(Calls.reset)
    delete_key = _call(Calls.delete_key)
    keys = _list(Calls.keys)
    usage = _list(Calls.usage)
    key_usage = _list(Calls.key_usage)
    notices = _list(Calls.notices)

    def _open(self, tls: ssl.SSLContext | None) -> None:
        self._driver = Driver(tls)

    def close(self) -> None:
        """Closes the connections. A later call opens new ones."""
        self._driver.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
