"""Whom the middleware counts, and what it tells them."""

import asyncio
import json
import re
import threading
from dataclasses import dataclass

import fastapi
import pytest
from fastapi.testclient import TestClient

from millrace_client import ASGIMiddleware, AsyncClient, Client, InvalidCall, Overloaded, WSGIMiddleware, address_key
from mock_nodes import ALLOWED, HANG, REFUSED, eventually
from real_nodes import RealNodes


@dataclass
class Reply:
    status: int
    headers: list
    body: bytes

    def values(self, name):
        return [value for found, value in self.headers if found.lower() == name.lower()]


class WSGI:
    middleware, client = WSGIMiddleware, Client

    @staticmethod
    def app(fields=()):
        return lambda environ, start_response: start_response("200 OK", list(fields)) or [b"served"]

    @staticmethod
    def request(address, headers, method="GET"):
        fields = {"HTTP_" + name.upper().replace("-", "_"): value for name, value in headers.items()}
        return {"REQUEST_METHOD": method, "REMOTE_ADDR": address or "", **fields}

    def call(self, app, address="192.0.2.7", headers=None, method="GET"):
        started = []
        body = b"".join(app(self.request(address, headers or {}, method), lambda *start: started.extend(start)))
        return Reply(int(started[0][:3]), started[1], body)


class ASGI:
    middleware, client = ASGIMiddleware, AsyncClient

    def __init__(self, loop):
        self.loop = loop

    @staticmethod
    def app(fields=()):
        async def app(scope, receive, send):
            headers = [(name.lower().encode(), value.encode()) for name, value in fields]
            await send({"type": "http.response.start", "status": 200, "headers": headers})
            await send({"type": "http.response.body", "body": b"served"})

        return app

    @staticmethod
    def request(address, headers, method="GET"):
        fields = [(name.lower().encode(), value.encode()) for name, value in headers.items()]
        return {"type": "http", "method": method, "client": address and (address, 50000), "headers": fields}

    def call(self, app, address="192.0.2.7", headers=None, method="GET", receive=None):
        sent = []

        async def send(message):
            sent.append(message)

        work = app(self.request(address, headers or {}, method), receive, send)
        asyncio.run_coroutine_threadsafe(work, self.loop).result(60)
        headers = [(name.decode(), value.decode()) for name, value in sent[0]["headers"]]
        return Reply(sent[0]["status"], headers, sent[1]["body"])


@pytest.fixture(params=["wsgi", "asgi"])
def web(request, loop):
    return WSGI() if request.param == "wsgi" else ASGI(loop)


def limited(web, nodes, app=None, rule="api", **options):
    options = {"proxies": 0, **options}
    return web.middleware(app or web.app(), web.client(nodes, timeout=90, attempt_timeout=30), rule=rule, **options)


@pytest.mark.system
def test_an_address_has_the_key_that_the_nodes_give_it(make_client, tmp_path):
    addresses = ["192.0.2.7", "2001:db8:0:1:a::9", "2001:db8::1", "::ffff:192.0.2.8", "64:ff9b::c000:209"]
    addresses += ["64:ff9b:1::c000:20a", "2001:DB8:AA:0::", "::2", "[2001:db8:5::1]:443", "192.0.2.11:5000"]
    with RealNodes(tmp_path, 1) as nodes:
        nodes.wait_until_ready()
        limiter = make_client("blocking", nodes.addresses)
        for address in addresses:
            nodes.check("api", {"X-Forwarded-For": address})
            key = address_key(WSGI.request("", {"X-Forwarded-For": address}), proxies=1)
            assert limiter.acquire("api", key, 0).remaining == 99, (address, key)


def test_a_forwarded_request_without_proxies_gets_one_warning(web, mock, caplog):
    app = limited(web, mock.addresses)
    for _ in range(2):
        web.call(app, "10.0.0.1", {"X-Forwarded-For": "192.0.2.2"})
    assert caplog.text.count("X-Forwarded-For is ignored") == 1


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({"proxies": None}, "proxies=0 .* proxies=1"),
        ({"proxies": -1}, "'proxies'"),
        ({"proxies": True}, "'proxies'"),
        ({"rule": None}, "needs a 'rule'"),
        ({"key": "ann"}, "'key' must be a function"),
        ({"permits": list}, "its own rule"),
        ({"permits": list, "rule": None, "cost": 2}, "its own rule"),
        ({"permits": list, "rule": None, "wait": 5}, "omit 'wait'"),
    ],
    ids=str,
)
def test_a_wrong_setting_fails_at_once(web, mock, options, advice):
    with pytest.raises(InvalidCall, match=advice):
        limited(web, mock.addresses, **options)


def test_the_default_key_works_in_starlettes_test_client(mock):
    app = fastapi.FastAPI()
    app.add_middleware(ASGIMiddleware, client=AsyncClient(mock.addresses), rule="api", proxies=0)
    mock.answers = [REFUSED]
    assert TestClient(app).get("/").status_code == 429


@pytest.mark.parametrize(("answer", "sent"), [(ALLOWED, "websocket.accept"), (REFUSED, "websocket.close")])
def test_a_server_without_responses_to_handshakes_gets_a_close(loop, mock, answer, sent):
    mock.answers, messages = [answer], []

    async def send(message):
        messages.append(message["type"])

    app = limited(ASGI, mock.addresses, lambda scope, receive, send: send({"type": "websocket.accept"}))
    scope = {"type": "websocket", "client": ("192.0.2.7", 50000), "headers": []}
    asyncio.run_coroutine_threadsafe(app(scope, None, send), loop).result(60)
    assert messages == [sent]


