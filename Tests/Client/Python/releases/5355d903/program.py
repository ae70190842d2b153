"""A program for the client of release 0.5.0."""

import asyncio
from collections.abc import MutableMapping
from datetime import UTC, datetime, timedelta
from typing import Any

from flask import Flask, request

from millrace_client import (
    EXEMPT,
    ASGIMiddleware,
    AsyncClient,
    Client,
    InvalidCall,
    KeyChange,
    Permit,
    Refused,
    Unavailable,
    WSGIMiddleware,
)
from millrace_client.testing import cluster

KEY = "acme/ann"
RULES = [
    {"name": "api", "quota": "100/month", "plans": {"pro": {"quota": "1000000/month"}}},
    {"name": "monthly", "quota": ["100/month", "1000/year"]},
    {"name": "bill", "quota": "1000/month"},
    {"name": "prepaid", "quota": "0/month", "journal": "month", "notifyAtCredits": [250]},
    {"name": "three", "rate": "3/1d"},
    {"name": "job", "concurrency": 1},
]


def bill(limiter: Client) -> None:
    decision = limiter.acquire("api", KEY, 5, details=True)
    assert (bool(decision), decision.remaining, decision.limits[0].used) == (True, 95, 5)
    assert decision.headers["X-RateLimit-Remaining"] == "95"
    refusal = limiter.acquire("api", KEY, cost=96)
    assert (refusal.allowed, refusal.refused_by, refusal.detail) == (False, "quota", None)
    assert [limiter.acquire("api", KEY, idempotency_key="order").replayed for _ in range(2)] == [False, True]
    with limiter.reserve("api", KEY, 10) as reservation:
        assert (reservation.allowed, reservation.decision.remaining, bool(reservation.id)) == (True, 84, True)
        assert reservation.commit(4).returned == 6
    with limiter.reserve_all([Permit("api", KEY, 10), Permit("bill", KEY, 10)]) as reservation:
        assert reservation.commit(12).charged == 2
    assert limiter.charge("api", KEY, 3)
    assert limiter.refund("api", KEY, 5).returned == 5
    assert [row.used for row in limiter.usage("api", prefix=KEY)] == [20]
    change: KeyChange = {"plan": "pro", "until": datetime(2027, 1, 24, tzinfo=UTC)}
    assert limiter.set_keys("api", {KEY: change}) == 1
    limiter.set_key("api", KEY, plan="pro", until=timedelta(days=14), then_new_window=True)
    limiter.grant("api", KEY, 7, lasting=True)
    state = limiter.key_state("api", KEY)
    assert (state.plan, state.credits) == ("pro", 7)
    with limiter.take_slot("job", KEY) as slot:
        assert (slot.allowed, slot.slot, slot.generation is None) == (True, 0, False)


def sell_credits(limiter: Client) -> None:
    assert limiter.acquire("prepaid", KEY).needs_credits
    for _ in range(2):
        limiter.grant("prepaid", KEY, 1000, lasting=True, idempotency_key="payment-7")
    failed = limiter.acquire("prepaid", KEY, 400, labels={"product": "picture"}, fail_fast=True)
    assert failed.undo().outcome == "undone"
    with limiter.reserve("prepaid", KEY, 700, on_expiry="progress", ttl=600, labels={"product": "answer"}) as stream:
        for used in (100, 200, 300):
            stream.progress(used)
    assert limiter.charge("prepaid", KEY, 500, idempotency_key="job-7", labels={"product": "batch"})
    assert limiter.key_state("prepaid", KEY).credits == 200
    assert [notice.credits for notice in limiter.notices("prepaid", follow=False)][-1] == 250

    page = limiter.journal()
    sold: dict[str, int] = {}
    for line in page.lines:
        if product := line.labels.get("product"):
            sold[product] = sold.get(product, 0) + (line.tokens or 0)
    assert (sold, page.lines[-1].id, page.missed) == ({"picture": 0, "answer": 300, "batch": 500}, "job-7", False)
    assert limiter.acknowledge_journal(page.next) == 0


def fail(limiter: Client) -> None:
    seen: list[object] = []
    try:
        limiter.acquire("no-such-rule", KEY)
    except InvalidCall as error:
        seen += [error.code, error.status, error.reason]
    try:
        with limiter.reserve("three", KEY, 4):
            pass
    except Refused as error:
        seen.append(error.decision.allowed)
    try:
        with Client("127.0.0.1:1", timeout=0.1) as nobody:
            nobody.charge("api", KEY, 1, idempotency_key="late")
    except Unavailable as error:
        seen.append(error.idempotency_key)
    assert seen == ["unknown-rule", 404, None, False, "late"]


def serve_wsgi(limiter: Client) -> None:
    app = Flask(__name__)
    app.get("/")(lambda: str("millrace.decision" in request.environ))
    limited = WSGIMiddleware(app.wsgi_app, limiter, rule="three", key=lambda env: env.get("HTTP_X_USER") or EXEMPT)
    app.wsgi_app = limited  # type: ignore[method-assign]
    answers = [app.test_client().get("/", headers={"X-User": KEY + "-wsgi"}) for _ in range(4)]
    assert [answer.status_code for answer in answers] == [200, 200, 200, 429]
    assert (answers[0].text, app.test_client().get("/").text) == ("True", "False")


async def serve_asgi(addresses: list[str]) -> None:
    statuses = []

    async def app(scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200 + scope["millrace.decision"].remaining})

    async def receive() -> dict[str, Any]:
        return {"type": "http.request"}

    async def send(message: MutableMapping[str, Any]) -> None:
        if "status" in message:
            statuses.append(message["status"])

    async with AsyncClient(addresses, timeout=90, attempt_timeout=30) as limiter:
        limited = ASGIMiddleware(app, limiter, rule="three", key=lambda scope: scope["client"][0])
        for _ in range(4):
            await limited({"type": "http", "client": (KEY + "-asgi", 1)}, receive, send)
        assert statuses == [202, 201, 200, 429]
        async with limiter.reserve("monthly", KEY, 9) as reservation:
            await reservation.commit(2)
        await (await limiter.reserve("monthly", KEY, 9)).cancel()
        assert [row.used async for row in limiter.key_usage("monthly", KEY, per="month")] == [2]
        decision = await limiter.acquire("monthly", KEY, exactly_once=True)
        assert (await decision.undo()).outcome == "undone"


with cluster(rules={"rules": RULES}, date="2027-01-10") as nodes:
    client = nodes.client(exactly_once=True, timeout=90, attempt_timeout=30)
    bill(client)
    sell_credits(client)
    fail(client)
    serve_wsgi(client)
    asyncio.run(serve_asgi(nodes.addresses))
    nodes.skip_to("2027-02-17")
    rows = client.usage("prepaid", per="month", since="2027-01-01")
    assert [(row.used, row.from_credits, row.final) for row in rows] == [(800, 800, True)]
    client.delete_key("prepaid", KEY)
    assert list(client.keys("prepaid")) == []
print("done")
