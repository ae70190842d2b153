"""A program for the client of release 0.6.0."""

import asyncio
import hashlib
from collections.abc import AsyncIterator, Iterator, MutableMapping
from datetime import UTC, datetime, timedelta
from typing import Any

from fastapi import FastAPI
from flask import Flask, request

from millrace_client import (
    EXEMPT,
    ASGIMiddleware,
    AsyncClient,
    Change,
    Client,
    ClusterFull,
    InvalidCall,
    KeyChange,
    Overloaded,
    Permit,
    Refusal,
    Refused,
    Unavailable,
    WSGIMiddleware,
    address_key,
)
from millrace_client.testing import cluster

KEY = "acme/ann"
RULES = [
    {"name": "api", "quota": "100/month", "plans": {"pro": {"quota": "1000000/month"}}},
    {"name": "monthly", "quota": ["100/month", "1000/year"]},
    {"name": "bill", "quota": "1000/month"},
    {"name": "prepaid", "quota": "0/month", "journal": "month", "notifyAtCredits": [250]},
    {"name": "teams", "quota": "1000/month", "plans": {"pro": {"quota": "2000/month", "overage": 1000000}}},
    {"name": "members", "quota": "600/month", "plans": {"pro": {"quota": "100000/month"}}},
    {"name": "keyed", "quota": "10/month", "key": {"secret": True}},
    {"name": "llm", "quota": "10000/month", "journal": "month"},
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
        assert [part.charged for part in reservation.commit([12, 3])] == [2, 0]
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


def sell_overage(limiter: Client) -> None:
    assert limiter.acquire_all([Permit("teams", "acme", 150), Permit("members", KEY, 150)])
    refusal = limiter.acquire_all([Permit("teams", "acme", 500), Permit("members", KEY, 500)])
    assert (refusal.allowed, refusal.permit, refusal.rule, refusal.per) == (False, 1, "members", "month")
    # A slow node's refusals are left out of an answer.
    states = (limiter.key_state("members", KEY) for _ in range(100))
    recent: Refusal = next(state.recent_refusals[0] for state in states if state.recent_refusals)
    assert (recent.at.year, recent.refused_by, recent.per, recent.cost) == (2027, "quota", "month", 500)

    upgrade: list[Change] = [
        {"rule": "teams", "key": "acme", "plan": "pro"},
        {"rule": "members", "key": KEY, "erase": True},
    ]
    assert limiter.change(upgrade, idempotency_key="payment-6") == 2
    assert limiter.key_state("members", KEY).remaining == 600
    limiter.set_key("teams", "acme", cap=2000)
    assert limiter.acquire("teams", "acme", 3350)
    assert not limiter.acquire("teams", "acme", 1000)
    state = limiter.key_state("teams", "acme")
    assert (state.cap, state.limits[0].overage_limit, state.overage == state.limits[0].overage) == (2000, 2000, True)
    assert limiter.acquire("teams", "acme", 100).undo().outcome == "undone"

    limiter.set_key("monthly", "annual", start_day=5, start_month=3)
    assert limiter.key_state("monthly", "annual").start_month == 3
    assert limiter.acquire("keyed", "sk_live_1")
    fingerprint = "sha256:" + hashlib.sha256(b"sk_live_1").hexdigest()[:32]
    assert [row.key for row in limiter.usage("keyed", partial=True)] == [fingerprint]


def invoices(limiter: Client, since: str) -> Iterator[tuple[str, int]]:
    for row in limiter.usage("teams", per="month", since=since):
        if row.final and row.plan == "pro":
            yield row.key, row.overage


def run_jobs(limiter: Client) -> None:
    limiter.acknowledge_journal(limiter.journal(reader="warehouse").next, reader="warehouse")
    endings = []
    for _ in range(2):
        with limiter.reserve("llm", KEY, 40, labels={"model": "large"}, idempotency_key="job-8") as reservation:
            endings.append(reservation.ended)
            if reservation.ended != "committed":
                reservation.commit(9, labels={"model": "small"})
    assert endings == [None, "committed"]
    page = limiter.journal(reader="warehouse", wait=20)
    lines = [(line.kind, line.tokens, line.plan, line.labels["model"]) for line in page.lines]
    assert lines == [("reserve", 40, None, "large"), ("commit", -31, None, "small")]
    assert limiter.acknowledge_journal(page.next, reader="warehouse") == 0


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
        seen += [error.idempotency_key, isinstance(error, Overloaded | ClusterFull)]
    assert seen == ["unknown-rule", 404, None, False, "late", False]


def serve_wsgi(limiter: Client) -> None:
    app = Flask(__name__)
    app.get("/")(lambda: str("millrace.decision" in request.environ))
    limited = WSGIMiddleware(app.wsgi_app, limiter, rule="three", key=lambda env: env.get("HTTP_X_USER") or EXEMPT)
    app.wsgi_app = limited  # type: ignore[method-assign]
    answers = [app.test_client().get("/", headers={"X-User": KEY + "-wsgi"}) for _ in range(4)]
    assert [answer.status_code for answer in answers] == [200, 200, 200, 429]
    assert (answers[0].text, app.test_client().get("/").text) == ("True", "False")


def bill_visitors(limiter: Client) -> None:
    def permits(environ: dict[str, Any]) -> list[Permit]:
        return [Permit("members", address_key(environ, proxies=1)), Permit("teams", "bolt", cost=5)]

    app = Flask(__name__)
    app.get("/<int:status>")(lambda status: ("", status))
    limited = WSGIMiddleware(
        app.wsgi_app, limiter, permits=permits, proxies=1, count_if=lambda status: status < 500, fail_open=False
    )
    app.wsgi_app = limited  # type: ignore[method-assign]
    for status in (200, 502, 404):
        assert app.test_client().get(f"/{status}", headers={"X-Forwarded-For": "192.0.2.7"}).status_code == status
    limiter.close()
    assert [row.used for row in limiter.key_usage("members", "192.0.2.7")] == [2]
    assert [row.used for row in limiter.key_usage("teams", "bolt")] == [10]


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
        limited = ASGIMiddleware(app, limiter, rule="three", proxies=0)
        for _ in range(4):
            await limited({"type": "http", "client": ("192.0.2.8", 1)}, receive, send)
        assert statuses == [202, 201, 200, 429]
        async with limiter.reserve("monthly", KEY, 9) as reservation:
            await reservation.commit(2)
        await (await limiter.reserve("monthly", KEY, 9)).cancel()
        assert [row.used async for row in limiter.key_usage("monthly", KEY, per="month")] == [2]
        decision = await limiter.acquire("monthly", KEY)
        assert (await decision.undo()).outcome == "undone"


async def stop_during_a_stream(addresses: list[str]) -> None:
    limiter = AsyncClient(addresses, timeout=90, attempt_timeout=30)
    app = FastAPI(lifespan=limiter.lifespan)
    reservation = await limiter.reserve("bill", "streamer", 500, ttl=600)

    async def stream() -> AsyncIterator[str]:
        async with reservation:
            for used in range(1, 501):
                reservation.progress(used)
                yield "word"

    words, code = stream(), None
    async with app.router.lifespan_context(app):
        assert [await anext(words) for _ in range(3)] == 3 * ["word"]
    try:
        await anext(words)
    except InvalidCall as error:
        code = error.code
    assert (code, [row.used async for row in limiter.key_usage("bill", "streamer")]) == ("client-closed", [3])
    await limiter.aclose()


with cluster(rules={"rules": RULES}, date="2027-01-10", nodes=3) as nodes:
    client = nodes.client(timeout=90, attempt_timeout=30)
    bill(client)
    sell_credits(client)
    sell_overage(client)
    run_jobs(client)
    fail(client)
    serve_wsgi(client)
    bill_visitors(client)
    asyncio.run(serve_asgi(nodes.addresses))
    asyncio.run(stop_during_a_stream(nodes.addresses))
    assert list(invoices(client, "2027-01-01")) == []
    nodes.skip_to("2027-02-17")
    assert list(invoices(client, "2027-01-01")) == [("acme", 1500)]
    assert [(row.plan, row.used) for row in client.key_usage("teams", "acme")] == [(None, 150), ("pro", 3350)]
    rows = client.usage("prepaid", per="month", since="2027-01-01")
    assert [(row.used, row.from_credits, row.final) for row in rows] == [(800, 800, True)]
    client.delete_key("prepaid", KEY)
    assert list(client.keys("prepaid")) == []
print("done")
