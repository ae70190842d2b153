"""The middleware closes its client at the server's shutdown, even if the application knows no lifespan."""

import asyncio

import pytest
import uvicorn
from django.core.handlers.asgi import ASGIHandler
from uvicorn.lifespan.on import LifespanOn

from millrace_client import ASGIMiddleware, AsyncClient
from mock_nodes import PATIENT, RESERVED, SETTLED


async def ignore(scope, receive, send):
    pass


def lifespan_of(app, limiter):
    limited = ASGIMiddleware(app, limiter, rule="api", proxies=0)
    return LifespanOn(uvicorn.Config(limited, log_config=None, lifespan="on"))


# Without its `__init__`, Django's handler needs no settings.
@pytest.mark.parametrize("app", [object.__new__(ASGIHandler), ignore], ids=["Django", "silent"])
def test_an_open_stream_is_billed_when_uvicorn_shuts_down(mock, app):
    async def main():
        lifespan = lifespan_of(app, limiter := AsyncClient(mock.addresses, **PATIENT))
        await lifespan.startup()
        assert not lifespan.should_exit
        stream = await limiter.reserve("llm", "ann", 900, ttl=3600)
        stream.progress(120)
        await lifespan.shutdown()
        assert (mock.requests[-1].path, mock.requests[-1].body) == ("/v1/reserve/abc/commit", {"actual": 120})

    mock.answers = [RESERVED, SETTLED]
    asyncio.run(main())


def test_an_application_whose_startup_fails_still_stops_the_server(mock):
    async def fail(scope, receive, send):
        await receive()
        raise RuntimeError("no database")

    async def main():
        await (lifespan := lifespan_of(fail, AsyncClient(mock.addresses))).startup()
        assert lifespan.should_exit

    asyncio.run(main())
