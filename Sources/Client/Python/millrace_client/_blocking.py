"""The blocking client."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from types import GenericAlias
from typing import Concatenate, ParamSpec, Self, TypeVar, overload

from ._answers import Settlement
from ._blocking_driver import Driver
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


class Reservation(BaseReservation):
    """Tokens that the cluster holds for work in progress.

    A `with` block raises `Refused` if the reservation was refused, and cancels it if the block ends without a commit.
    If the work has noted its `progress`, it commits the last number instead, however the block is left.
    """

    def __init__(self, driver: Driver, hold: Hold) -> None:
        super().__init__(hold, driver.spawn)
        self._driver = driver

    @overload
    def commit(self, actual: int, *, labels: Mapping[str, str] | None = None) -> Settlement: ...
    @overload
    def commit(self, actual: Sequence[int], *, labels: Mapping[str, str] | None = None) -> list[Settlement]: ...
    def commit(
        self, actual: int | Sequence[int], *, labels: Mapping[str, str] | None = None
    ) -> Settlement | list[Settlement]:
        return self._driver.run(self._hold.commit(actual, labels))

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

    def __enter__(self) -> Self:
        self._lease.require()
        self._stop = self._driver.spawn(self._lease.keep())
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self._stop()
        if not self._driver.run(self._lease.release()) and kind is None:
            raise lost()


def _call(call: Callable[Concatenate[Calls, P], Steps[T]]) -> Callable[Concatenate[Client, P], T]:
    def method(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> T:
        regrets = Regrets()
        try:
            return self._driver.run(call(self._calls, *args, **kwargs), None, regrets)
        except BaseException as error:
            regrets.act_on(error)
            raise

    describe(method, call, "Client", result_of(call))
    return method


def _block(
    call: Callable[Concatenate[Calls, P], Steps[S]], wrap: Callable[[Driver, S], T]
) -> Callable[Concatenate[Client, P], T]:
    def method(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> T:
        regrets = Regrets()
        try:
            return wrap(self._driver, self._driver.run(call(self._calls, *args, **kwargs), None, regrets))
        except BaseException as error:
            regrets.act_on(error)
            raise

    describe(method, call, "Client", wrap)
    return method


def _list(
    call: Callable[Concatenate[Calls, P], Iterator[Steps[list[T]]]],
) -> Callable[Concatenate[Client, P], Iterator[T]]:
    def method(self: Client, /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        for page in call(self._calls, *args, **kwargs):
            yield from self._driver.run(page)

    describe(method, call, "Client", GenericAlias(Iterator, entry_of(call)))
    return method


class Client(BaseClient):
    """A blocking client of a Millrace cluster. Make one, and share it among threads. It may be made before a fork.

    A call is repeated at the next node until it has a verdict. It raises `Unavailable` if there is none in time, and
    `InvalidCall` if the call is wrong. A refusal is a `Decision` that is not `allowed`.
    """

    _blocks = True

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

    def close(self) -> None:
        """Commits the progress of open streams, waits up to 3 seconds for that and for pending undos, and disconnects.

        It also takes up to a second to tell the nodes which ids they may forget. No open reservation is renewed again.
        A later call opens new connections. The `progress` of those streams raises `InvalidCall` from now on.
        """
        self._renewer.close()
        self._driver.run(self._backlog.close())
        self._driver.run(self._releaser.close())
        self._driver.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
