"""What a client makes of odd servers, slow name servers and lost event loops."""

import asyncio
import gc
import json
import os
import socket
import threading
import weakref
from contextlib import closing

import pytest

from millrace_client import AsyncClient, Client, InvalidCall, Unavailable
from mock_nodes import ALLOWED, HANG, UNDECIDED, MockNodes, eventually

BODY = json.dumps(ALLOWED[1]).encode()
WHOLE = b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(BODY), BODY)


@pytest.mark.parametrize(
    "response",
    [
        b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n%x\r\n%s\r\n0\r\n\r\n"
        % (len(BODY) - 1, BODY[1:]),
        b"HTTP/1.0 200 OK\r\n\r\n" + BODY,
        b"HTTP/1.1 103 Early Hints\r\n\r\n" + WHOLE,
        WHOLE + b"more",
    ],
    ids=["chunks", "no length", "interim", "surplus"],
)
def test_a_proxy_may_frame_the_answer_in_its_own_way(connect, mock, response):
    mock.answers = [response]
    assert connect(mock.addresses, timeout=30).acquire("api", "ann").remaining == 4
    assert len(mock.requests) == 1


@pytest.mark.parametrize(
    "response",
    [
        WHOLE[:-1],
        WHOLE[:20],
        b"HTTP/1.1 200 OK\r\nContent-Length: 999\r\n\r\n" + BODY,
        b"-ERR unknown command\r\n",
        b"HTTP/1.1 101 Switching\r\nConnection: upgrade\r\nUpgrade: x\r\n\r\n",
    ],
    ids=["cut body", "cut head", "short", "not HTTP", "upgrade"],
)
def test_a_broken_answer_is_no_verdict(connect, mock, response):
    mock.answers = [response, ALLOWED]
    assert connect(mock.addresses).acquire("api", "ann")
    assert len(mock.requests) == 2


def test_behind_one_address_a_503_leads_to_a_new_connection(connect, mock):
    mock.answers = [lambda request: UNDECIDED if request.connection == mock.requests[0].connection else ALLOWED]
    assert connect(mock.addresses[0], timeout=30).acquire("api", "ann")
    assert len(mock.requests) == 2


@pytest.fixture
def name_server(monkeypatch):
    """Once `answers` is set, node.test is an address at which nobody listens, and then that of the mock."""
    real = socket.getaddrinfo

    class NameServer:
        answers = threading.Event()
        questions = 0

    def look_up(host, port, *arguments, **options):
        if host != "node.test":
            return real(host, port, *arguments, **options)
        NameServer.questions += 1
        NameServer.answers.wait(30)
        return real("127.0.0.2", port, *arguments, **options) + real("127.0.0.1", port, *arguments, **options)

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    yield NameServer
    NameServer.answers.set()


def test_the_timeout_covers_the_lookup_of_a_name(connect, mock, name_server):
    limiter = connect(mock.addresses[0].replace("127.0.0.1", "node.test"))
    with pytest.raises(Unavailable, match="timed out"):
        limiter.acquire("api", "ann", 0, timeout=0.3)  # No undo follows a look.
    eventually(lambda: name_server.questions)
    assert (name_server.questions, mock.requests) == (1, [])
    name_server.answers.set()
    assert limiter.acquire("api", "ann")
    assert mock.requests[0].headers["Host"].startswith("node.test:")


@pytest.mark.parametrize("failure", [HANG, UNDECIDED], ids=["frozen", "503"])
def test_a_call_goes_to_the_next_address_of_a_name(connect, mock, name_server, failure):
    port = int(mock.addresses[0].split(":")[1])
    with closing(MockNodes(1, ("127.0.0.2", port))) as first:
        first.answers = [failure]
        name_server.answers.set()
        limiter = connect(f"node.test:{port}", attempt_timeout=1 if failure == HANG else 30)
        assert all(limiter.acquire("api", "ann") for _ in range(3))
        assert first.requests


def open_files():
    gc.collect()
    return len(os.listdir("/proc/self/fd"))


@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_event_loops_that_nobody_closes_are_freed_with_their_files(mock):
    limiter = AsyncClient(mock.addresses, timeout=90, attempt_timeout=30)
    before, loops = open_files(), weakref.WeakSet()
    for _ in range(20):
        loops.add(loop := asyncio.new_event_loop())
        assert loop.run_until_complete(limiter.acquire("api", "ann"))
    del loop
    eventually(lambda: open_files() <= before and not loops)


@pytest.mark.filterwarnings("ignore::ResourceWarning")
def test_a_client_that_nobody_closes_is_freed_with_its_connections(mock, loop):
    before = open_files()
    for _ in range(20):
        assert Client(mock.addresses).acquire("api", "ann")
        assert asyncio.run_coroutine_threadsafe(AsyncClient(mock.addresses).acquire("api", "ann"), loop).result()
    eventually(lambda: open_files() <= before)


def test_a_cancelled_task_may_still_call_a_silent_node(mock):
    async def main():
        async with AsyncClient(mock.addresses[0], timeout=0.3) as limiter:
            asyncio.current_task().cancel()
            with pytest.raises(asyncio.CancelledError):
                await asyncio.sleep(0)
            with pytest.raises(Unavailable):
                await limiter.acquire("api", "ann")

    mock.answers = [HANG]
    asyncio.run(main())


@pytest.mark.system
def test_a_request_that_is_too_large_is_a_wrong_call(connect, cluster):
    with pytest.raises(InvalidCall) as caught:
        connect(cluster.addresses).acquire("api", "ann", plan="x" * 8_000_000)
    assert caught.value.status == 413
