"""What the middleware takes off the bill, where the shared cases cannot say it."""

import asyncio
import random
import threading

import pytest
from test_visitors import ASGI, WSGI, limited, receiving

from millrace_client import InvalidCall
from millrace_client._labels import fitted
from mock_nodes import ALLOWED, HANG, REFUSED, UNDECIDED, UNDONE, eventually


@pytest.fixture(params=["wsgi", "asgi"])
def web(request, loop):
    return WSGI() if request.param == "wsgi" else ASGI(loop)


def closed(web, app):
    if isinstance(web, ASGI):
        return asyncio.run_coroutine_threadsafe(app.client.aclose(), web.loop).result()
    return app.client.close()


def test_the_visitor_does_not_wait_for_the_undo(web, mock):
    is_served = threading.Event()
    mock.undo_answers = [lambda _: is_served.wait() and UNDONE]
    app = limited(web, mock.addresses, count_if=lambda _: False)
    assert web.call(app).status == 200
    is_served.set()
    closed(web, app)
    assert [undo.id for undo in mock.undos] == [mock.requests[0].id or "some id"]


@pytest.mark.parametrize("count_if", [lambda _: None, lambda _: 0, lambda _: "no", lambda _: 1 / 0])
def test_a_mistake_in_count_if_counts_the_call_and_warns_once(web, mock, caplog, count_if):
    app = limited(web, mock.addresses, count_if=count_if)
    assert [web.call(app).status for _ in range(2)] == [200, 200]
    closed(web, app)
    assert (mock.undos, caplog.text.count("so the request stays counted")) == ([], 1)


def test_a_refusal_undoes_an_earlier_limiter_without_count_if(web, mock):
    mock.answers = [lambda request: ALLOWED if request.body["rule"] == "outer" else REFUSED]
    client = web.client(mock.addresses, exactly_once=True, timeout=90, attempt_timeout=30)
    app = web.middleware(limited(web, mock.addresses, rule="inner"), client, rule="outer", proxies=0)
    assert web.call(app).status == 429
    closed(web, app)
    assert [undo.body["rule"] for undo in mock.undos] == ["outer"]


def test_a_request_that_is_dispatched_again_counts_again(web, mock, monkeypatch):
    same = web.request("192.0.2.7", {})
    monkeypatch.setattr(web, "request", lambda *_: same)
    app = limited(web, mock.addresses)
    assert ([web.call(app).status for _ in range(3)], len(mock.requests)) == ([200] * 3, 3)


@pytest.mark.parametrize("name", ["count_if", "key", "permits", "cost", "plan", "labels"])
def test_wsgi_refuses_an_async_function(mock, name):
    class Judge:
        async def __call__(self, _):
            return True

    for function in (Judge(), Judge().__call__):
        with pytest.raises(InvalidCall, match=f"'{name}' is async"):
            limited(WSGI, mock.addresses, **{name: function})
    with pytest.raises(InvalidCall, match="cannot await"):
        WSGI().call(limited(WSGI, mock.addresses, key=lambda _: asyncio.sleep(0)))


def test_a_request_that_passes_without_a_verdict_is_not_billed(web, mock):
    mock.answers = [UNDECIDED]
    client = web.client(mock.addresses, exactly_once=True, timeout=0.2)
    assert web.call(web.middleware(web.app(), client, rule="api", proxies=0, fail_open=True)).status == 200
    eventually(lambda: mock.undos)


def test_a_visitor_who_hangs_up_while_waiting_is_not_billed(loop, mock):
    mock.answers = [HANG]
    receive, _ = receiving({"type": "http.request"}, lambda: mock.requests, {"type": "http.disconnect"})
    ASGI(loop).call(limited(ASGI, mock.addresses, wait=600, count_if=bool), receive=receive)
    eventually(lambda: mock.undos)
    assert (mock.undos[0].id, "waitMs" in mock.undos[0].body) == (mock.requests[0].id, False)


def test_the_shutdown_is_complete_only_when_the_undos_are(loop, mock):
    is_closing, confirmed, seen = threading.Event(), [], []
    mock.undo_answers = [lambda undo: is_closing.wait() and (confirmed.append(undo) or UNDONE)]

    async def app(scope, receive, send):
        if scope["type"] == "http":
            return await ASGI.app()(scope, receive, send)
        asyncio.get_running_loop().call_soon(is_closing.set)
        return await send({"type": "lifespan.shutdown.complete"})

    async def send(message):
        seen.append((message["type"], len(confirmed)))

    limit = limited(ASGI, mock.addresses, app, count_if=lambda _: False)
    ASGI(loop).call(limit)
    asyncio.run_coroutine_threadsafe(limit({"type": "lifespan"}, None, send), loop).result(60)
    assert seen == [("lifespan.shutdown.complete", 1)]


@pytest.mark.parametrize("seed", range(20))
def test_any_values_of_labels_fit_and_keep_their_beginnings(seed):
    chance = random.Random(seed)
    sizes = chance.choices([0, 3, 40, 700], k=chance.randint(1, 8))
    labels = {f"name{i}": "".join(chance.choices("aé€😀\ud800", k=size)) for i, size in enumerate(sizes)}
    whole = {name: value.replace("\ud800", "?") for name, value in labels.items()}
    result = fitted(labels)
    size = sum(len((name + value).encode()) for name, value in result.items())
    assert all(whole[name].startswith(result[name]) for name in labels)
    assert size <= 512
    assert result == whole or size > 512 - 4 * len(labels)
