"""The connections of one process, for the blocking client."""

import select
import socket
import ssl
from collections import defaultdict, deque
from contextlib import suppress

from ._credentials import Trust
from ._http import MAXIMUM_IDLE_CONNECTIONS, MAXIMUM_IDLE_SECONDS, Endpoint, Response, ResponseReader
from ._lookups import Address, Lookups
from ._steps import Send, now

SHORTEST_TIMEOUT = 0.001
"""A timeout of 0 would make a socket non-blocking."""


class Connection:
    def __init__(self, stream: socket.socket, endpoint: Endpoint, address: Address) -> None:
        self.address = address
        self.reader = ResponseReader(endpoint)
        self.idle_since = 0.0
        self.close = stream.close
        self._stream = stream
        self._timeout = 0.0

    def is_usable(self) -> bool:
        """An idle connection has something to read only if the node has closed it."""
        if now() - self.idle_since > MAXIMUM_IDLE_SECONDS:
            return False
        if not hasattr(select, "poll"):  # Windows lacks it. Elsewhere, `select` fails if many files are open.
            return not select.select([self._stream], [], [], 0)[0]
        poll = select.poll()
        poll.register(self._stream, select.POLLIN)
        return not poll.poll(0)

    def exchange(self, request: bytes, timeout: float, longest_slice: float) -> Response:
        started = now()
        # A small request fits the socket's buffer. Then one setting of the timeout serves for call after call.
        self._set_timeout(timeout if len(request) > 4096 else longest_slice)
        try:  # noqa: SIM105
            self._stream.sendall(request)
        except (ConnectionError, ssl.SSLEOFError):
            pass  # A node answers a request that is too large without reading the rest.
        timeout -= min(now() - started, longest_slice)
        while timeout > 0:
            started = now()
            self._set_timeout(min(timeout, longest_slice))
            try:
                data = self._stream.recv(65536)
            except TimeoutError:
                pass
            except ConnectionError:
                raise self.reader.broken() from None
            else:
                if response := self.reader.feed(data) if data else self.reader.end():
                    return response
            timeout -= min(now() - started, longest_slice)
        raise TimeoutError

    def _set_timeout(self, seconds: float) -> None:
        if seconds != self._timeout:
            self._timeout = seconds
            self._stream.settimeout(max(seconds, SHORTEST_TIMEOUT))


class Pool:
    """Each request in flight has a connection to itself. Threads share this without a lock."""

    def __init__(self, tls: Trust | None) -> None:
        self._tls = tls
        self._idle: defaultdict[Endpoint, deque[Connection]] = defaultdict(deque)
        self._lookups = Lookups()
        self._is_closed = False

    def send(self, step: Send) -> OSError | None:
        idle, timeout, longest_slice = self._idle[step.endpoint], step.timeout, step.timeout / step.slices
        connection, is_kept = _take(idle), False
        try:
            if connection is None:
                deadline = now() + timeout
                connection = self._connect(step.endpoint, deadline)
                # A request that is sent should get some time for its answer.
                timeout = max(deadline - now(), timeout / 2 if step.slices > 1 else 0)
            response = connection.exchange(step.request, timeout, longest_slice)
            if step.read(response):
                is_kept = connection.reader.is_reusable and len(idle) < MAXIMUM_IDLE_CONNECTIONS and not self._is_closed
            else:
                self._leave(connection, idle)
            return None
        except OSError as error:
            self._leave(connection, idle)
            return error
        finally:
            if connection and is_kept:
                connection.idle_since = now()
                idle.append(connection)
            elif connection:
                connection.close()

    def close(self) -> None:
        self._is_closed = True
        for idle in list(self._idle.values()):
            _close_all(idle)

    def _leave(self, failed: Connection | None, idle: deque[Connection]) -> None:
        _close_all(idle)  # They have probably failed too.
        if failed:
            self._lookups.avoid(failed.address)

    def _connect(self, endpoint: Endpoint, deadline: float) -> Connection:
        try:
            found = self._lookups.addresses(endpoint).result(max(0, deadline - now()))
        except TimeoutError:
            raise TimeoutError("the lookup of the name timed out") from None
        *others, last = self._lookups.ordered(found)
        for tried, address in enumerate(others):
            with suppress(OSError):
                return self._open(endpoint, address, now() + (deadline - now()) / (len(found) - tried))
        return self._open(endpoint, last, deadline)

    def _open(self, endpoint: Endpoint, address: Address, deadline: float) -> Connection:
        try:
            stream = _dial(address, deadline - now())
            if self._tls and endpoint.has_tls:
                stream.settimeout(max(deadline - now(), SHORTEST_TIMEOUT))
                with stream:  # After a success, the wrapper has taken its file over.
                    stream = self._tls().wrap_socket(stream, server_hostname=endpoint.certified_name)
        except OSError:
            self._lookups.avoid(address)
            raise
        return Connection(stream, endpoint, address)


def _dial(address: Address, timeout: float) -> socket.socket:
    stream = socket.socket(address[0], socket.SOCK_STREAM)
    try:
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        stream.settimeout(max(timeout, SHORTEST_TIMEOUT))
        stream.connect(address[1])
    except BaseException:
        stream.close()
        raise
    return stream


def _take(idle: deque[Connection]) -> Connection | None:
    try:
        while not (connection := idle.pop()).is_usable():
            connection.close()
    except IndexError:
        return None
    return connection


def _close_all(idle: deque[Connection]) -> None:
    with suppress(IndexError):
        while True:
            idle.pop().close()
