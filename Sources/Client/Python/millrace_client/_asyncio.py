"""The client for asyncio."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine, Generator, Iterator, Mapping, Sequence
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from functools import partial
from types import GenericAlias, TracebackType
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar, overload

from ._answers import Settlement
from ._asyncio_driver import Driver
from ._calls import Calls
from ._credentials import Trust
from ._places import Bound
from ._regrets import Regrets
from ._reservation import BaseReservation, Hold
from ._settings import BaseClient
from ._signatures import describe, entry_of, result_of
from ._slot import BaseSlot, Lease, lost
from ._steps import Steps, T

P = ParamSpec("P")
S = TypeVar("S")
Block = TypeVar("Block", bound=AbstractAsyncContextManager[Any, None])


class AsyncReservation(BaseReservation):
    """Tokens that the cluster holds for work in progress.

    An `async with` block raises `Refused` if the reservation was refused, and cancels it if the block ends without a
    commit. If the work has noted its `progress`, it commits the last number instead, however the block is left. A
    commit or a cancel that has begun goes on even if its task is cancelled.
    """

    def __init__(self, driver: Driver, hold: Hold) -> None:
        super().__init__(hold, partial(driver.spawn, asyncio.get_running_loop()))
        self._driver = driver

    @overload
    async def commit(self, actual: int, *, labels: Mapping[str, str] | None = None) -> Settlement: ...
    @overload
    async def commit(self, actual: Sequence[int], *, labels: Mapping[str, str] | None = None) -> list[Settlement]: ...
    async def commit(
        self, actual: int | Sequence[int], *, labels: Mapping[str, str] | None = None
    ) -> Settlement | list[Settlement]:
        return await self._driver.finish(self._hold.commit(actual, labels))

    async def cancel(self) -> None:
        await self._driver.finish(self._hold.cancel())

    commit.__doc__ = Hold.commit.__doc__
    cancel.__doc__ = Hold.cancel.__doc__

    def _drop(self) -> None:
        self._hold.drop()

    async def __aenter__(self) -> Self:
        self._hold.require()
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        await self._driver.finish(self._hold.leave(has_failed=kind is not None))


class AsyncSlot(BaseSlot):
    """The right to have one request in progress.

    An `async with` block raises `Refused` if no slot was free. A task renews the lease until the block ends and gives
    the slot back. If the lease is lost, the block is cancelled and raises `SlotLost`.
    """

    def __init__(self, driver: Driver, lease: Lease) -> None:
        super().__init__(lease)
        self._driver = driver

    async def __aenter__(self) -> Self:
        self._lease.require()
        # A timeout without a deadline tells its own cancellation from that of others.
        self._scope = await asyncio.timeout(None).__aenter__()
        self._renewals = asyncio.create_task(self._keep())
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._renewals.cancel()
        try:
            await self._scope.__aexit__(kind, error, traceback)
        except TimeoutError:
            raise lost() from error
        if not await self._driver.finish(self._lease.release()) and kind is None:
            raise lost()

    async def _keep(self) -> None:
        await self._driver.run(self._lease.keep())
        self._scope.reschedule(0)


class Pending(Generic[Block]):
    """A reservation or a slot that is yet to be taken. Await it, or use it in `async with`."""

    def __init__(self, taking: Coroutine[Any, Any, Block]) -> None:
        self._taking = taking

    def __await__(self) -> Generator[Any, None, Block]:
        return self._taking.__await__()

    async def __aenter__(self) -> Block:
        self._block = await self._taking
        await self._block.__aenter__()
        return self._block

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self._block.__aexit__(kind, error, traceback)


def _call(
    call: Callable[Concatenate[Calls, P], Steps[T]], *, must_finish: bool = False
) -> Callable[Concatenate[AsyncClient, P], Coroutine[Any, Any, T]]:
    async def method(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> T:
        steps, regrets = call(self._calls, *args, **kwargs), Regrets()
        try:
            return await (self._driver.finish(steps) if must_finish else self._driver.run(steps, regrets))
        except BaseException as error:
            regrets.act_on(error)
            raise

    describe(method, call, "AsyncClient", result_of(call))
    return method


def _block(
    call: Callable[Concatenate[Calls, P], Steps[S]],
    wrap: Callable[[Driver, S], Block],
    drop: Callable[[Block], None] | None = None,
) -> Callable[Concatenate[AsyncClient, P], Pending[Block]]:
    """With `drop`, the call goes on if its task is cancelled, and that function gets the result."""

    async def take(driver: Driver, steps: Steps[S]) -> Block:
        regrets = Regrets()
        try:
            return wrap(driver, await driver.run(steps, regrets))
        except BaseException as error:
            regrets.act_on(error)
            raise

    async def begin(driver: Driver, steps: Steps[S]) -> Block:
        return await (driver.detach(take(driver, steps), drop) if drop else take(driver, steps))

    def method(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> Pending[Block]:
        return Pending(begin(self._driver, call(self._calls, *args, **kwargs)))

    describe(method, call, "AsyncClient", GenericAlias(Pending, wrap))
    return method


def _list(
    call: Callable[Concatenate[Calls, P], Iterator[Steps[list[T]]]],
) -> Callable[Concatenate[AsyncClient, P], AsyncIterator[T]]:
    async def method(self: AsyncClient, /, *args: P.args, **kwargs: P.kwargs) -> AsyncIterator[T]:
        for page in call(self._calls, *args, **kwargs):
            for entry in await self._driver.run(page):
                yield entry

    describe(method, call, "AsyncClient", GenericAlias(AsyncIterator, entry_of(call)))
    return method


class AsyncClient(BaseClient):
    """A client of a Millrace cluster for asyncio, with the methods of `Client`.

    If a task is cancelled, its charge, commit or refund goes on in the background, and its reservation or its `acquire`
    under a meter is undone there. `aclose` waits for that. Its other calls may or may not count.
    """

    _blocks = False

    acquire = _call(Calls.acquire)
    acquire_all = _call(Calls.acquire_all)
    reserve = _block(Calls.reserve, AsyncReservation, AsyncReservation._drop)
    reserve_all = _block(Calls.reserve_all, AsyncReservation, AsyncReservation._drop)
    charge = _call(Calls.charge, must_finish=True)
    charge_all = _call(Calls.charge_all, must_finish=True)
    refund = _call(Calls.refund, must_finish=True)
    take_slot = _block(Calls.take_slot, AsyncSlot)
    key_state = _call(Calls.key_state)
    set_key = _call(Calls.set_key)
    set_keys = _call(Calls.set_keys)
    change = _call(Calls.change)
    grant = _call(Calls.grant)
    reset = _call(Calls.reset)
    delete_key = _call(Calls.delete_key)
    keys = _list(Calls.keys)
    usage = _list(Calls.usage)
    key_usage = _list(Calls.key_usage)
    notices = _list(Calls.notices)
    journal = _call(Calls.journal)
    acknowledge_journal = _call(Calls.acknowledge_journal)

    def _open(self, tls: Trust | None, bound: Bound) -> None:
        self._driver = Driver(tls, bound)

    async def aclose(self) -> None:
        """Finishes what cancelled tasks have left, and then does what `Client.close` does."""
        await self._driver.finish_chores()
        self._renewer.close()
        await self._driver.run(self._backlog.close())
        await self._driver.run(self._releaser.close())
        await self._driver.close()

    @asynccontextmanager
    async def lifespan(self, app: object) -> AsyncIterator[None]:
        """Closes the client when an ASGI application shuts down, as in `FastAPI(lifespan=limiter.lifespan)`.

        After SIGTERM, uvicorn ends the process without `atexit`, so nothing else could bill the open streams.
        """
        async with self:
            yield

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()
