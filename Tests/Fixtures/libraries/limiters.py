"""Python's libraries and Traefik, set up as their users do: `limiters.py SETUP PORT`. See check.py.

Each set-up imports its own libraries, since CI installs only some.
"""

import http.client
import json
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from datetime import timedelta
from functools import partial
from pathlib import Path

import redis

LIMIT = 5
# Seconds. Some windows follow the clock, and no test must see the long one end.
LONG, SHORT = 300 * 86_400, 2

# `hit` and `reset`, each for a key and its seconds.
Limiter = tuple[Callable[[str, int], bool], Callable[[str, int], object]]
cleanup = ExitStack()


def admits(status: int) -> bool:
    assert status in (200, 429), status
    return status == 200


def with_limits(strategy: str, url: str) -> Limiter:
    import limits

    limiter = limits.strategies.STRATEGIES[strategy](limits.storage.storage_from_string(url))
    item = partial(limits.RateLimitItemPerSecond, LIMIT)

    def hit(key: str, seconds: int) -> bool:
        remaining = limiter.get_window_stats(item(seconds), key).remaining
        admitted = limiter.hit(item(seconds), key)
        assert seconds == SHORT or admitted == (remaining > 0)
        return admitted

    return hit, lambda key, seconds: limiter.clear(item(seconds), key)


def with_respaced_limits(url: str) -> Limiter:
    """As if a new release had formatted its scripts anew, so that no node knows their digests."""
    from limits.storage import RedisStorage

    names = [name for name in dir(RedisStorage) if name.startswith("SCRIPT_")]
    assert names
    for name in names:
        setattr(RedisStorage, name, b"-- new\n" + getattr(RedisStorage, name).replace(b",", b" , "))
    return with_limits("moving-window", url)


def with_flask(url: str) -> Limiter:
    import flask
    import flask_limiter

    # Its reset clears all keys of the database.
    app = flask.Flask(__name__)
    limiter = flask_limiter.Limiter(lambda: flask.request.path, app=app, storage_uri=f"{url}/2", headers_enabled=True)

    @app.get("/<key>/<seconds>")
    @limiter.limit(lambda: f"{LIMIT} per {flask.request.view_args['seconds']} seconds")
    def page(key: str, seconds: str) -> str:
        return "ok"

    client = app.test_client()
    return lambda key, seconds: admits(client.get(f"/{key}/{seconds}").status_code), lambda *_: limiter.reset()


def with_slowapi(url: str) -> Limiter:
    import slowapi
    from fastapi import FastAPI, Request, Response
    from fastapi.testclient import TestClient

    app = FastAPI()
    limiter = slowapi.Limiter(lambda request: request.url.path, storage_uri=f"{url}/3", headers_enabled=True)

    @app.get("/{key}/{seconds}")
    @limiter.limit(lambda key: f"{LIMIT} per {key.split('/')[-1]} seconds")
    def page(request: Request) -> Response:
        return Response()

    client = TestClient(app)
    return lambda key, seconds: admits(client.get(f"/{key}/{seconds}").status_code), lambda *_: limiter.reset()


def with_django(backend: str, url: str) -> Limiter:
    from django.conf import settings

    settings.configure(CACHES={"limits": {"BACKEND": backend, "LOCATION": url}}, RATELIMIT_USE_CACHE="limits")
    from django.core.cache import caches
    from django.http import HttpRequest
    from django_ratelimit import ALL, core

    def hit(key: str, seconds: int) -> bool:
        rate = (LIMIT, seconds)
        return not core.is_ratelimited(HttpRequest(), "page", key=lambda *_: key, rate=rate, increment=True)

    def reset(key: str, seconds: int) -> None:
        caches["limits"].delete(
            core._make_cache_key("page", core._get_window(key, seconds), (LIMIT, seconds), key, ALL)
        )

    return hit, reset