def with_fields(answer, rule, remaining):
    single = {"X-RateLimit-Limit": f"{remaining}0", "X-RateLimit-Remaining": remaining, "X-RateLimit-Reset": remaining}
    return *answer[:2], {"RateLimit": f'"{rule}";r={remaining}', **single}


@pytest.mark.parametrize(
    ("outer", "inner", "verdict", "shown"), [(2, 10, ALLOWED, 2), (10, 2, ALLOWED, 2), (2, 10, REFUSED, 10)]
)
def test_two_limiters_show_the_nearer_limit_once(web, mock, outer, inner, verdict, shown):
    answers = {"api": with_fields(ALLOWED, "outer", outer), "inner": with_fields(verdict, "inner", inner)}
    mock.answers = [lambda request: answers[request.body["rule"]]]
    reply = web.call(limited(web, mock.addresses, limited(web, mock.addresses, rule="inner")))
    singles = [reply.values(f"X-RateLimit-{name}") for name in ("Limit", "Remaining", "Reset")]
    assert singles == [[f"{shown}0"], [f"{shown}"], [f"{shown}"]]
    assert reply.values("RateLimit") == [f'"inner";r={inner}', f'"outer";r={outer}']


@pytest.mark.parametrize(
    ("outer", "inner", "verdict", "shown"),
    [(2, 10, ALLOWED, 2), (10, 2, ALLOWED, 2), (2, 2, ALLOWED, 2), (2, 10, REFUSED, 10)],
)
def test_two_limiters_with_one_rule_name_each_of_its_limits_once(web, mock, outer, inner, verdict, shown):
    def answer(request):
        status, left = (verdict, inner) if request.body["key"] == "inner" else (ALLOWED, outer)
        names = ["api", f"api/{request.body['key']}"]
        lists = {"RateLimit-Policy": "q", "RateLimit": "r"}
        return *status[:2], {field: ", ".join(f'"{name}";{p}={left}' for name in names) for field, p in lists.items()}

    mock.answers = [answer]
    app = web.app([("RateLimit-Policy", '"a, b";q=1')])
    reply = web.call(limited(web, mock.addresses, limited(web, mock.addresses, app, key=lambda _: "inner")))
    for field, p in [("RateLimit-Policy", "q"), ("RateLimit", "r")]:
        text = ", ".join(reply.values(field))
        assert re.findall(f'"api";{p}=(\\d+)', text) == [str(shown)]
        assert (text.count('"api/inner"'), text.count('"api/192.0.2.7"')) == (1, 1)
        assert ('"a, b";q=1' in text) == (p == "q" and verdict is ALLOWED)


@pytest.mark.parametrize(("own", "shown"), [("3", "3"), ("70", "5"), ("many", "5")])
def test_a_handlers_own_fields_stay_if_its_limit_is_nearer(web, mock, own, shown):
    mock.answers = [with_fields(ALLOWED, "api", 5)]
    reply = web.call(limited(web, mock.addresses, web.app([("x-ratelimit-remaining", own), ("Vary", "Origin")])))
    assert (reply.values("X-RateLimit-Remaining"), reply.values("Vary")) == ([shown], ["Origin"])


@pytest.mark.system
def test_a_refusal_names_the_policy_that_the_node_names(web, cluster, key):
    app = limited(web, cluster.addresses, rule="monthly", key=lambda _: key, cost=60)
    assert web.call(app).status == 200
    assert json.loads(web.call(app).body)["violated-policies"] == ["monthly/month"]


@pytest.mark.parametrize(("fail_open", "status"), [(True, 200), (False, 503)])
def test_only_the_first_visitor_waits_in_an_outage(web, mock, outage, fail_open, status):
    mock.answers = [outage]
    app = limited(web, mock.addresses, fail_open=fail_open)
    assert [web.call(app, f"192.0.2.{i}").status for i in range(20)] == 20 * [status]
    assert {request.body["key"] for request in mock.requests if request.body["cost"]} == {"192.0.2.0"}
    mock.answers = [REFUSED]
    eventually(lambda: web.call(app).status == 429)


def test_a_flood_does_not_open_the_limit(web, mock, monkeypatch):
    def overloaded(*arguments, **options):
        raise Overloaded("no place")

    monkeypatch.setattr(web.client, "acquire", overloaded)
    assert web.call(limited(web, mock.addresses, fail_open=True)).status == 503


def receiving(*messages):
    """A function among the messages holds up those after it until it is true."""
    left = list(messages)

    async def receive():
        while left and callable(left[0]):
            await asyncio.to_thread(eventually, left[0])
            left.pop(0)
        return left.pop(0) if left else await asyncio.Event().wait()

    return receive, left


def test_a_visitor_who_hangs_up_while_waiting_is_not_served(loop, mock):
    web, mock.answers = ASGI(loop), [HANG]
    receive, _ = receiving({"type": "http.request"}, lambda: mock.requests, {"type": "http.disconnect"})
    assert web.call(limited(web, mock.addresses, wait=600), receive=receive).status == 429


@pytest.mark.parametrize(("size", "read_early"), [(10, 5), (40_000, 2)])
def test_a_body_that_comes_while_waiting_reaches_the_application(loop, mock, size, read_early):
    parts = [{"type": "http.request", "body": bytes([i]) * size, "more_body": i < 5} for i in range(6)]
    is_served = threading.Event()
    receive, left = receiving(*parts[:5], is_served.is_set, parts[5])

    async def app(scope, receive, send):
        assert len(left) == 7 - read_early
        is_served.set()
        assert [await receive() for _ in parts] == parts
        await ASGI.app()(scope, receive, send)

    web, mock.answers = ASGI(loop), [lambda _: eventually(lambda: len(left) <= 7 - read_early) or ALLOWED]
    assert web.call(limited(web, mock.addresses, app, wait=5), receive=receive).body == b"served"
