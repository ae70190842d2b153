"""Measures the processor time that a call costs its caller, beside an INCR with redis-py.

`.ci/python bench` runs it. With --libraries, it also measures a bare request with `http.client`, and with
urllib3 and aiohttp, which must then be installed.
"""

import asyncio
import http.client
import json
import statistics
import subprocess
import sys
import time

import redis
import redis.asyncio

from millrace_client.testing import cluster
from ports import free_ports

ROUNDS, CALLS, CALLERS = 7, 400, 40
BODY = {"rule": "api", "key": "ann", "cost": 1}


def blocking_calls(nodes, redis_port):
    peer, limiter = redis.Redis("127.0.0.1", redis_port), nodes.client()
    yield "redis-py", lambda: peer.incr("ann")
    yield "acquire, guard", lambda: limiter.acquire("api", "ann")
    yield "acquire, meter", lambda: limiter.acquire("bill", "ann")
    if "--libraries" in sys.argv:
        import urllib3

        connection, pool = http.client.HTTPConnection(nodes.addresses[0]), urllib3.PoolManager()

        def bare():
            connection.request("POST", "/v1/acquire", json.dumps(BODY).encode())
            return json.load(connection.getresponse())

        yield "http.client", bare
        yield "urllib3", lambda: pool.request("POST", f"http://{nodes.addresses[0]}/v1/acquire", json=BODY).json()


async def async_calls(nodes, redis_port, to_close):
    peer, limiter = redis.asyncio.Redis(host="127.0.0.1", port=redis_port), nodes.async_client()
    to_close += [peer.aclose, limiter.aclose]
    calls = {
        "redis-py": lambda: peer.incr("ann"),
        "acquire, guard": lambda: limiter.acquire("api", "ann"),
        "acquire, meter": lambda: limiter.acquire("bill", "ann"),
    }
    if "--libraries" in sys.argv:
        import aiohttp

        to_close.append((session := aiohttp.ClientSession()).close)

        async def bare():
            async with session.post(f"http://{nodes.addresses[0]}/v1/acquire", json=BODY) as response:
                return await response.json()

        calls["aiohttp"] = bare
    return calls


def compare(title, calls, repeat):
    """The calls take turns, so that a change of the machine's speed affects all. The first round only warms up."""
    times = {name: [] for name in calls}
    for _ in range(ROUNDS + 1):
        for name, call in calls.items():
            before = time.process_time()
            count = repeat(call)
            times[name].append((time.process_time() - before) / count * 1e6)
    print(title)
    for name, rounds in times.items():
        ratio = statistics.median(own / peer for own, peer in zip(rounds[1:], times["redis-py"][1:], strict=True))
        print(f"    {name:24}{statistics.median(rounds[1:]):5.0f} µs  {ratio:.2f}x")


def in_turn(call):
    for _ in range(CALLS):
        assert call()
    return CALLS


def with_pauses(call):
    """A process that has slept finds the processor's caches cold, as it does after waiting for a disk."""
    for _ in range(CALLS // 10):
        time.sleep(0.01)
        assert call()
    return CALLS // 10


async def side_by_side(call):
    async def caller():
        for _ in range(CALLS // CALLERS):
            assert await call()

    await asyncio.gather(*(caller() for _ in range(CALLERS)))
    return CALLS


def main():
    (port,), to_close = free_ports(1), []
    server = subprocess.Popen(
        ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""], stdout=subprocess.DEVNULL
    )
    rules = [{"name": "api", "rate": "1000000/s"}, {"name": "bill", "quota": "1000000000/month"}]
    try:
        with cluster({"rules": rules}, nodes=3) as nodes, asyncio.Runner() as runner:
            calls = dict(blocking_calls(nodes, port))
            compare("blocking", calls, in_turn)
            compare("blocking, with pauses of 10 ms", calls, with_pauses)
            calls = runner.run(async_calls(nodes, port, to_close))
            compare(f"{CALLERS} callers on one event loop", calls, lambda call: runner.run(side_by_side(call)))
            for close in to_close:
                runner.run(close())
    finally:
        server.kill()
        server.wait()


if __name__ == "__main__":
    main()
