"""Which calls of a limiter get an id, so that a later one can undo them. The shared cases check the bills."""

import fastapi
import pytest
from test_middleware import get, serve_asgi

from millrace_client import ASGIMiddleware, AsyncClient, WSGIMiddleware
from mock_nodes import ALLOWED, REFUSED


def allowed(kind):
    limit = {"kind": kind, "limit": 5, "used": 1, "remaining": 4, "resetsAt": None, "resetAfterMs": 0}
    return 200, {**ALLOWED[1], "limits": [limit]}


def calls(mock):
    return [(request.body["cost"], request.id is not None) for request in mock.requests]


@pytest.mark.parametrize(
    ("limiters", "kinds", "expected"),
    [
        (1, ["quota"], [(1, False), (1, False)]),
        (2, ["rate"], [(0, False), (1, False), (1, False)]),
        (2, ["quota"], [(0, False), (1, True), (1, True)]),
        (2, ["rate", "quota", "rate"], [(0, False), (1, False), (1, True)]),
    ],
    ids=["alone", "rate", "quota", "a quota later"],
)
def test_only_a_quota_beside_another_limiter_costs_ids(mock, make_client, limiters, kinds, expected):
    mock.answers = list(map(allowed, kinds))
    client = make_client("blocking", mock.addresses)
    apps = [WSGIMiddleware(lambda *_: [], client, rule="api", key=lambda _: "ann") for _ in range(limiters)]
    for _ in range(2):
        apps[0]({}, None)
    assert calls(mock) == expected


def test_the_first_request_of_a_mounted_application_is_undone_too(mock):
    mock.answers = [lambda request: allowed("quota") if request.body["rule"] == "outer" else REFUSED]
    outer, inner, client = (
        fastapi.FastAPI(),
        fastapi.FastAPI(),
        AsyncClient(mock.addresses, timeout=90, attempt_timeout=30),
    )
    outer.add_middleware(ASGIMiddleware, client=client, rule="outer", proxies=0)
    inner.add_middleware(ASGIMiddleware, client=client, rule="inner", proxies=0)
    outer.mount("/", inner)
    with serve_asgi(outer) as port:
        assert get(port, None)[0] == 429
    assert [undo.body["rule"] for undo in mock.undos] == ["outer"]
