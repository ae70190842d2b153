"""A program for the client of release 0.4.0. Its arguments are the nodes, and a key that nobody has used."""

import asyncio
import sys
from collections.abc import MutableMapping
from datetime import UTC, datetime, timedelta
from typing import Any

from flask import Flask, request

from millrace_client import (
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

NODES, KEY = sys.argv[1:]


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
    change: KeyChange = {"plan": "pro", "until": datetime.now(UTC) + timedelta(days=14)}
    assert limiter.set_keys("api", {KEY: change}) == 1
    limiter.grant("api", KEY, 7, lasting=True)
    state = limiter.key_state("api", KEY)
    assert (state.plan, state.credits) == ("pro", 7)
    with limiter.take_slot("job", KEY) as slot:
        assert (slot.allowed, slot.slot, slot.generation is None) == (True, 0, False)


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
    limited = WSGIMiddleware(app.wsgi_app, limiter, rule="three", key=lambda environ: environ.get("HTTP_X_USER"))
    app.wsgi_app = limited  # type: ignore[method-assign]
    answers = [app.test_client().get("/", headers={"X-User": KEY + "-wsgi"}) for _ in range(4)]
    assert [answer.status_code for answer in answers] == [200, 200, 200, 429]
    assert (answers[0].text, app.test_client().get("/").text) == ("True", "False")


async def serve_asgi() -> None:
    statuses = []

    async def app(scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "http.response.start", "status": 200 + scope["millrace.decision"].remaining})

    async def receive() -> dict[str, Any]:
        return {"type": "http.request"}

    async def send(message: MutableMapping[str, Any]) -> None:
        if "status" in message:
            statuses.append(message["status"])

    async with AsyncClient(NODES, timeout=90, attempt_timeout=30) as limiter:
        limited = ASGIMiddleware(app, limiter, rule="three", key=lambda scope: scope["client"][0])
        for _ in range(4):
            await limited({"type": "http", "client": (KEY + "-asgi", 1)}, receive, send)
        assert statuses == [202, 201, 200, 429]
        async with limiter.reserve("monthly", KEY, 9) as reservation:
            await reservation.commit(2)
        await (await limiter.reserve("monthly", KEY, 9)).cancel()
        assert [row.used async for row in limiter.key_usage("monthly", KEY, per="month")] == [2]


with Client(NODES.split(","), exactly_once=True, timeout=90, attempt_timeout=30) as client:
    bill(client)
    fail(client)
    serve_wsgi(client)
asyncio.run(serve_asgi())
print("done")
