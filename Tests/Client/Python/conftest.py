import asyncio
import inspect
import threading
import uuid

import pytest

from archives import Postgres
from millrace_client import AsyncClient, AsyncReservation, AsyncSlot, Client, _backlog, _exchange
from millrace_client._errors import warn_once
from millrace_client._stacking import Stacking
from mock_nodes import MockNodes
from real_nodes import RealNodes


class Blocking:
    """Gives an async client or reservation the interface of the blocking one, so that one test covers both."""

    def __init__(self, target, loop):
        self._target, self._loop = target, loop

    def __getattr__(self, name):
        value = getattr(self._target, name)
        return (lambda *args, **kwargs: self._run(value(*args, **kwargs))) if callable(value) else value

    def _run(self, pending):
        async def resolve():
            return await pending

        if pending is None:  # The method is not async.
            return None
        if inspect.isasyncgen(pending):
            return iter(lambda: self._run(anext(pending, None)), None)
        result = asyncio.run_coroutine_threadsafe(resolve(), self._loop).result()
        return Blocking(result, self._loop) if isinstance(result, AsyncReservation | AsyncSlot) else result

    def __bool__(self):
        return bool(self._target)

    def __enter__(self):
        return self._run(self._target.__aenter__())

    def __exit__(self, *details):
        return self._run(self._target.__aexit__(*details))

    def close(self):
        self._run(self._target.aclose())


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown():
    """A reservation that a test leaves open would be undone later, at a port that another test's mock may have."""
    _backlog._unfinished.clear()


@pytest.fixture(scope="session")
def loop():
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()
    return loop


@pytest.fixture
def make_client(loop):
    """Its clients are patient unless told otherwise, so that a busy machine causes no repeats."""
    clients = []

    def make(kind, nodes, **settings):
        settings = {"timeout": 90, "attempt_timeout": 30, **settings}
        client = Client(nodes, **settings) if kind == "blocking" else Blocking(AsyncClient(nodes, **settings), loop)
        clients.append(client)
        return client

    yield make
    for client in clients:
        client.close()


@pytest.fixture(params=["blocking", "async"])
def connect(request, make_client):
    return lambda nodes, **settings: make_client(request.param, nodes, **settings)


@pytest.fixture
def mock(monkeypatch):
    monkeypatch.setattr(_exchange, "PROMPT_SECONDS", 60)  # A busy machine must make no answer slow.
    nodes = MockNodes(3)
    yield nodes
    nodes.close()


@pytest.fixture(scope="session")
def cluster(tmp_path_factory):
    """Three nodes that no test disturbs."""
    with RealNodes(tmp_path_factory.mktemp("cluster"), 3) as nodes:
        nodes.wait_until_ready()
        yield nodes


@pytest.fixture(scope="session")
def postgres():
    with Postgres() as server:
        yield server


@pytest.fixture
def database(postgres):
    """The URL of an empty database."""
    return postgres.new_database()


@pytest.fixture(autouse=True)
def _begin_like_a_new_process():
    Stacking.limiters = 0
    warn_once.cache_clear()


@pytest.fixture
def key():
    return uuid.uuid4().hex
