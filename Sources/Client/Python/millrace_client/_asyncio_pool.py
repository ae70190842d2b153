"""The connections of one event loop.

Nothing here uses `asyncio.timeout` in the caller's task. Before Python 3.11.3, that raises `CancelledError` in place of
`TimeoutError` if the task was cancelled earlier.
"""

import asyncio
import socket
from collections import defaultdict
from collections.abc import Callable
from typing import TypeAlias, cast

from ._credentials import Trust
from ._http import MAXIMUM_IDLE_CONNECTIONS, MAXIMUM_IDLE_SECONDS, Endpoint, Response, ResponseReader
from ._lookups import Address, Lookups
from ._steps import Send, now

Outcome: TypeAlias = "asyncio.Future[Response | OSError]"


def _settle(outcome: "Outcome | None", result: Response | OSError) -> None:
    if outcome is not None and not outcome.done():
        outcome.set_result(result)


class Connection(asyncio.Protocol):
    def __init__(self, endpoint: Endpoint, address: Address, idle: "dict[Connection, float]") -> None:
        self.address = address
        self.reader = ResponseReader(endpoint)
        self._idle = idle
        self._outcome: Outcome | None = None

    @property
    def is_reusable(self) -> bool:
        return self.reader.is_reusable and not (self._transport.is_closing() or self._transport.get_write_buffer_size())

    def send(self, request: bytes, outcome: Outcome) -> None:
        self._outcome = outcome
        if self._transport.is_closing():
            _settle(outcome, self.reader.broken())
        else:
            self._transport.write(request)

    def close(self) -> None:
        self._idle.pop(self, None)
        self._transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        if self._outcome is None or self._outcome.done():  # Nobody has asked for this.
            return self.close()
        try:
            if response := self.reader.feed(data):
                self._outcome.set_result(response)
        except OSError as error:
            self._outcome.set_result(error)
        return None

    def connection_lost(self, error: Exception | None) -> None:
        self._idle.pop(self, None)
        try:
            _settle(self._outcome, self.reader.broken() if error else self.reader.end())
        except OSError as failure:
            _settle(self._outcome, failure)


class Clock:
    """Calls `expire` once a timeout has passed in slices, as `Send` describes."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, timeout: float, slices: int, expire: Callable[[], None]
    ) -> None:
        self._loop = loop
        self._slice = timeout / slices
        self._timer = loop.call_later(self._slice, self._tick, slices - 1, expire)

    def stop(self) -> None:
        self._timer.cancel()

    def _tick(self, slices_left: int, expire: Callable[[], None]) -> None:
        if slices_left:
            self._timer = self._loop.call_later(self._slice, self._tick, slices_left - 1, expire)
        else:
            expire()


class Request:
    """One request in flight, and its clock."""

    def __init__(self, step: Send, loop: asyncio.AbstractEventLoop) -> None:
        self.outcome: Outcome = loop.create_future()
        self.connection: Connection | None = None
        self.address: Address | None = None
        """That of the connection, even while it is being opened."""
        self.opening: asyncio.Task[None] | None = None
        self._clock = Clock(loop, step.timeout, step.slices, lambda: _settle(self.outcome, TimeoutError()))

    def end(self) -> None:
        self._clock.stop()
        if self.opening:
            self.opening.cancel()


class Pool:
    """Each request in flight has a connection to itself."""

    def __init__(self, tls: Trust | None, loop: asyncio.AbstractEventLoop) -> None:
        self._tls = tls
        self._loop = loop
        self._idle: defaultdict[Endpoint, dict[Connection, float]] = defaultdict(dict)
        """Each connection, with the time since which it is idle."""
        self._lookups = Lookups()
        self._is_closed = False

    async def send(self, step: Send) -> OSError | None:
        idle, request, is_kept = self._idle[step.endpoint], Request(step, self._loop), False
        try:
            if connection := _take(idle):
                request.connection, request.address = connection, connection.address
                connection.send(step.request, request.outcome)
            else:
                request.opening = self._loop.create_task(self._open(step, request))
            result = await request.outcome
            if isinstance(result, OSError) or not step.read(result):
                _close_all(idle)  # They have probably failed too.
                if request.address:
                    self._lookups.avoid(request.address)
            else:
                is_kept = len(idle) < MAXIMUM_IDLE_CONNECTIONS and not self._is_closed
            return result if isinstance(result, OSError) else None
        finally:
            request.end()
            if request.connection and is_kept and request.connection.is_reusable:
                idle[request.connection] = now()
            elif request.connection and not self._loop.is_closed():
                request.connection.close()

    def close(self) -> None:
        self._is_closed = True
        for idle in self._idle.values():
            _close_all(idle)

    async def _open(self, step: Send, request: Request) -> None:
        try:
            connection = await self._connect(step, request)
        except OSError as error:
            _settle(request.outcome, error)
        except Exception as error:
            if not request.outcome.done():
                request.outcome.set_exception(error)
        else:
            if request.outcome.done():
                connection.close()
            else:
                request.connection = connection
                connection.send(step.request, request.outcome)

    async def _connect(self, step: Send, request: Request) -> Connection:
        lookup = self._lookups.addresses(step.endpoint)
        *others, last = self._lookups.ordered(lookup.result() if lookup.done() else await asyncio.wrap_future(lookup))
        for address in others:
            request.address = address
            try:
                async with asyncio.timeout(step.timeout / (len(others) + 1)):
                    return await self._connect_to(step.endpoint, address)
            except OSError:
                self._lookups.avoid(address)
        request.address = last
        return await self._connect_to(step.endpoint, last)

    async def _connect_to(self, endpoint: Endpoint, address: Address) -> Connection:
        tls = self._tls() if self._tls and endpoint.has_tls else None
        _, connection = await self._loop.create_connection(
            lambda: Connection(endpoint, address, self._idle[endpoint]),
            sock=await self._dial(address),
            ssl=tls,
            server_hostname=endpoint.certified_name if tls else None,
        )
        return connection

    async def _dial(self, address: Address) -> socket.socket:
        stream = socket.socket(address[0], socket.SOCK_STREAM, socket.IPPROTO_TCP)
        try:
            stream.setblocking(False)
            await self._loop.sock_connect(stream, address[1])
        except BaseException:
            stream.close()
            raise
        return stream


def _take(idle: dict[Connection, float]) -> Connection | None:
    while idle:
        connection, since = idle.popitem()
        if connection.is_reusable and now() - since <= MAXIMUM_IDLE_SECONDS:
            return connection
        connection.close()
    return None


def _close_all(idle: dict[Connection, float]) -> None:
    for connection in list(idle):
        connection.close()
