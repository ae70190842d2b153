import asyncio
import gc
import inspect
import threading
import uuid

import pytest

from archives import Postgres
from millrace_client import AsyncClient, AsyncReservation, AsyncSlot, Client, _backlog, _cluster, _exchange, _releaser
from millrace_client._errors import warn_once
from millrace_client._stacking import Stacking
from mock_nodes import PATIENT, UNDECIDED, MockNodes
from real_nodes import STEADY, RealNodes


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
def pytest_collection_modifyitems(items):
    """Tests that share servers run in one worker. Long work starts first, so that all workers end together."""
    for item in items:
        if any(definitions[-1].scope == "module" for definitions in item._fixtureinfo.name2fixturedefs.values()):
            item.add_marker(pytest.mark.xdist_group(item.path.stem))

    def lacks(item, marker):
        return item.get_closest_marker(marker) is None

    items.sort(key=lambda item: [lacks(item, marker) for marker in ("lengthy", "xdist_group", "system")])


def pytest_collection_finish():
    gc.freeze()  # Otherwise each full collection walks through all frameworks, and stops every thread meanwhile.


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_teardown():
    """What a test leaves open or unconfirmed must not go on during later tests, nor hold up the closing of clients."""
    _backlog._unfinished.clear()
    for crew in _backlog._open_crews():
        crew.entries.clear()
        crew.close()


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
        settings = PATIENT | settings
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


@pytest.fixture
def patient_attempts(monkeypatch):
    """An attempt gets its answer even after its call's deadline, so that a short timeout suits a busy machine."""
    prepare = _cluster.Cluster._prepare

    def patiently(self, call, nodes, wait, timeout, *rest):
        return prepare(self, call, nodes, wait, max(timeout, 30), *rest)

    monkeypatch.setattr(_cluster.Cluster, "_prepare", patiently)


@pytest.fixture
def skip_time(monkeypatch):
    """A function that moves the clock of all calls' deadlines forward by some seconds."""
    skipped, now = [], _cluster.now
    monkeypatch.setattr(_cluster, "now", lambda: now() + sum(skipped))
    return skipped.append


@pytest.fixture
def outage(skip_time):
    """An answer for `mock`. No node decides, and a patient call's time is over once all three have said so."""
    asked = set()

    def answer(request):
        if request.node not in asked:
            asked.add(request.node)
            skip_time(PATIENT["timeout"] if len(asked) == 3 else 0)
        return UNDECIDED

    return answer


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three nodes that no test disturbs. They end with their module, since even idle ones take a fifth of a core."""
    with RealNodes(tmp_path_factory.mktemp("cluster"), 3, *STEADY) as nodes:
        nodes.wait_until_ready()
        yield nodes


@pytest.fixture(scope="session")
def postgres():
    with Postgres() as server:
        yield server


@pytest.fixture
def database(postgres):
    """The URL of an empty database."""
    yield (url := postgres.new_database())
    postgres.drop_database(url)


@pytest.fixture(autouse=True)
def _begin_like_a_new_process():
    Stacking.limiters = 0
    warn_once.cache_clear()


@pytest.fixture(autouse=True)
def _patient_closing(monkeypatch):
    monkeypatch.setattr(_backlog, "CLOSING_SECONDS", 60)
    monkeypatch.setattr(_releaser, "SENDING_SECONDS", 60)


@pytest.fixture
def key():
    return uuid.uuid4().hex
