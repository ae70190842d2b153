"""Only mypy reads this file. Under --strict, an ignored error that does not occur is an error too."""

from datetime import UTC, date, datetime, timedelta
from typing import assert_type

from fastapi import FastAPI, Request
from flask import Flask

from millrace_client import (
    EXEMPT,
    ASGIMiddleware,
    AsyncClient,
    Client,
    Decision,
    Notice,
    Permit,
    Refund,
    Refusal,
    Settlement,
    Undo,
    Usage,
    WSGIMiddleware,
    address_key,
)
from millrace_client.testing import cluster


def blocking(limiter: Client, app: Flask) -> None:
    assert_type(limiter.acquire("api", "ann", cost=2), Decision)
    assert_type(limiter.acquire("api", "ann").undo(), Undo)
    assert_type(next(limiter.usage("api")), Usage)
    with limiter.reserve("llm", "ann", 900) as reservation:
        assert_type(reservation.commit(512), Settlement)
    with limiter.reserve_all([Permit("llm", "ann", 900), Permit("cents", "acme", 30)]) as reservation:
        assert_type(reservation.commit([512, 17], labels={"model": "small"}), list[Settlement])
    assert_type(limiter.refund("api", "ann", 5), Refund)
    assert_type(next(limiter.key_usage("api", "ann", since=date(2027, 1, 1))), Usage)
    limiter.set_key("api", "ann", plan="trial", until=datetime.now(UTC), then=None, new_window=True)
    limiter.set_key("api", "ann", until=timedelta(days=14), block_for=60)
    limiter.set_key("api", "ann", until=[14])  # type: ignore[arg-type]
    limiter.change([{"rule": "api", "key": "ann", "start_month": 3}, {"rule": "llm", "key": "ann", "erase": True}])
    limiter.change([{"rule": "api", "plan": "pro"}])  # type: ignore[typeddict-item]
    assert_type(limiter.key_state("api", "ann").recent_refusals[0], Refusal)
    limiter.acquire("api", "ann", cost="2")  # type: ignore[arg-type]
    limiter.set_key("api", "ann", start_day="17")  # type: ignore[arg-type]
    WSGIMiddleware(app.wsgi_app, limiter, rule="api", proxies=1, count_if=lambda status: status < 500)
    WSGIMiddleware(app.wsgi_app, limiter, rule="api", key=lambda environ: EXEMPT if "STAFF" in environ else None)
    WSGIMiddleware(app.wsgi_app, limiter, permits=lambda environ: [Permit("api", address_key(environ, proxies=1))])
    WSGIMiddleware(app.wsgi_app, limiter, rule="api", key=lambda environ: 42)  # type: ignore[arg-type, return-value]


async def concurrent(limiter: AsyncClient, app: FastAPI) -> None:
    assert_type(await limiter.acquire("api", "ann"), Decision)
    assert_type(await (await limiter.acquire("api", "ann")).undo(), Undo)
    async for row in limiter.usage("api"):
        assert_type(row, Usage)
    async for notice in limiter.notices(after="now"):
        assert_type(notice, Notice)
    async with limiter.reserve_all([Permit("llm", "ann", 900)]) as reservation:
        assert_type(await reservation.commit([512]), list[Settlement])
    async with limiter.reserve("llm", "ann", 900) as reservation:
        assert_type(await reservation.commit(512, labels={"model": "small"}), Settlement)
    assert_type(await limiter.change([{"rule": "api", "key": "ann", "plan": "pro"}]), int)
    assert_type((await limiter.take_slot("render", "gpu")).held, bool)
    await limiter.charge("api", "ann")  # type: ignore[call-arg]
    app.add_middleware(ASGIMiddleware, limiter, rule="api", key=lambda scope: Request(scope).headers.get("x-user"))


def in_a_test() -> None:
    with cluster(nodes=3, zones={"a": [1, 2]}) as nodes, nodes.fault(crash="a", seconds=5) as fault:
        assert_type(fault.nodes, list[int])
        nodes.fault(loss="20%")  # type: ignore[call-arg]