def with_fastapi(url: str) -> Limiter:
    from fastapi import Depends, FastAPI
    from fastapi.testclient import TestClient
    from fastapi_limiter import FastAPILimiter
    from fastapi_limiter.depends import RateLimiter

    app = FastAPI(openapi_url=None)
    for length in (LONG, SHORT):
        app.get(f"/{{key}}/{length}", dependencies=[Depends(RateLimiter(LIMIT, seconds=length))])(lambda: "ok")
    client = cleanup.enter_context(TestClient(app))
    client.portal.call(FastAPILimiter.init, redis.asyncio.from_url(url))
    return (
        lambda key, seconds: admits(client.get(f"/{key}/{seconds}").status_code),
        lambda key, seconds: redis.from_url(url).delete(f"fastapi-limiter:testclient:/{key}/{seconds}:0:0"),
    )


def with_throttled(algorithm: str, url: str) -> Limiter:
    import throttled

    store = throttled.RedisStore(server=url)

    def hit(key: str, seconds: int) -> bool:
        quota = throttled.per_duration(timedelta(seconds=seconds), LIMIT, burst=LIMIT)
        limiter = throttled.Throttled(using=algorithm, quota=quota, store=store)
        remaining = limiter.peek(key).remaining
        admitted = not limiter.limit(key).limited
        assert seconds == SHORT or admitted == (remaining > 0)
        return admitted

    def reset(key: str, seconds: int) -> None:
        name = f"throttled:v1:{algorithm}:{key}"
        redis.from_url(url).delete(name, f"{name}:period:{int(time.time()) // seconds}")

    return hit, reset


def with_traefik(url: str) -> Limiter:
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    routers = {"up": {"rule": "Path(`/up`)", "service": "ping@internal"}}
    middlewares = {}
    for length in (LONG, SHORT):
        routers[f"r{length}"] = {
            "rule": f"Path(`/{length}`)",
            "service": "ping@internal",
            "middlewares": [f"m{length}"],
        }
        # With more than a token a second, Traefik would delay requests, and refuse none.
        limit = {
            "average": 1,
            "period": f"{length}s",
            "burst": LIMIT,
            "sourceCriterion": {"requestHeaderName": "Key"},
            "redis": {"endpoints": [url.removeprefix("redis://")]},
        }
        middlewares[f"m{length}"] = {"rateLimit": limit}
    routes = Path(cleanup.enter_context(tempfile.TemporaryDirectory()), "routes.yaml")
    routes.write_text(json.dumps({"http": {"routers": routers, "middlewares": middlewares}}))
    options = [f"--entryPoints.web.address={address}", f"--providers.file.filename={routes}", "--ping.manualRouting"]
    options += ["--global.checkNewVersion=false", "--providers.providersThrottleDuration=0"]
    cleanup.callback(subprocess.Popen(["traefik", *options], stdout=sys.stderr).kill)

    def status(path: str, key: str) -> int:
        connection = http.client.HTTPConnection(address, timeout=30)
        connection.request("GET", path, headers={"Key": key})
        return connection.getresponse().status

    for _ in range(600):
        with suppress(ConnectionError):
            if status("/up", "") == 200:
                break
        time.sleep(0.1)
    return (
        lambda key, seconds: admits(status(f"/{seconds}", key)),
        lambda key, seconds: redis.from_url(url).delete(f"rate:m{seconds}@file:{key}"),
    )


SETUPS: dict[str, Callable[[str], Limiter]] = {
    "traefik": with_traefik,
    "limits-fixed": partial(with_limits, "fixed-window"),
    "limits-moving": partial(with_limits, "moving-window"),
    "limits-sliding": partial(with_limits, "sliding-window-counter"),
    "limits-respaced": with_respaced_limits,
    "flask-limiter": with_flask,
    "slowapi": with_slowapi,
    "django-cache": partial(with_django, "django.core.cache.backends.redis.RedisCache"),
    "django-redis": partial(with_django, "django_redis.cache.RedisCache"),
    "fastapi-limiter": with_fastapi,
    **{
        f"throttled-{algorithm}": partial(with_throttled, algorithm)
        for algorithm in ("token_bucket", "leaking_bucket", "gcra", "fixed_window", "sliding_window")
    },
}


def main(name: str, port: str) -> None:
    with cleanup:
        hit, reset = SETUPS[name](f"redis://127.0.0.1:{port}")
        for verb, key, seconds in map(str.split, sys.stdin):
            print(1 if (hit if verb == "hit" else reset)(key, int(seconds)) else 0, flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
